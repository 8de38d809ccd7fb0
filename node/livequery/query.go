package livequery

import (
	"context"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/task"
)

const (
	// runInterval is the minimum time from the start of one run to the start of the next.
	runInterval = 50 * time.Millisecond
	// clockInterval is how often the statements that read the clock run.
	clockInterval = time.Second
)

// Query is the live query of one connection. Call First, then AwaitChange and Next in turn, and finally Close, all from
// one goroutine. Between these calls, it holds neither results nor a connection to the database.
type Query struct {
	hub           *Hub
	encoding      Encoding
	subscriptions []subscription
	state         *state
	// changed is signaled when a result of state may have changed. Calling all of stops ends these signals.
	changed task.Signal
	stops   []func()

	groups *registry[group] // the registry that has group
	key    digest           // the key of group
	group  *group
	// rebound is true if a statement has changed since the query has joined its group.
	rebound bool
	// boundAt is the offset of the latest texts that the query has taken from another connection.
	boundAt uint64
}

// A state describes the results of a list of statements at one offset. It is immutable, so connections can share it.
type state struct {
	offset       uint64
	began, ended time.Time
	// Both slices have an element for each statement. The elements are nil before the first run, and only calls
	// have a lookup.
	lookups []*lookup
	results []*result
}

// isRandom reports whether any result depends on random numbers.
func (s *state) isRandom() bool {
	return slices.ContainsFunc(s.results, func(r *result) bool { return r.basis.Random })
}

// ticks reports whether statement i, which must have run, is due because it has read the clock. All such statements are
// due together, so that they cause one run per clockInterval, and read the same time in it.
func (s *state) ticks(i int) bool {
	return s.results[i].basis.ReadClock && slices.ContainsFunc(s.results, (*result).hasTicked)
}

// Run is the outcome of one run of a Query.
type Run struct {
	Offset uint64
	// Results has the encoded result of each statement at Offset, or nil if that result is unchanged. Their bytes must
	// not be modified.
	Results [][]byte
	// Executed is false if this connection has not had to run any of its statements, except for audits.
	Executed bool
	// Saved is the running time of the results that other connections have provided.
	Saved time.Duration
	// Audits counts the statements that have run only to be audited, and Audited is their running time. Missed counts the
	// audits that have found a change.
	Audits, Missed int
	Audited        time.Duration
}

// Size returns the total size of the results, which is zero if none has changed.
func (r *Run) Size() (size int) {
	for _, result := range r.Results {
		size += len(result)
	}
	return size
}

// Open returns a Query that has not run yet.
func (h *Hub) Open(statements []Statement, encoding Encoding) *Query {
	n := len(statements)
	q := &Query{hub: h, encoding: encoding, subscriptions: make([]subscription, n)}
	q.state = &state{lookups: make([]*lookup, n), results: make([]*result, n)}
	for i, statement := range statements {
		key := encoding.keyOf(statement.SQLStatement)
		q.subscriptions[i] = subscription{Statement: statement, key: key, topic: h.topics.join(key)}
	}
	q.join(&h.starting)
	return q
}

// Close ends q.
func (q *Query) Close() {
	callAll(q.stops)
	q.groups.leave(q.key)
	for i := range q.subscriptions {
		q.hub.topics.leave(q.subscriptions[i].key)
	}
}

// First returns the first results, which have at least the given offset and time of day in Unix ms.
func (q *Query) First(ctx context.Context, minOffset uint64, minTime int64, r Runner) (Run, error) {
	q.state.offset = minOffset // No other connection has this state.
	for i := range q.subscriptions {
		q.subscriptions[i].minTime = minTime
	}
	defer q.join(&q.hub.following)
	return q.Next(ctx, r)
}

// Offset returns the offset of the latest run.
func (q *Query) Offset() uint64 { return q.state.offset }

// Discard drops the results of the latest run, which the caller cannot send yet. The next run makes up for them.
func (q *Query) Discard(run *Run) {
	for i := range q.subscriptions {
		s := &q.subscriptions[i]
		s.sent = s.sentBefore
	}
	run.Results = nil
}

