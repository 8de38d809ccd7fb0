package embedding

import (
	"cmp"
	"container/list"

	"github.com/tidwall/btree"
)

// queue holds the documents that wait for the provider, in the order of their turns. It exists only in memory,
// because the next holder of the lease can find them again from report.Done. It must not be used concurrently.
type queue struct {
	byID  map[string]*list.Element
	turns list.List // of *job
	byAge *btree.BTreeG[*job]
}

// job names a document that may differ from the index, and therefore has to be reconciled with it.
type job struct {
	id   string
	done uint64 // the offset up to which the changes of the document are dealt with
}

func newQueue() *queue {
	older := func(a, b *job) bool { return cmp.Or(cmp.Compare(a.done, b.done), cmp.Compare(a.id, b.id)) < 0 }
	return &queue{byID: map[string]*list.Element{}, byAge: btree.NewBTreeG(older)}
}

func (q *queue) len() int { return len(q.byID) }

// add appends j, unless its document is queued already.
func (q *queue) add(j job) {
	if q.byID[j.id] == nil {
		q.byID[j.id] = q.turns.PushBack(&j)
		q.byAge.Set(&j)
	}
}

// remove takes a document out of the queue, and returns its job, or nil if it has none.
func (q *queue) remove(id string) *job {
	element := q.byID[id]
	if element == nil {
		return nil
	}
	j := q.turns.Remove(element).(*job)
	q.byAge.Delete(j)
	if delete(q.byID, id); len(q.byID) == 0 {
		q.byID = map[string]*list.Element{} // A map never shrinks.
	}
	return j
}

// requeue moves a document to the end if it is queued, and raises its offset to that of j.
func (q *queue) requeue(j job) {
	if old := q.remove(j.id); old != nil {
		q.add(job{j.id, max(j.done, old.done)})
	}
}

// first returns the jobs of the next n turns, or all if there are fewer.
func (q *queue) first(n int) (jobs []job) {
	for e := q.turns.Front(); e != nil && len(jobs) < n; e = e.Next() {
		jobs = append(jobs, *e.Value.(*job))
	}
	return jobs
}

// done returns the offset up to which all changes are dealt with, given that those up to position were examined.
func (q *queue) done(position uint64) uint64 {
	if oldest, ok := q.byAge.Min(); ok {
		return min(position, oldest.done)
	}
	return position
}
