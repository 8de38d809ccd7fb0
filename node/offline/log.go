package offline

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/replication/replay"
)

// A Change is an event in a continuous backup.
type Change struct {
	*event.Event
	// Before is the offset just before the request that caused the event. Restoring to this offset undoes the
	// request.
	Before uint64
	// Dropped names what the request has dropped, such as sql/orders. It is set in the first event
	// of each drop.
	Dropped []string
}

// A Selection specifies which changes Log reports.
type Selection struct {
	// Since (exclusive) and To (inclusive) bound the range of changes. To.Cluster selects the cluster.
	Since, To RestorePoint
	Filter    event.Filter
}

// Log replays the continuous backup in source, and calls yield for each selected change until it
// returns false. It needs space for a copy of the data in cfg.Dir, a temporary directory.
func Log(ctx context.Context, cfg Config, source archive.Target, s Selection, yield func(*Change) bool) error {
	cfg.setDefaults()
	cfg.Events = event.Config{SegmentBytes: segmentBytes, Retention: 4, Ring: 1 << 16}
	r := &restore{ctx: ctx, cfg: cfg, sql: sqlite.Config{Open: true}, spill: true, source: source}
	r.to.Cluster = s.To.Cluster
	repository, err := archive.Open(ctx, source)
	if err != nil {
		return err
	}
	defer repository.Close()
	list, err := r.lineage(repository)
	if err != nil {
		return err
	}
	for len(list) > 1 && s.Since.given() && !s.Since.before(list[1].Offset, list[1].TimeMS) {
		list = list[1:]
	}
	var last *lister
	for _, e := range list {
		continues := last != nil && last.cluster == e.Cluster
		if continues && e.Index <= last.index || !e.Continuous && !hasLog(ctx, repository, &e) {
			continue
		}
		if continues && e.Offset > last.offset {
			cfg.Logger.Warn("a part of the log is missing in the backup",
				"from_offset", last.offset+1, "to_offset", e.Offset)
		}
		last = &lister{restore: r, Selection: s, yield: yield, cluster: e.Cluster}
		switch err = last.list(repository, &e); {
		case errors.Is(err, errReached):
			return nil
		case err != nil && !errors.Is(err, archive.ErrGap):
			return err
		}
	}
	if last == nil {
		return fmt.Errorf("%s has no log of changes: only a cluster with BACKUP_TO writes one", source.Name)
	}
	if err != nil {
		cfg.Logger.Warn("a part of the log is missing in the backup: later changes are not listed",
			"after_offset", last.offset)
	}
	return nil
}

// hasLog reports whether the log continues after a backup.
func hasLog(ctx context.Context, repository *archive.Repository, e *archive.Entry) bool {
	err := repository.ReadLog(ctx, e.Cluster, e.Index, func(*archive.Run) error { return errReached })
	return err != nil && !errors.Is(err, archive.ErrGap)
}

// A lister is the state machine that Log uses. It replays the log that follows a full backup, and reports each
// selected change.
type lister struct {
	*restore
	Selection
	yield func(*Change) bool

	cluster       string
	index, offset uint64 // the position at which the last replay ended

	tables []string           // the tables that readTables last found, or nil before its first call
	drops  map[string]docDrop // the drops in progress, keyed by collection
}

// list replays a backup and its log. It returns errReached if no more changes are wanted.
func (l *lister) list(repository *archive.Repository, e *archive.Entry) error {
	play := func(p *replay.Replay) error {
		_, err := l.replayFrom(p, repository, e)
		return err
	}
	l.findings = nil
	if err := l.listOnce(play); !errors.Is(err, errGuessed) {
		return err
	}
	if err := l.settleGuesses(l.To, play); err != nil {
		return err
	}
	return l.listOnce(play)
}

// listOnce replays from an empty store, and reports the changes after l.index.
func (l *lister) listOnce(play func(*replay.Replay) error) error {
	if err := l.openStore(); err != nil {
		return err
	}
	l.tables, l.drops = nil, map[string]docDrop{}
	p := replay.New(l)
	err := play(p)
	l.index, l.offset = p.Index(), l.Offset()
	return errors.Join(l.explain(p, err), l.Close())
}

// Apply implements replication.StateMachine.
func (l *lister) Apply(index, term uint64, entry []byte) ([][]byte, error) {
	start := l.Offset()
	if l.To.Offset != 0 && start >= l.To.Offset {
		// The error can be ignored, because the entry is needed only for its stamp (the leader's checksum), and
		// an entry that cannot be decoded has no stamp to check.
		next, _ := record.DecodeEntry(entry)
		return nil, l.stopBefore(&next)
	}
	if l.tables == nil && start > 0 {
		if _, err := l.readTables(); err != nil {
			return nil, err
		}
	}
	results, err := l.restore.Apply(index, term, entry)
	if err != nil {
		return nil, err
	}
	changes, err := l.changes(start)
	if err == nil {
		err = errors.Join(l.markCollections(changes, entry, results), l.markTables(changes))
	}
	if err != nil {
		return nil, err
	}
	for _, c := range changes {
		if l.To.before(c.Offset, c.Time) {
			return nil, errReached
		}
		if index <= l.index || l.Since.given() && !l.Since.before(c.Offset, c.Time) {
			continue
		}
		if c.Event = l.Filter.Select(c.Event); c.Event != nil && !l.yield(&c) {
			return nil, errReached
		}
	}
	return results, nil
}

