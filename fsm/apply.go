package fsm

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/state"
)

// resultBytes is the approximate size of an encoded result.
const resultBytes = 24

// Apply applies a committed log entry, which has the given index and term. It returns one encoded result for
// each record, in order. The changes of all records, their events and the store's new time become visible
// together.
//
// An error other than ErrDropped is an *ApplyError, and means that this node cannot continue: the entry cannot
// be decoded, a newer version wrote it, the disk fails, apply has a bug, or there is a *Disagreement. The node
// must stop. All later calls return the same error.
//
// Apply has three steps. It prepares (stages) the changes without making them visible, writes the events, and
// finally takes the lock to make the changes visible. Readers wait only for the last step, and never for the
// disk. If the node crashes between these steps, it rebuilds its state from the snapshot and the log. The
// events after the snapshot are then removed and written again with the same bytes.
//
// The caller must not change entry afterwards, because a large SQL request keeps referring to it.
func (f *FSM) Apply(index, term uint64, entry []byte) ([][]byte, error) {
	return f.ApplyFirst(math.MaxInt, index, term, entry)
}

// ApplyFirst is like Apply, but stops after the first n requests. The requests of an entry are its records,
// followed by the queued SQL writes that run in it. ApplyFirst lets a restore stop at an offset in the
// middle of an entry.
func (f *FSM) ApplyFirst(n int, index, term uint64, entry []byte) ([][]byte, error) {
	f.writer.lock()
	defer f.writer.unlock()
	if f.failed != nil {
		return nil, f.failed
	}
	results, err := f.applyOrFail(n, index, term, entry)
	// If the file that holds the keys (see Config.Spill) has failed, report that error instead of blaming
	// the entry.
	if failed := f.spill.Err(); failed != nil {
		f.failed = failed
		return nil, failed
	}
	return results, err
}

// RequestOffsets returns, for each request of the last applied entry, the store's offset just before that
// request ran. It must be called by the applying goroutine.
func (f *FSM) RequestOffsets() []uint64 { return f.requestOffsets }

func (f *FSM) apply(n int, index, term uint64, entry []byte) ([][]byte, error) {
	if err := f.startStores(); err != nil {
		return nil, err
	}
	e, err := record.DecodeEntry(entry)
	if err != nil {
		return nil, err
	}
	stamped, err := f.agreement.check(e.Stamp)
	if err != nil {
		return nil, err
	}
	f.beginChange(&e)
	if err := f.beginSQL(&e, stamped); err != nil {
		return nil, err
	}
	f.idempotency.Expire(f.change.Time)
	f.view.State.DropIdleIndexes(f.view.Time, f.change.Time)
	results := newResults(len(e.Records))
	wantChecksum := false
	f.requestOffsets = f.requestOffsets[:0]
	more := func() bool {
		f.requestOffsets = append(f.requestOffsets, f.change.Offset)
		return len(f.requestOffsets) <= n
	}
	for i, rec := range e.Records {
		if !more() {
			break
		}
		res, err := f.applyRequest(index, rec)
		if err != nil {
			return nil, fmt.Errorf("record %d: %w", i, err)
		}
		results.add(&res)
		f.change.AddResult(&res)
		wantChecksum = wantChecksum || res.Kind == record.KindChecksum
	}
	if err := f.sql.Resume(&f.change, index, more); err != nil {
		return nil, err
	}
	if f.failpoint != nil {
		if err := f.failpoint(entry); err != nil {
			return nil, err
		}
	}
	f.idempotency.Trim(f.change.Time)
	if err := f.flush(index); err != nil {
		return nil, err
	}
	if err := f.publish(index, stamped && isNoop(&e)); err != nil {
		return nil, err
	}
	f.queries.Commit(&f.change, f.format)
	if e.Time != 0 { // The entry that founds a cluster has no time.
		f.clock.applied(term, f.view.Time)
	}
	if wantChecksum {
		if err := f.startChecksum(index); err != nil {
			return nil, err
		}
	}
	// Publish must come last. It sends the results of queued SQL requests, and clients must not receive
	// results from an entry that then fails.
	f.sql.Publish()
	return results.encoded, nil
}

