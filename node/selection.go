package node

import (
	"context"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

const (
	// A scan of at most cheapScanItems that takes at most cheapScanTime is left to apply, where it
	// costs less than another entry.
	cheapScanItems = 2000
	cheapScanTime  = time.Millisecond
)

// preselect scans the collections of the deletes by filter in rec, and proposes what they match,
// so that apply need not scan. An error means that nothing was written.
func (n *Node) preselect(ctx context.Context, rec []byte) error {
	start, examined := time.Now(), 0
	for _, del := range record.DeletesByFilter(rec) {
		if d, err := record.DecodeDocDelete(del); err == nil && len(d.Filter) == 0 {
			continue // it examines only what it deletes
		}
		s, items, err := n.fsm.Select(ctx, del)
		if err != nil {
			return scanFault(err)
		}
		if examined += items; examined <= cheapScanItems && time.Since(start) <= cheapScanTime {
			continue
		}
		switch _, err := n.replicate(ctx, s.Append(nil)); {
		case fault.Is(err, fault.Timeout):
			return fault.New(fault.NoLeader, "no leader took the write in time")
		case err != nil && !fault.Is(err, fault.PayloadTooLarge):
			return err
		}
	}
	return nil
}
