package admission

import (
	"container/list"
	"iter"
	"time"
)

// SetSpare gives the queue spare room beside its capacity, through which small callers pass the waiters. A caller is
// small if it needs at most half of the spare room that is free, so callers of one size cannot lock out smaller callers.
// Grants in the spare room do not count against the capacity, and therefore never delay the waiters that they pass.
func (q *Queue) SetSpare(spare int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.spare = spare
}

// isSmall reports whether the spare room can take the given weight.
func (q *Queue) isSmall(weight int64) bool { return q.spare > 0 && 2*weight <= q.spare-q.spareUsed }

// count adds weight, which may be negative, to the used part of the spare room or of the capacity.
func (q *Queue) count(weight int64, inSpare bool) {
	if inSpare {
		q.spareUsed += weight
	} else {
		q.used += weight
	}
}

// serveReturned serves the waiters after some of the spare room or of the capacity has been returned.
func (q *Queue) serveReturned(inSpare bool) {
	if q.waiting() == 0 {
		return
	}
	now := time.Now()
	if inSpare {
		q.serveSmall(now)
	}
	q.serve(now)
}

// serveSmall grants spare room to the waiters that are small enough.
func (q *Queue) serveSmall(now time.Time) {
	for w := range q.waiters(now) {
		if q.isSmall(w.weight) {
			w.remove()
			w.granted, w.inSpare = now, true
			q.spareUsed += w.weight
			close(w.done)
		}
	}
}

// TryGrowInSpare moves the grant to the spare room with the given weight, and reports whether that weight is small
// enough. If it is not, the grant stays as it is.
func (g *Grant) TryGrowInSpare(weight int64) bool {
	q := g.q
	q.mu.Lock()
	defer q.mu.Unlock()
	q.count(-g.weight, g.inSpare)
	small := q.isSmall(weight)
	if small {
		g.weight, g.inSpare = weight, true
	}
	q.count(g.weight, g.inSpare)
	q.serveReturned(false)
	return small
}

// waiters yields the waiters in about the order in which they will be served. The loop may remove its current waiter.
func (q *Queue) waiters(now time.Time) iter.Seq[*waiter] {
	first, next := (*list.List).Front, (*list.Element).Next
	if now.Before(q.newestUntil) {
		first, next = (*list.List).Back, (*list.Element).Prev
	}
	return func(yield func(*waiter) bool) {
		for _, l := range []*list.List{&q.fresh, &q.overdue} {
			for e := first(l); e != nil; {
				w := e.Value.(*waiter)
				e = next(e)
				if !yield(w) {
					return
				}
			}
		}
	}
}

// Demand returns the used part of the capacity, and the weights of the waiters. The first weight belongs to the waiter
// that is served next.
func (q *Queue) Demand() (used int64, weights []int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	first, _ := q.next(now)
	if first == nil {
		return q.used, nil
	}
	weights = append(weights, first.weight)
	for w := range q.waiters(now) {
		if w != first {
			weights = append(weights, w.weight)
		}
	}
	return q.used, weights
}
