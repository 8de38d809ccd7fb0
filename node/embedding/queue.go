package embedding

import (
	"cmp"
	"math"
	"slices"

	"github.com/tidwall/btree"
)

// job names a document that may differ from the index, and therefore has to be reconciled with it.
type job struct {
	id     string
	done   uint64 // the offset up to which the changes of the document are dealt with
	isBulk bool   // whether the document has changed in a transaction with others, or comes from a sweep
}

// jobList holds the first job of each document. The zero value is empty.
type jobList struct {
	jobs []job
	ids  map[string]bool
}

func (l *jobList) add(j job) {
	if l.ids[j.id] {
		return
	}
	if l.ids == nil {
		l.ids = map[string]bool{}
	}
	l.ids[j.id] = true
	l.jobs = append(l.jobs, j)
}

// A lane is a part of the queue that has a goroutine of its own.
type lane int

const (
	mainLane lane = iota
	// trialLane has the documents with a passage for which the provider has failed. Finding out why can take minutes.
	trialLane
	lanes
)

// An order is a way to sort the documents of a lane.
type order int

const (
	// byTurn begins with the document that has waited longest for a turn.
	byTurn order = iota
	// byAge begins with the document that has the oldest change.
	byAge
	// byRecency begins with the document that has changed last.
	byRecency
	// byBacklog begins with the document whose group had the smallest backlog when the document changed.
	byBacklog
	orders
)

// comparisons defines the orders. No two documents have the same turn.
var comparisons = [orders]func(a, b *waiting) int{
	byTurn:    func(_, _ *waiting) int { return 0 },
	byAge:     func(a, b *waiting) int { return cmp.Compare(a.done, b.done) },
	byRecency: func(a, b *waiting) int { return cmp.Compare(b.changed, a.changed) },
	byBacklog: func(a, b *waiting) int { return cmp.Compare(a.backlog, b.backlog) },
}

// need describes what a document lacks.
type need struct {
	passages int    // the number of its passages that wait for the provider
	content  uint64 // a hash of all its passages
	group
}

// A group holds the documents that probably come from the same writer. The event log does not name writers, but a
// tenant's documents share their filter fields, and an import tends to write only new documents or only edits, in bulk.
type group struct {
	filter uint64 // a hash of the filter fields
	isEdit bool
	inBulk bool
}

// waiting is a document in the queue.
type waiting struct {
	job
	need
	lane    lane
	turn    uint64
	changed uint64 // the offset before its last change
	backlog int    // see byBacklog
	goal    *goal  // nil before the document's first turn, and after each goal that it has reached
}

// goal lets the offset of a document advance although it changes faster than it is embedded. The changes up to
// position are dealt with once none of the passages is missing any more. An edit can replace them all without any
// progress, so the provider must also have embedded several times as many passages of the document.
type goal struct {
	position uint64
	passages map[string]bool
	effort   int // the number of passages that the provider still has to embed
}

// goalEffort lets a wait outlast two edits that replace all passages, such as changes of the title.
const goalEffort = 3

// queue holds the documents that wait for the provider. It exists only in memory, because the next holder of the lease
// can find them again from report.Done. It must not be used concurrently.
type queue struct {
	byID     map[string]*waiting
	sorted   [lanes][orders]*btree.BTreeG[*waiting]
	backlogs map[group]int // the number of waiting passages in each group
	passages int           // the sum of backlogs
	arrived  int           // counts the passages that have ever been added
	lastTurn uint64
}

func newQueue() *queue {
	q := &queue{byID: map[string]*waiting{}, backlogs: map[group]int{}}
	for l := range lanes {
		for o, compare := range comparisons {
			less := func(a, b *waiting) bool { return cmp.Or(compare(a, b), cmp.Compare(a.turn, b.turn)) < 0 }
			q.sorted[l][o] = btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})
		}
	}
	return q
}

func (q *queue) len() int { return len(q.byID) }

func (q *queue) isEmpty(l lane) bool { return q.sorted[l][byTurn].Len() == 0 }