// changes returns the changes caused by the entry that was just applied. start is the store's offset before
// that entry.
func (l *lister) changes(start uint64) (changes []Change, err error) {
	requests := l.RequestOffsets()
	for cursor := l.Events().Cursor(start); cursor.Position() < l.Offset(); {
		batch, err := cursor.Next(l.ctx, 0)
		if err != nil {
			return nil, err
		}
		for _, e := range batch.Events {
			for len(requests) > 0 && requests[0] < e.Offset {
				start, requests = requests[0], requests[1:]
			}
			changes = append(changes, Change{Event: e, Before: start})
		}
	}
	return changes, nil
}

// docDrop tracks the drop of a document collection. Dropping a large collection takes several records.
type docDrop struct {
	before uint64 // the offset before the drop began
	timeMS int64  // the time of the drop's latest record
}

// Dropping a large collection takes several records, and dropTimeoutMS is the longest pause between two of them.
// After a longer pause the drop counts as abandoned, and the next record starts a new drop.
const dropTimeoutMS = 60_000

// markCollections finds the vector and document collections that the given log entry drops, and sets
// Change.Dropped in the first change of each drop. For each document that a drop deletes, it also sets
// Change.Before to the offset before the whole drop.
func (l *lister) markCollections(changes []Change, entry []byte, results [][]byte) error {
	e, err := record.DecodeEntry(entry)
	if err != nil {
		return err
	}
	for i := range changes {
		if c := &changes[i]; c.Type == record.VectorCollectionDeleted {
			c.Dropped = []string{"vector/" + string(c.Collection)}
		}
	}
	requests := append(slices.Clone(l.RequestOffsets()), l.Offset())
	for i, rec := range e.Records {
		name, ok := droppedCollection(rec)
		if !ok || requests[i] == requests[i+1] {
			continue
		}
		deletes := changes[requests[i]+1-changes[0].Offset : requests[i+1]+1-changes[0].Offset]
		drop, continues := l.drops[name]
		if !continues || e.Time-drop.timeMS > dropTimeoutMS {
			drop.before, deletes[0].Dropped = requests[i], []string{"doc/" + name}
		}
		for j := range deletes {
			deletes[j].Before = drop.before
		}
		delete(l.drops, name)
		if res, err := record.DecodeResult(results[i]); err == nil && res.More {
			l.drops[name] = docDrop{drop.before, e.Time}
		}
	}
	return nil
}

// droppedCollection returns the collection whose documents a record deletes without a filter.
func droppedCollection(rec []byte) (name string, ok bool) {
	// Decoding cannot fail, because the record has already been applied successfully.
	r, _ := record.Unwrap(rec)
	if r.Rules != nil || record.KindOf(r.Operation) != record.KindDocDelete {
		return "", false
	}
	d, _ := record.DecodeDocDelete(r.Operation)
	return string(d.Collection), len(d.Filter) == 0
}

// markTables sets Dropped in the changes that have dropped a table. Events do not distinguish a drop from
// other changes to a table, so it compares the schema before and after the entry.
func (l *lister) markTables(changes []Change) error {
	if !slices.ContainsFunc(changes, func(c Change) bool { return c.Type == record.SQLExecuted }) {
		return nil
	}
	gone, err := l.readTables()
	for _, name := range gone {
		// Find the request that dropped the table. Several requests may have changed the table, so prefer the
		// first request whose event lists no changed rows of that table.
		at := -1
		for i, c := range changes {
			if c.Type != record.SQLExecuted || c.Changes != nil && !slices.Contains(c.Changes.Tables, name) {
				continue
			}
			at = i
			inTable := func(row record.SQLChange) bool { return row.Table == name }
			if c.Changes == nil || !slices.ContainsFunc(c.Changes.Rows, inTable) {
				break
			}
		}
		// No request is found for a shadow table, an internal table in which a virtual table keeps its data.
		if at >= 0 {
			changes[at].Dropped = append(changes[at].Dropped, "sql/"+name)
		}
	}
	return err
}

// readTables updates l.tables and returns the names of the tables that have disappeared. A table is
// identified by its name and its rowid in the schema, to detect a table that was dropped and created again.
func (l *lister) readTables() (gone []string, err error) {
	const query = "SELECT rowid || ' ' || name AS id FROM sqlite_schema WHERE type = 'table' ORDER BY id"
	tables, err := column(l.ctx, l.FSM, query)
	for _, id := range l.tables {
		if _, found := slices.BinarySearch(tables, id); !found {
			_, name, _ := strings.Cut(id, " ")
			gone = append(gone, name)
		}
	}
	l.tables = append([]string{}, tables...)
	return gone, err
}
