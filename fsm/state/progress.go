package state

import "slices"

// Progress describes the runs of an incremental snapshot. A run is a file of items in key order. The first snapshot
// writes all items, and each later snapshot writes the items that have changed. The runs that one snapshot adds form
// a generation, and divide its items by key.
//
// The runs and the latest output of Frozen.EncodeRest together make up the whole state: the tombstones in
// that output identify the items of the runs that were deleted.
type Progress struct {
	// Runs lists the runs, oldest first. A run may be replaced by runs with its live items.
	Runs    []Run
	next    uint32 // the lowest Item.interval whose items are in no run yet
	written int64  // the value of Size.Written when the newest generation was written
}

const (
	// maxAmplification limits the total size of the runs, as a multiple of the size of the live items.
	maxAmplification = 3
	// maxGenerations limits the number of generations. At the limit, the newest generations are merged:
	// mergedGenerations of them, plus any preceding generations that are no larger than the result. Merging
	// generations of similar size means that an item is seldom rewritten, however small they are.
	maxGenerations    = 128
	mergedGenerations = 16
)

// Changed returns an upper bound for the size of the items that are in no run.
func (p *Progress) Changed(size Size) int64 {
	if len(p.Runs) == 0 {
		return size.Items
	}
	return min(size.Written-p.written, size.Items)
}

// Plan returns how many runs the next snapshot keeps if disk space is no concern, and the approximate size of the
// items that it writes.
func (p *Progress) Plan(size Size) (kept int, bytes int64) {
	if p.Changed(size)+totalBytes(p.Runs) > maxAmplification*size.Items {
		return 0, size.Items
	}
	return p.PlanWithin(size, maxAmplification*size.Items)
}

// PlanWithin is like Plan, but merges only to limit the number of generations, and merges at most room bytes.
func (p *Progress) PlanWithin(size Size, room int64) (kept int, bytes int64) {
	kept, bytes = len(p.Runs), p.Changed(size)
	starts := p.generations()
	if len(starts) < maxGenerations {
		return kept, bytes
	}
	for g := len(starts) - 1; g > 0; g-- {
		older := totalBytes(p.Runs[starts[g]:kept])
		if older > room || len(starts)-g > mergedGenerations && older > bytes {
			break
		}
		kept = starts[g]
		bytes += older
		room -= older
	}
	return kept, min(bytes, size.Items)
}

// generations returns the position of each generation's first run.
func (p *Progress) generations() (starts []int) {
	for i := range p.Runs {
		if i == 0 || p.Runs[i].since != p.Runs[i-1].since {
			starts = append(starts, i)
		}
	}
	return starts
}

func totalBytes(runs []Run) (bytes int64) {
	for i := range runs {
		bytes += runs[i].Bytes
	}
	return bytes
}

// Advance begins the generation that replaces all but the first kept runs of p. It returns the Progress to which the
// caller must add the runs, and an empty Run that describes the generation.
func (f *Frozen) Advance(p Progress, kept int) (after Progress, generation Run) {
	generation = Run{since: p.next, until: f.interval + 1}
	if kept == 0 {
		generation.since = 0
	} else if kept < len(p.Runs) {
		generation.since = p.Runs[kept].since
	}
	return Progress{next: generation.until, written: f.size.Written}, generation
}

// Live describes the items of a run that are neither replaced nor deleted.
type Live struct {
	Items int
	Bytes int64
}

// Live returns the live items of each run of p. It visits all items once.
func (f *Frozen) Live(p Progress) []Live {
	live := make([]Live, len(p.Runs))
	current := p.generations() // for each generation, the run that the scan has reached
	f.items.Scan(func(item *Item) bool {
		g, found := slices.BinarySearchFunc(current, item, func(i int, item *Item) int { return p.Runs[i].compareAge(item) })
		if !found {
			return true
		}
		i := current[g]
		for p.Runs[i].endsBefore(item) && i+1 < len(p.Runs) && p.Runs[i+1].since == p.Runs[i].since {
			i++
		}
		current[g] = i
		live[i].Items++
		live[i].Bytes += item.size()
		return true
	})
	return live
}
