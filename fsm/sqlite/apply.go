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
	at      position // the position after the records applied so far
	records uint64
	steps   int          // the SQLite VM steps used by the entry's requests, as counted by their quotas
	results []byte       // the encoded results of the entry's records
	saved   savedResults // during a replay, the results loaded from the replay log
}

// runFunc runs a record with a seed for its random numbers.
type runFunc func(seed uint64) (record.Result, *record.SQLChanges, error)

// stage calls run to execute a record, and adds the record's result and event to the current entry, which
// is not visible yet. If the database already contains the entry, as it can after a restart, stage returns
// the saved result instead of calling run. The encoded record rec is hashed to identify it. The quota q may
// be nil.
func (s *Store) stage(c *record.Change, index uint64, rec []byte, q *quota, run runFunc) (record.Result, error) {
	if err := s.beginEntry(index); err != nil {
		return record.Result{}, s.fatal(err)
	}
	e := &s.entry
	e.at = position{entry: index, chain: e.at.extend(index, c.Time, rec)}
	e.records++
	rules := rulesOf(c.Format)
	if !rules.current {
		s.lastOutdated = index
	}
	if index <= s.replayUntil {
		run = func(uint64) (record.Result, *record.SQLChanges, error) { return e.saved.next(rules, q) }
	}
	res, changes, err := run(Seed(index, e.records))
	if err != nil {
		return record.Result{}, s.fatal(err)
	}
	switch {
	case res.Fault == nil:
		emit(c, &res, changes)
	case !rules.resultCodes:
		res.Fault.SQLiteCode = ""
	}
	res.Offset = c.Offset
	if q != nil {
		e.results = record.AppendUint(e.results, uint64(min(q.used, quickSteps+1)))
	}
	e.results = record.AppendBytes(e.results, res.Append(nil))
	if res.Fault == nil && rules.capturesRows {
		e.results = changes.Append(e.results)
	}
	if res.Fault == nil && rules.digestsRows {
		e.results = record.AppendUint(e.results, changes.Digest)
	}
	return res, nil
}

// LastOutdated returns the index of the last entry that has staged SQL in a format before record.FormatVersioned.
func (s *Store) LastOutdated() uint64 { return s.lastOutdated }

// SavedBytes returns the total size of the results that have been written to the replay log's file since Open. Only a
// snapshot allows the store to delete them.
func (s *Store) SavedBytes() uint64 {
	if s.location.Path == "" {
		return 0
	}
	return s.savedBytes
}

// beginEntry opens the database if necessary, and initializes s.entry if this is the first SQL record of
// the entry at index.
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
	s.entry.saved, err = s.w.replayLog.loadResults(index)
	return err
}

// emit adds the event for a successful record. A record that has run no statement has no event.
func emit(c *record.Change, res *record.Result, changes *record.SQLChanges) {
	total := res.SQLTotal
	if res.Kind != record.KindSQLScript {
		total.Statements = uint64(len(res.SQL))
		for i := range res.SQL {
			total.RowsAffected += res.SQL[i].RowsAffected
		}
	}
	if total.Statements > 0 {
		e := c.Emit(record.SQLExecuted)
		e.Statements, e.RowsAffected, e.Changes = total.Statements, total.RowsAffected, changes
	}
}

// Seed derives the random seed of a record from its position in the log, so that the same statement gets
// different random numbers each time it runs. Anybody can compute the seed. Only the secret that accompanies it makes
// the numbers unpredictable.
func Seed(index, record uint64) uint64 {
	var b [16]byte
	binary.LittleEndian.PutUint64(b[:], index)
	binary.LittleEndian.PutUint64(b[8:], record)
	return xxhash.Sum64(b[:])
}

// Flush writes the results of the current entry to the replay log. It is the last step before
// Commit.
func (s *Store) Flush() error {
	if s.lane != nil && s.lane.fileFailed.Load() {
		_, err := s.closeLane()
		return err
	}
	e := &s.entry
	switch {
	case e.records == 0:
		return nil
	case e.at.entry > s.replayUntil:
		s.savedBytes += uint64(len(e.results))
		return s.fatal(s.w.replayLog.saveResults(e.at, e.results, s.replayFloor()))
	case e.saved.chain != e.at.chain || e.saved.reader.Len() > 0:
		return s.fatal(errDiverged)
	}
	return nil
}

// replayFloor returns the log index below which saved results may be deleted from the replay log. These
// results are needed only to recover from a crash, so an in-memory database, which does not survive a
// crash, need not keep them.
func (s *Store) replayFloor() uint64 {
	if s.location.Path == "" {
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
			if s.w.schema {
				s.Queries.schemaChanges.Add(1)
			}
			s.committed = true
		}
		s.at = e.at
		*e = entry{results: reuse(e.results)}
	}
	e.steps = 0
	if s.replayUntil != 0 && index >= s.replayUntil {
		// The database claims to contain SQL from the entry s.replayUntil, but that entry had no SQL. The
		// database therefore does not belong to this log.
		if s.at.entry < s.replayUntil {
			return s.fatal(errDiverged)
		}
		s.replayUntil = 0
		s.Queries.replaying.Store(false)
	}
	return nil
}

// Next is called after Commit, and prepares the store for the next entry. It begins a new SQLite transaction
// and runs any pending maintenance task. If the committed entry has set up SQL to run in the background (see
// Lane), Next starts that SQL.
func (s *Store) Next() error {
	if s.committed {
		s.committed = false
		if err := s.w.next(); err != nil {
			return s.fatal(err)
		}
		s.countPages()
	}
	if err := s.RunChore(); err != nil {
		return err
	}
	return s.StartLane()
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
	s.Queries.CheckCorruption(err)
	if s.w != nil {
		var full bool
		if full, err = s.w.c.explain(err); full {
			err = fmt.Errorf("the disk has no room for the SQL database: "+
				"free some space in %s, then start the node again: %w", filepath.Dir(s.location.Path), err)
		}
	}
	return fmt.Errorf("sqlite: %w", err)
}
