package state

import "slices"

// Progress describes a sequence of runs. The first run has all items, and each later one
// those that were written since its predecessor, in key order. Together with the output
// of EncodeRest for the newest, they are the whole state: the tombstones identify the
// items of the runs that were deleted.
type Progress struct {
	runs    []runInfo
	next    uint32 // the first interval that is in no run
	deleted uint64 // position of the newest tombstone before the first run
	written int64  // Size.Written at the newest run
}

// runInfo describes a run, which has the items from interval since up to the next run.
type runInfo struct {
	since uint32
	bytes int64
}

const (
	// maxAmplification limits the total size of the runs, as a multiple of the state's.
	maxAmplification = 3
	// maxRuns limits the number of runs, because each is a file. At the limit, the newest
	// mergedRuns are merged into one, with older ones that are no larger. So runs of
	// similar size are merged, and an item is seldom rewritten, however small the runs
	// are.
	maxRuns    = 128
	mergedRuns = 16
)

// Pending estimates the size of the next run in bytes.
func (p *Progress) Pending(size Size) int64 {
	_, bytes := p.plan(size)
	return bytes
}

// plan returns how many existing runs the next one keeps, and its approximate size.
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

// advance returns the progress after a run that ends with interval, how many existing
// runs are kept, and the first interval of the new run.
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

// EncodeRun passes the next run to emit in blocks. It returns the progress after it, and how
// many of the older runs are still needed.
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

// Restored returns the progress of a store that was restored from runs of these sizes.
func Restored(runs []int64) Progress {
	p := Progress{next: uint32(len(runs)) + 1}
	for i, bytes := range runs {
		p.runs = append(p.runs, runInfo{since: uint32(i) + 1, bytes: bytes})
	}
	return p
}