// beginChange prepares f.change for the records of an entry.
func (f *FSM) beginChange(e *record.Entry) {
	f.change.Reset(max(f.view.Time, e.Time), f.view.Offset)
	f.change.Lag = max(e.Time+e.Lag-f.change.Time, 0)
	f.change.Secret = e.Secret
}

// beginSQL prepares for the SQL of an entry. Its schedule counts only if stamped is true.
func (f *FSM) beginSQL(e *record.Entry, stamped bool) error {
	f.sql.BeginEntry(e, f.format)
	if !stamped {
		f.sql.DropSchedule()
		return nil
	}
	return f.db.AwaitVolume(e.Schedule)
}

// flush writes the vectors, SQL results and events that the entry at index has staged.
func (f *FSM) flush(index uint64) error {
	f.sql.Flush(&f.change, index)
	if err := f.view.Vectors.Flush(); err != nil {
		return err
	}
	if err := f.db.Flush(); err != nil {
		return err
	}
	return f.events.Append(f.change.Events)
}

// startChecksum starts to compute the hash of all stores as they are after the entry at
// index.
func (f *FSM) startChecksum(index uint64) error {
	z, err := f.freeze(index, false)
	if errors.Is(err, sqlite.ErrReplaying) || errors.Is(err, errSpilled) {
		// Skip the checksum. This is a replay of the log, and the checksum was computed when the entry was
		// first applied.
		f.checksums.skip(index)
		return nil
	}
	if err == nil {
		f.checksums.start(z)
	}
	return err
}

// startStores resets the event log and the SQL database before the first entry, if no snapshot was
// restored. Replaying the log writes their content again. startStores returns an error if a failed Restore
// has left the stores without their data.
func (f *FSM) startStores() error {
	if f.view.Dropped != nil {
		return ErrDropped
	}
	if f.started {
		return nil
	}
	if err := f.events.Truncate(0, 0); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.db.Start(); err != nil {
		return err
	}
	if err := f.sql.FollowFormat(f.format); err != nil {
		return err
	}
	f.started = true
	return nil
}

// publish makes the staged changes and their events visible, and wakes waiting readers. stampOnly is true
// if the entry is a no-op that only carries the leader's hash of the earlier results (see record.Stamp).
func (f *FSM) publish(index uint64, stampOnly bool) error {
	f.mu.Lock()
	err := f.db.Commit(index)
	if err == nil {
		err = f.sql.FollowFormat(f.format)
	}
	if err != nil {
		f.mu.Unlock()
		return err
	}
	f.view.State.Commit(func(old, item *state.Item) {
		if f.spill == nil {
			f.view.Docs.Replace(f.change.Offset, old, item)
		}
	})
	f.repacker.Step()
	f.view.Vectors.Commit()
	f.view.Index, f.view.Offset, f.view.Time = index, f.change.Offset, f.change.Time
	f.view.Format, f.view.OutdatedSQL = f.format, f.db.LastOutdated()
	f.view.SavedSQLBytes = f.db.SavedBytes()
	f.publishTables()
	if mayChangeSets(f.change.Events) {
		f.setsVersion.Add(1)
	}
	f.view.Examined += f.change.Examined
	f.events.Publish()
	f.view.Unstamped = !stampOnly
	if f.format >= record.FormatStamps {
		f.agreement.extend(index, &f.change, f.events.Chain())
	}
	f.mu.Unlock()
	f.notify()
	return f.db.Next()
}

// notify wakes the goroutines that wait for an offset or the next expiry.
func (f *FSM) notify() {
	f.offset.Set(f.view.Offset)
	next, ok := f.view.State.NextExpiry()
	if point, expires := f.view.Vectors.NextExpiry(); expires && (!ok || point < next) {
		next, ok = point, true
	}
	f.deadline.set(next, ok)
}

// results collects the encoded results of an entry. Small results share a single allocation.
type results struct {
	encoded [][]byte
	free    []byte // unused capacity after the last result
}

func newResults(n int) *results {
	return &results{encoded: make([][]byte, 0, n), free: make([]byte, 0, n*resultBytes)}
}

func (r *results) add(res *record.Result) {
	b := res.Append(r.free)
	r.encoded = append(r.encoded, slices.Clip(b))
	r.free = b[len(b):]
}
