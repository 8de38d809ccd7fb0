package sqlite

import (
	"encoding/binary"
	"fmt"
	"path/filepath"

	"github.com/cespare/xxhash/v2"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// maxResultBytes limits the encoded results of one entry. Once it is exceeded, further records
// are refused.
const maxResultBytes = 64 << 20

// entry is the state of the log entry that is being applied.
type entry struct {
	at      position // after the records applied so far
	records uint64
	results []byte       // encoded results of its records
	saved   savedResults // during a replay, their results from the earlier run
}

// Exec stages a KindSQLExec or KindSQLScript record of the entry at index, and its event,
// under the rules of c.Format. An error is fatal. A refusal is a result and has no effect.
func (s *Store) Exec(c *record.Change, index uint64, rec []byte) (record.Result, error) {
	capture := c.Format >= record.FormatCaptureRowChanges
	x, err := record.DecodeSQLExec(rec)
	if err != nil {
		return record.Result{}, err
	}
	if err := s.beginEntry(index); err != nil {
		return record.Result{}, s.fatal(err)
	}
	e := &s.entry
	e.at = position{entry: index, chain: e.at.extend(index, c.Time, rec)}
	e.records++
	res := record.Result{Kind: record.KindOf(rec)}
	var changes *record.SQLChanges
	switch {
	case index <= s.replayUntil:
		res, changes, err = e.saved.next(capture)
	case len(e.results) > maxResultBytes:
		res.Fault = refuse("other statements return too much at the moment")
	default:
		var all execResult
		all, res.Fault, err = s.w.exec(operation{
			x: &x, format: c.Format, now: c.Time, seed: seed(index, e.records), shared: s.shared, counters: s.counters,
		})
		if s.shared != nil && c.Format >= record.FormatSQLCounters {
			s.counters = all.counters
		}
		changes = all.changes
		if res.SQL = all.results; x.Script {
			res.SQLTotal = all.total
		}
	}
	if err != nil {
		return record.Result{}, s.fatal(err)
	}
	if res.Fault == nil {
		emit(c, &res).Changes = changes
	}
	res.Offset = c.Offset
	e.results = record.AppendBytes(e.results, res.Append(nil))
	if res.Fault == nil && capture {
		e.results = changes.Append(e.results)
	}
	return res, nil
}

// beginEntry is called before the first SQL record of an entry.
func (s *Store) beginEntry(index uint64) error {
	if s.w == nil {
		if err := s.open(); err != nil {
			return err
		}
	}
	if s.entry.records > 0 {
		return nil
	}
	s.entry.at = s.at
	if index > s.replayUntil {
		return nil
	}
	var err error
	s.entry.saved, err = s.w.loadResults(index)
	return err
}

// emit adds the event of a record that was not refused.
func emit(c *record.Change, res *record.Result) *record.Event {
	e := c.Emit(record.SQLExecuted)
	if res.Kind == record.KindSQLScript {
		e.Statements, e.RowsAffected = res.SQLTotal.Statements, res.SQLTotal.RowsAffected
		return e
	}
	e.Statements = uint64(len(res.SQL))
	for i := range res.SQL {
		e.RowsAffected += res.SQL[i].RowsAffected
	}
	return e
}

// seed returns the seed of the random numbers for a record. It depends on the record's
// position, because the same statement may occur again.
func seed(index, record uint64) uint64 {
	var b [16]byte
	binary.LittleEndian.PutUint64(b[:], index)
	binary.LittleEndian.PutUint64(b[8:], record)
	return xxhash.Sum64(b[:])
}

// Savepoint sets the point that Undo returns to; savepoints do not nest. Until Undo or Keep,
// all records share the limits of a single record, so that a transaction delays later entries
// no longer than one record can. They also share the counters of the connection.
func (s *Store) Savepoint() error {
	s.shared = newBudget()
	if s.w == nil {
		return nil // the database is still empty
	}
	return s.fatal(s.w.savepoint())
}

// Keep releases the savepoint and keeps the changes.
func (s *Store) Keep() { s.shared, s.counters = nil, counters{} }

// Undo reverts the changes since the last Savepoint.
func (s *Store) Undo() error {
	s.shared, s.counters = nil, counters{}
	if s.w == nil {
		return nil
	}
	return s.fatal(s.w.undo())
}

// Flush writes the results of the current entry to the replay log. It is the last step before
// Commit.
func (s *Store) Flush() error {
	e := &s.entry
	switch {
	case e.records == 0:
		return nil
	case e.at.entry > s.replayUntil:
		return s.fatal(s.w.saveResults(e.at, e.results, s.replayFloor()))
	case e.saved.chain != e.at.chain || e.saved.reader.Len() > 0:
		return s.fatal(errDiverged)
	}
	return nil
}

// replayFloor returns the entry below which the replay log is not needed. A database in
// memory needs none of it, because it does not survive a crash.
func (s *Store) replayFloor() uint64 {
	if s.location.path == "" {
		return s.at.entry
	}
	return s.saved.Load()
}

// Commit makes the changes of the entry at index visible. The caller must then release the
// lock that excludes readers and call Next.
func (s *Store) Commit(index uint64) error {
	e := &s.entry
	if e.records > 0 {
		if e.at.entry > s.replayUntil {
			if err := s.w.commit(); err != nil {
				return s.fatal(err)
			}
			s.committed = true
			s.uncopied.Store(int64(len(s.w.chunks)))
		}
		s.at = e.at
		*e = entry{results: reuse(e.results)}
	}
	if s.replayUntil != 0 && index >= s.replayUntil {
		s.replayUntil = 0
		s.replaying.Store(false)
	}
	return nil
}

// Next begins the transaction of the next entry.
func (s *Store) Next() error {
	if !s.committed {
		return nil
	}
	s.committed = false
	return s.fatal(s.w.next())
}

// reuse truncates b for the next entry, or returns nil if b is too large to retain.
func reuse(b []byte) []byte {
	if cap(b) > 1<<20 {
		return nil
	}
	return b[:0]
}

// fatal wraps an error after which no more entries can be applied.
func (s *Store) fatal(err error) error {
	if err == nil {
		return nil
	}
	s.CheckCorruption(err)
	if s.w != nil {
		var full bool
		if full, err = s.w.c.explain(err); full {
			err = fmt.Errorf("the disk has no room for the SQL database: make some in %s, then start the node again: %w", filepath.Dir(s.location.path), err)
		}
	}
	return fmt.Errorf("sqlite: %w", err)
}
