package node

import (
	"context"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/fault"
)

const (
	// A scan of at most cheapScanItems that takes at most cheapScanTime is left to apply, where it
	// costs less than another entry.
	cheapScanItems = 2000
	cheapScanTime  = time.Millisecond

	// maxIndexedPercent is the share of the memory that may be in use once an index is built.
	maxIndexedPercent = 90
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
		built, documents := n.indexFor(string(u.Collection), order)
		if built == nil && documents > cheapScanItems {
			if err := n.checkIndexFits(documents); err != nil {
				return err
			}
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

// indexFor returns the channel of state.Store.IndexBuilt, and the size of the collection.
func (n *Node) indexFor(collection string, order *filter.Sort) (built <-chan struct{}, documents int) {
	n.fsm.View(func(v *fsm.View) { built, documents = v.State.IndexBuilt(collection, order), v.Docs.LenOf(collection) })
	return built, documents
}

// checkIndexFits refuses an index that would exhaust the memory of all nodes at once. It may take
// a part of their reserve.
func (n *Node) checkIndexFits(documents int) error {
	r, size := n.Reserves.Resources(), uint64(documents)*state.IndexEntryBytes
	if r.MemoryLimit == 0 || r.MemoryLive+size <= r.MemoryLimit/100*maxIndexedPercent {
		return nil
	}
	return fault.New(fault.InsufficientStorage, "the update needs an index of %d KiB, and %d of %d MiB of memory are in use: delete data, or raise GOMEMLIMIT or the limit of the container",
		size>>10, r.MemoryLive>>20, r.MemoryLimit>>20)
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
