package state

import "slices"

// Progress describes the runs of an incremental snapshot. A run is a file of items in key order. The first
// run has all items, and each later run has the items that were written since the previous run.
//
// The runs and the latest output of Frozen.EncodeRest together make up the whole state: the tombstones in
// that output identify the items of the runs that were deleted.
type Progress struct {
	runs    []runInfo
	next    uint32 // the lowest Item.interval whose items are in no snapshot file yet
	deleted uint64 // the value of tombstones.tail when the first file of items was written
	written int64  // the value of Size.Written when the newest file of items was written
}

// runInfo describes one run (file of items) of an incremental snapshot. The run contains the items with
// Item.interval >= since.
type runInfo struct {
	since uint32
	bytes int64
}

const (
	// maxAmplification limits the total size of the files of an incremental snapshot, as a multiple of the
	// size of the live items.
	maxAmplification = 3
	// maxRuns limits the number of runs (files of items) in an incremental snapshot. At the limit, the newest
	// files are merged: mergedRuns of them, plus any preceding files that are no larger than the merged
	// result. Merging files of similar size means that an item is seldom rewritten, however small the files
	// are.
	maxRuns    = 128
	mergedRuns = 16
)

// Pending estimates the size in bytes of the file of items that the next incremental snapshot will write.
func (p *Progress) Pending(size Size) int64 {
	_, bytes := p.plan(size)
	return bytes
}

// plan returns how many of the existing files of items the next snapshot keeps, and the approximate size of
// the file that the snapshot adds.
func (p *Progress) plan(size Size) (kept int, bytes int64) {
	changed := min(size.Written-p.written, size.Items)
	all := changed
	for _, run := range p.runs {
		all += run.bytes
	}
	kept = len(p.runs)
	if kept == 0 || all > maxAmplification*size.Items {
		return 0, size.Items
	}
	if kept == maxRuns {
		for kept > 1 && (maxRuns-kept < mergedRuns || p.runs[kept-1].bytes <= changed) {
			kept--
			changed += p.runs[kept].bytes
		}
	}
	return kept, min(changed, size.Items)
}

// advance plans the next run (file of items) of an incremental snapshot, for a store that was frozen at the
// given value of Store.interval. It returns the resulting Progress, the number of existing runs that are
// kept, and the lowest Item.interval that the new run must include.
func (p *Progress) advance(size Size, interval uint32) (after Progress, kept int, since uint32) {
	kept, bytes := p.plan(size)
	switch {
	case kept == 0:
	case kept < len(p.runs):
		since = p.runs[kept].since
	default:
		since = p.next
	}
	after = Progress{next: interval + 1, written: size.Written, deleted: p.deleted}
	after.runs = append(slices.Clone(p.runs[:kept]), runInfo{since: since, bytes: bytes})
	return after, kept, since
}

// EncodeRun encodes the next run (file of items) of an incremental snapshot, and passes its blocks to emit.
// It returns the updated Progress, and how many of the older files are still needed.
func (f *Frozen) EncodeRun(p Progress, emit func(block []byte) error) (after Progress, kept int, err error) {
	if f.tombstones.evicted > p.deleted {
		p = Progress{}
	}
	after, kept, since := p.advance(f.size, f.interval)
	if kept == 0 {
		after.deleted = f.tombstones.tail
	}
	return after, kept, f.encodeItems(since, emit)
}

// Restored returns the Progress of a store that was restored from an incremental snapshot. runs holds the
// sizes of the snapshot's files of items.
func Restored(runs []int64) Progress {
	p := Progress{next: uint32(len(runs)) + 1}
	for i, bytes := range runs {
		p.runs = append(p.runs, runInfo{since: uint32(i) + 1, bytes: bytes})
	}
	return p
}
