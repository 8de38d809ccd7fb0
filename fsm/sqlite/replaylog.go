package sqlite

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// The database is durable on its own, so after a crash it may be ahead of the other stores,
// which are rebuilt from a snapshot and the Raft log. The transaction of each entry therefore
// also saves the results of its SQL records, in a table called the replay log. When the Raft
// log is replayed, the results are read from there and the statements do not run again.
// Entries before the latest snapshot are pruned.
//
// The chain is a hash of all SQL records up to an entry. It shows whether a database has the
// same history as a snapshot.
const sqlReplayTable = `CREATE TABLE IF NOT EXISTS ` + replayTable + ` (
	entry   INTEGER PRIMARY KEY, -- index in the replicated log
	chain   INTEGER NOT NULL,    -- hash of all SQL up to this entry
	results BLOB NOT NULL        -- what its records answered
)`

// maxPruned is how many rows of the replay log an entry removes at most.
const maxPruned = 16

// sqlPageSize sets the same page size on all nodes. SQLite's default can depend on the machine, but a copy
// of a database must have the same page size as the original.
const sqlPageSize = "PRAGMA page_size=4096"

// prepareDatabase sets up an empty database for the store. It refuses one that has
// tables but no replay log, because it belongs to another program.
func prepareDatabase(c *conn, shrinking bool) error {
	tables, err := c.queryRow("SELECT count(*), coalesce(sum(name = '" + replayTable + "'), 0) FROM sqlite_schema")
	if err != nil {
		return err
	}
	if tables[0] != int64(0) && tables[1] == int64(0) {
		return errDiverged
	}
	pages, err := c.queryRow("PRAGMA page_count")
	if err != nil {
		return err
	}
	if pages[0] == int64(0) {
		if err := c.db.Exec(sqlPageSize); err != nil {
			return err
		}
		// Reserve space for a checksum on every page, so that damage is found when the
		// page is read. The sqlite3 program can read such files.
		if _, err := c.db.FileControl("main", sqlite3.FCNTL_RESERVE_BYTES, 8); err != nil {
			return err
		}
		if shrinking {
			if err := c.db.Exec(sqlShrinking); err != nil {
				return err
			}
		}
	}
	mode, err := c.pragmaNumber("auto_vacuum")
	if err != nil {
		return err
	}
	c.host.Shrinking = mode != 0
	// Commits need no fsync, because the Raft log is durable. After a power failure the file
	// is intact, but may lack the latest entries.
	for _, sql := range []string{
		"PRAGMA journal_mode=WAL", "PRAGMA synchronous=NORMAL", "PRAGMA wal_autocheckpoint=0",
		fmt.Sprintf("PRAGMA cache_size=%d", -writerCache>>10), sqlReplayTable,
	} {
		if err := c.db.Exec(sql); err != nil {
			return fmt.Errorf("%s: %w", sql, err)
		}
	}
	return nil
}

// position is a point in the history of SQL records. The zero position is its
// beginning.
type position struct {
	entry uint64 // index of the latest entry with SQL
	chain uint64
}

// extend returns the running hash of all SQL records after rec has been added to it.
func (p position) extend(index uint64, now int64, rec []byte) uint64 {
	var head [16]byte
	binary.LittleEndian.PutUint64(head[:], index)
	binary.LittleEndian.PutUint64(head[8:], uint64(now))
	return record.Chain(p.chain, head[:], rec)
}

// replayLog reads and writes the replay log on a writing connection.
type replayLog struct{ c *conn }

// lastPosition returns the position of the database.
func (l replayLog) lastPosition() (position, error) {
	row, err := l.c.queryRow("SELECT entry, chain FROM " + replayTable + " ORDER BY entry DESC LIMIT 1")
	if row == nil || err != nil {
		return position{}, err
	}
	return positionOf(row)
}

func positionOf(row []any) (position, error) {
	entry, ok1 := row[0].(int64)
	chain, ok2 := row[1].(int64)
	if !ok1 || !ok2 {
		return position{}, errDiverged
	}
	return position{uint64(entry), uint64(chain)}, nil
}

var errDiverged = errors.New("sqlite: the history of the database does not match the log")

// hasPosition reports whether p is in the history of the database.
func (s *Store) hasPosition(p position) (bool, error) {
	r, err := s.Queries.view(true) // Use a reader, because background SQL may be using the writing connection.
	if err != nil {
		return false, err
	}
	defer r.Close()
	row, err := r.c.queryRow("SELECT entry, chain FROM "+replayTable+" WHERE entry = ?", p.entry)
	if row == nil || err != nil {
		return false, err
	}
	found, err := positionOf(row)
	return found == p, err
}

// saveResults adds the results of an entry to the replay log, within that entry's transaction. It also
// deletes up to maxPruned old entries whose log index is less than the parameter pruned.
func (l replayLog) saveResults(at position, results []byte, pruned uint64) error {
	// The combined results of an entry may exceed the size limit for a client's values.
	l.c.db.Limit(sqlite3.LIMIT_LENGTH, len(results)+MaxValueBytes)
	defer l.c.db.Limit(sqlite3.LIMIT_LENGTH, MaxValueBytes)
	// Disable foreign keys while writing the replay log. A client may have declared a foreign key that
	// references this table, and that key must not interfere.
	defer l.c.host.SuspendForeignKeys()()
	err := l.c.exec("INSERT INTO main."+replayTable+" VALUES (?, ?, ?)", at.entry, at.chain, nonNil(results))
	if err != nil {
		return err
	}
	if pruned == 0 {
		return nil
	}
	return l.c.exec("DELETE FROM main."+replayTable+" WHERE entry < ? "+
		"AND entry IN (SELECT entry FROM main."+replayTable+" ORDER BY entry LIMIT ?)",
		pruned, uint64(maxPruned))
}

// savedResults holds the results of an entry as they were saved in the replay log before a restart.
type savedResults struct {
	chain  uint64
	reader *record.Reader
}

// loadResults reads an entry of the replay log.
func (l replayLog) loadResults(entry uint64) (savedResults, error) {
	l.c.db.Limit(sqlite3.LIMIT_LENGTH, 1<<30)
	defer l.c.db.Limit(sqlite3.LIMIT_LENGTH, MaxValueBytes)
	row, err := l.c.queryRow("SELECT chain, results FROM "+replayTable+" WHERE entry = ?", entry)
	if err != nil {
		return savedResults{}, err
	}
	if row == nil {
		return savedResults{}, errDiverged
	}
	chain, ok1 := row[0].(int64)
	results, ok2 := row[1].([]byte)
	if !ok1 || (!ok2 && row[1] != nil) {
		return savedResults{}, errDiverged
	}
	return savedResults{chain: uint64(chain), reader: record.NewReader(results)}, nil
}

// next returns the saved result of the next record and, if the rules capture them, its row changes. If q is
// not nil, next also restores q.used, which was saved in front of the result.
func (a *savedResults) next(rules rules, q *quota) (record.Result, *record.SQLChanges, error) {
	if q != nil {
		q.used = int(min(a.reader.Uint("steps"), quickSteps+1))
	}
	encoded := a.reader.Bytes("answer")
	if a.reader.Failed() {
		return record.Result{}, nil, errDiverged
	}
	res, err := record.DecodeResult(encoded)
	if err != nil || res.Fault != nil || !rules.capturesRows {
		return res, nil, err
	}
	changes := a.reader.SQLChanges()
	if rules.digestsRows {
		changes.Digest = a.reader.Uint("digest")
	}
	if a.reader.Failed() {
		return res, nil, errDiverged
	}
	return res, changes, nil
}
