package livequery

import (
	"cmp"
	"context"
	"crypto/sha256"
	"reflect"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// Execute brings the results up to date with reader, which sees the given offset. It is called by a Runner. After an
// error, failed is the index of the statement, run has the time that audits have taken, and the call may be repeated.
func (q *Query) Execute(ctx context.Context, reader *sqlite.Reader, offset uint64) (run Run, failed int, err error) {
	x := execution{q: q, reader: reader, room: sqlite.MaxLiveBytes}
	x.run.Results = make([][]byte, len(q.subscriptions))
	x.next = &state{
		offset: offset, began: time.Now(),
		lookups: slices.Clone(q.state.lookups), results: slices.Clone(q.state.results),
	}
	for i := range q.subscriptions {
		if err := x.update(ctx, i); err != nil {
			return Run{Executed: true, Audited: x.run.Audited}, i, err
		}
	}
	x.next.ended = time.Now()
	x.publish()
	q.advance(x.next, &x.run)
	return x.run, 0, nil
}

// An execution computes the next state of a Query.
type execution struct {
	q      *Query
	reader *sqlite.Reader
	next   *state
	run    Run
	room   int // the bytes that the remaining results may have
}

// update brings the text and the result of statement i up to date.
func (x *execution) update(ctx context.Context, i int) error {
	if err := x.lookUp(ctx, i); err != nil {
		return err
	}
	if x.q.isDue(i) && !x.reuse(i) {
		if err := x.observe(ctx, i); err != nil {
			return err
		}
	}
	if x.room -= x.next.results[i].size; x.room < 0 {
		return sqlite.ErrLiveTooLarge
	}
	return nil
}

// lookUp gives statement i the text that the reader sees, if it is a call.
func (x *execution) lookUp(ctx context.Context, i int) (err error) {
	s, l := &x.q.subscriptions[i], x.next.lookups[i]
	if s.Call == nil {
		return nil
	}
	last := l
	isAudit := last != nil && x.q.hub.needsAudit(&last.observation)
	if isAudit {
		defer x.timeAudit(time.Now())
	}
	if last == nil || isAudit || last.basis.Changed() {
		l = &lookup{observation: observation{began: time.Now()}}
		l.found, l.basis, err = x.reader.Observe(ctx, &s.Call.Lookup)
		x.next.lookups[i] = l
	}
	if isAudit && err == nil {
		differs := !reflect.DeepEqual(last.found.Rows, l.found.Rows)
		x.countAudit(differs && last.contradicts(&l.observation))
	}
	return cmp.Or(x.q.bind(s, l, err), err)
}

// timeAudit records the running time of an audit that has ended, whether it has succeeded or not.
func (x *execution) timeAudit(began time.Time) { x.run.Audited += time.Since(began) }

// countAudit records an audit that has succeeded.
func (x *execution) countAudit(missed bool) {
	x.run.Audits++
	if missed {
		x.run.Missed++
	}
}

// reuse takes the latest result of statement i on any connection, if it holds for the reader too.
func (x *execution) reuse(i int) bool {
	r := x.q.subscriptions[i].topic.latest.Load()
	if r == nil || r == x.q.state.results[i] && x.q.state.ticks(i) {
		return false
	}
	if r.hasTicked() || x.q.hub.needsAudit(&r.observation) || !r.basis.HoldsFor(x.reader) || !x.q.take(i, r, &x.run) {
		return false
	}
	x.next.results[i] = r
	return true
}

// observe runs statement i.
func (x *execution) observe(ctx context.Context, i int) error {
	s, last := &x.q.subscriptions[i], x.next.results[i]
	if last == nil || last.key != s.key {
		last = &result{} // Another text has another cost.
	}
	began, isAudit := time.Now(), !x.q.isStale(i)
	if isAudit {
		defer x.timeAudit(began)
	}
	res, basis, err := x.reader.Observe(ctx, &s.SQLStatement)
	if err != nil {
		return err
	}
	encoded := x.q.encoding.Encode(&res, x.room)
	r := &result{key: s.key, hash: sha256.Sum256(encoded), size: len(encoded)}
	r.observation = observation{basis: basis, began: x.next.began}
	r.took = time.Since(began)
	r.cost = min(r.took, cmp.Or(last.took, r.took))
	x.next.results[i], x.run.Results[i] = r, encoded
	if isAudit {
		x.countAudit(r.hash != last.hash && last.contradicts(&r.observation))
	} else {
		x.run.Executed = true
	}
	return nil
}

// publish offers the results to the other connections that follow their statements, if there are any.
func (x *execution) publish() {
	q := x.q
	for i, r := range x.next.results {
		encoded, last := x.run.Results[i], q.state.results[i]
		if encoded == nil || r.basis.Random {
			continue
		}
		// If the text has just changed, the other connections have not joined its topic yet.
		if q.hub.topics.isShared(r.key) || last != nil && last.key != r.key {
			q.hub.cache.put(r.hash, encoded)
			q.subscriptions[i].topic.latest.Store(r)
		}
	}
}
