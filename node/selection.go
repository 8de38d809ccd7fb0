package node

import (
	"context"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/filter"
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
	for _, del := range record.OfKinds(rec, record.KindDocDelete, record.KindVectorDeleteMatching) {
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
		if err := n.hint(ctx, s.Append(nil)); err != nil {
			return err
		}
	}
	return nil
}

// prepareUpdates refuses the updates by filter in rec that apply could not read, which would stop
// all nodes. For the others, it has all nodes build the indexes that they need, and waits until this
// one has, so that apply need not. An error means that nothing was written.
func (n *Node) prepareUpdates(ctx context.Context, rec []byte) error {
	for _, encoded := range record.OfKinds(rec, record.KindDocUpdate) {
		u, err := record.DecodeDocUpdate(encoded)
		if err != nil {
			return toFault(err)
		}
		parsed, err := filter.ParseUpdate(&u, 0)
		if err != nil {
			return err
		}
		order := parsed.Span().Order
		if order == nil {
			continue
		}
		built, needed := n.indexFor(string(u.Collection), order)
		if needed && built == nil {
			u.Limit = 0
			if err := n.hint(ctx, u.Append(nil)); err != nil {
				return err
			}
			built, _ = n.indexFor(string(u.Collection), order)
		}
		if built == nil {
			continue
		}
		select {
		case <-built:
		case <-ctx.Done():
			return scanFault(ctx.Err())
		}
	}
	return nil
}

// indexFor reports whether the index of a collection is too large to be built in apply. built is as
// in state.Store.IndexBuilt.
func (n *Node) indexFor(collection string, order *filter.Sort) (built <-chan struct{}, needed bool) {
	n.fsm.View(func(v *fsm.View) {
		if needed = v.Docs.LenOf(collection) > cheapScanItems; needed {
			built = v.State.IndexBuilt(collection, order)
		}
	})
	return built, needed
}

// hint proposes a record that only saves apply work.
func (n *Node) hint(ctx context.Context, rec []byte) error {
	switch _, err := n.replicate(ctx, rec); {
	case fault.Is(err, fault.Timeout):
		return fault.New(fault.NoLeader, "no leader took the write in time")
	case fault.Is(err, fault.PayloadTooLarge):
		return nil
	default:
		return err
	}
}