// add notes the need of a document. A document that is queued already keeps its turn and its offset.
func (q *queue) add(j job, n need) {
	n.inBulk = j.isBulk
	w := q.remove(j.id)
	switch {
	case w == nil:
		q.arrived += n.passages
		w = &waiting{job: j, need: n, turn: q.nextTurn(), changed: j.done}
		w.backlog = q.backlogOf(n)
	case j.done > w.changed || n.content != w.content:
		if n.content != w.content {
			w.lane = mainLane
			q.arrived += max(n.passages-w.passages, 1)
		}
		w.need, w.changed = n, max(j.done, w.changed)
		w.isEdit = true
		w.backlog = q.backlogOf(w.need)
	default:
		w.passages = n.passages
	}
	q.insert(w)
}

// backlogOf returns the rank in byBacklog of a document that has just changed. If the filter fields differ in every
// document, each group has only one, and then edits still precede new documents.
func (q *queue) backlogOf(n need) int {
	rank := 2 * q.backlogs[n.group]
	if !n.isEdit {
		rank++
	}
	return rank
}

func (q *queue) nextTurn() uint64 {
	q.lastTurn++
	return q.lastTurn
}

func (q *queue) insert(w *waiting) {
	q.byID[w.id] = w
	for _, tree := range q.sorted[w.lane] {
		tree.Set(w)
	}
	q.count(w.group, w.passages)
}

// remove takes a document out of the queue, and returns it, or nil if it is not queued.
func (q *queue) remove(id string) *waiting {
	w := q.byID[id]
	if w == nil {
		return nil
	}
	for _, tree := range q.sorted[w.lane] {
		tree.Delete(w)
	}
	q.count(w.group, -w.passages)
	delete(q.byID, id)
	if len(q.byID) == 0 { // A map never shrinks.
		q.byID, q.backlogs = map[string]*waiting{}, map[group]int{}
	}
	return w
}

func (q *queue) count(g group, passages int) {
	q.passages += passages
	q.backlogs[g] += passages
	if q.backlogs[g] == 0 {
		delete(q.backlogs, g)
	}
}

// goalOf returns the goal of a document, and sets it to the given passages if the document has none. All changes up to
// position must have been applied before the passages were found missing.
func (q *queue) goalOf(id string, position uint64, missing []passage) *goal {
	w := q.byID[id]
	if w != nil && w.goal != nil {
		return w.goal
	}
	g := &goal{position, make(map[string]bool, len(missing)), goalEffort * len(missing)}
	for _, p := range missing {
		g.passages[p.id] = true
	}
	if w != nil {
		w.goal = g
	}
	return g
}

// reach ends the goal of a document if it is queued, and raises its offset to done.
func (q *queue) reach(id string, done uint64) {
	if w := q.remove(id); w != nil {
		w.done, w.goal = max(done, w.done), nil
		q.insert(w)
	}
}

// requeue ends the turn of a document if it is queued. If suspect is true, it also moves the document to the trial
// lane.
func (q *queue) requeue(id string, suspect bool) {
	w := q.remove(id)
	if w == nil {
		return
	}
	w.turn = q.nextTurn()
	if suspect {
		w.lane = trialLane
	}
	q.insert(w)
}

// next returns up to n documents of a lane. It takes one from each of the given orders in rotation.
func (q *queue) next(l lane, n int, rotation []order) (jobs []job) {
	for place := range min(n, q.sorted[l][byTurn].Len()) {
		for _, o := range rotation {
			w, _ := q.sorted[l][o].GetAt(place)
			if !slices.Contains(jobs, w.job) {
				jobs = append(jobs, w.job)
			}
			if len(jobs) == n {
				return jobs
			}
		}
	}
	return jobs
}

// done returns the offset up to which the changes of all queued documents are dealt with.
func (q *queue) done() uint64 {
	done := uint64(math.MaxUint64)
	for l := range lanes {
		if oldest, ok := q.sorted[l][byAge].Min(); ok {
			done = min(done, oldest.done)
		}
	}
	return done
}