// AwaitChange waits until a result may have changed or needs an audit, and the next run is due. The only error is the
// error of ctx.
func (q *Query) AwaitChange(ctx context.Context) error {
	if rest := runInterval - time.Since(q.state.began); rest > 0 && !task.Sleep(ctx, rest) {
		return ctx.Err()
	}
	defer q.notifyAtTick()()
	for !q.hasChanged() && !q.needsAudit() {
		select {
		case <-q.changed:
			return ctx.Err()
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(q.hub.untilAuditCheck()):
		}
	}
	return ctx.Err()
}

// notifyAtTick signals q.changed when the statements that read the clock are due, unless stop is called before.
func (q *Query) notifyAtTick() (stop func()) {
	var stops []func()
	for _, r := range q.state.results {
		if r.basis.ReadClock {
			tick := time.AfterFunc(r.untilTick(), q.changed.Notify)
			stops = append(stops, func() { tick.Stop() })
		}
	}
	return func() { callAll(stops) }
}

// hasChanged reports whether any result or text may have changed.
func (q *Query) hasChanged() bool {
	for i, l := range q.state.lookups {
		if q.isStale(i) || l != nil && l.basis.Changed() {
			return true
		}
	}
	return false
}

// ExpectedCost returns how long the statements that are due have taken before. First must have succeeded.
func (q *Query) ExpectedCost() (cost time.Duration) {
	for i, r := range q.state.results {
		if q.isDue(i) {
			cost += r.cost
		}
	}
	return cost
}

// isDue reports whether the next run includes statement i.
func (q *Query) isDue(i int) bool {
	return q.isStale(i) || q.hub.needsAudit(&q.state.results[i].observation)
}

// isStale reports whether the client may lack the current result of statement i, as that statement is bound.
func (q *Query) isStale(i int) bool {
	s, r := &q.subscriptions[i], q.state.results[i]
	return r == nil || r.key != s.key || r.hash != s.sent || r.basis.Changed() || q.state.ticks(i)
}

// bind gives the call s the text that l has found.
func (q *Query) bind(s *subscription, l *lookup, lookupErr error) error {
	if s.boundTo == l {
		return nil
	}
	statement, err := s.Call.Bind(&l.found, lookupErr)
	if err != nil {
		return err
	}
	s.boundTo = l
	if key := q.encoding.keyOf(statement); key != s.key {
		q.hub.topics.leave(s.key)
		s.SQLStatement, s.key, s.topic = statement, key, q.hub.topics.join(key)
		q.rebound = true
	}
	return nil
}

// join moves q to the group that has its current statements.
func (q *Query) join(groups *registry[group]) {
	if q.groups != nil {
		q.groups.leave(q.key)
	}
	var all []record.SQLStatement
	for _, s := range q.subscriptions {
		var source record.SQLStatement
		if s.Call != nil {
			source = s.Call.Lookup
		}
		all = append(all, source, s.SQLStatement)
	}
	q.groups, q.key, q.rebound = groups, q.encoding.keyOf(all...), false
	q.group = groups.join(q.key)
}

// advance makes next the state of q, and removes the results that the client has already from run.
func (q *Query) advance(next *state, run *Run) {
	for i, r := range next.results {
		s := &q.subscriptions[i]
		if r.hash == s.sent {
			run.Results[i] = nil
		}
		s.sentBefore, s.sent = s.sent, r.hash
		s.minTime = max(s.minTime, r.basis.Time)
	}
	q.state, run.Offset = next, next.offset
	q.watch()
}

// watch connects q.changed to the current state. A result stays watched for as long as the state has it, even while q
// runs or sends, because the journal remembers only the latest commits for results that nobody watches.
func (q *Query) watch() {
	defer callAll(q.stops)
	q.changed, q.stops = task.NewSignal(), nil
	for i, r := range q.state.results {
		q.stops = append(q.stops, r.basis.Notify(q.changed))
		if l := q.state.lookups[i]; l != nil {
			q.stops = append(q.stops, l.basis.Notify(q.changed))
		}
	}
}

func callAll(functions []func()) {
	for _, f := range functions {
		f()
	}
}
