package fsm

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// EncodeEntry appends to dst a log entry with the given records. The entry also holds the store's time, a
// hash of the results so far (record.Stamp), the list of SQL requests to run (record.Schedule), and the secret
// for their random numbers. It is called on the leader of term, and blocks while Apply, Snapshot or Restore is
// running.
//
// The parameter waited is an upper bound on how long any record has been queued on the leader. If an item
// is due to expire, the entry is backdated to the start of that wait, so that queuing does not make a TTL
// renewal arrive too late.
func (f *FSM) EncodeEntry(dst []byte, term uint64, waited time.Duration, records [][]byte) []byte {
	f.writer.lock()
	defer f.writer.unlock()
	due, expires := f.deadline.next()
	if !expires || f.format < record.FormatLag {
		due = math.MaxInt64
	}
	e := record.Entry{Records: records}
	e.Time, e.Lag = f.clock.stampWaiting(term, waited, due)
	if f.needsSecret(records) {
		e.Secret = record.NewSecret()
	}
	f.prepare(&e)
	return e.Append(dst)
}

// needsSecret reports whether an entry with the given records gets a secret. Every entry does once the log has reached
// record.FormatSecrets, because any entry can let a waiting request run. So does the entry whose SQL raises the log to
// that format. In both cases, all members understand the secret.
func (f *FSM) needsSecret(records [][]byte) bool {
	return f.format >= record.FormatSecrets || slices.ContainsFunc(records, func(rec []byte) bool {
		r, _ := record.Unwrap(rec) // Apply reports any decoding error later.
		return r.Format >= record.FormatSecrets
	})
}

// prepare fills in two fields of a new entry. e.Stamp gets the hash of this node's results so far. e.Schedule
// gets the list of SQL requests to run. To build that list, prepare runs the pending SQL and rolls it back.
// If this trial run hits a fatal error, the next Apply returns that error.
func (f *FSM) prepare(e *record.Entry) {
	if f.failed != nil || f.view.Dropped != nil || f.format < record.FormatStamps {
		return
	}
	e.Stamp = f.agreement.stamp
	f.beginChange(e)
	undoForecasts := f.view.State.Savepoint()
	defer undoForecasts()
	schedule, err := f.sql.Rehearse(e, f.change.Time, f.forecast)
	if err != nil {
		f.failed = fmt.Errorf("rehearse the SQL of an entry: %w", err)
		return
	}
	e.Schedule = schedule
}

// RepeatRehearsal runs the SQL that e has scheduled and rolls it back, as the leader did when it created e. Before
// record.FormatFreshStatements, a rehearsal leaves query plans behind that can change later results. e must be the
// next entry to apply. If the rehearsal hits a fatal error, the next Apply returns that error.
func (f *FSM) RepeatRehearsal(e *record.Entry) {
	f.writer.lock()
	defer f.writer.unlock()
	if len(e.Schedule) == 0 {
		return
	}
	trial := record.Entry{Time: e.Time, Lag: e.Lag, Secret: e.Secret}
	for _, rec := range e.Records {
		r, _ := record.Unwrap(rec) // Apply reports any decoding error later.
		if slices.ContainsFunc(e.Schedule, func(s record.ScheduledRequest) bool { return s.Waiter == r.Waiter }) {
			trial.Records = append(trial.Records, rec)
		}
	}
	f.prepare(&trial)
}

// forecast implements sqltx.Forecast: it predicts whether a transaction will be refused. It tries only the
// operations on single keys, because their conditions cause most refusals, and assumes that all other
// operations succeed. The returned function undoes the operations that it has tried.
func (f *FSM) forecast(operation []byte) (doomed bool, undo func()) {
	if record.KindOf(operation) != record.KindTx {
		return false, func() {}
	}
	undo = f.view.State.Savepoint()
	tx, _ := record.DecodeTx(operation) // Apply reports any decoding error later.
	f.change.BeginRecord(record.FormatVersioned)
	s := staging{f: f}
	for _, op := range tx.Operations {
		switch record.KindOf(op) {
		case record.KindStatePut, record.KindStateDelete, record.KindStateCheck,
			record.KindStateAdd, record.KindStateTouch, record.KindDocPatch:
			if res, err := s.dispatch(op); err != nil || res.Fault != nil {
				return true, undo
			}
		}
	}
	return false, undo
}
