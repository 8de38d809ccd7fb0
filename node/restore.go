package node

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/internal/durable"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/replication/replay"
)

// restoringFile is in a data directory for as long as a restore writes to it: what is
// there is not whole.
const restoringFile = "RESTORING"

// Moment is up to when a restore goes; zero = as far as it can.
type Moment struct {
	Offset  uint64    // of the last change
	Time    time.Time // of the store; what was written at that millisecond is included
	Cluster string    // whose, if a repository has backups of several: how its id begins
}

// before reports whether the moment is before a state of the store.
func (m Moment) before(offset uint64, timeMS int64) bool {
	return m.Offset != 0 && m.Offset < offset || !m.Time.IsZero() && m.Time.UnixMilli() < timeMS
}

// Restored says what a restore has made.
type Restored struct {
	Cluster string    `json:"cluster"` // the id of the new cluster
	Offset  uint64    `json:"offset"`  // of the last change that is there
	Time    time.Time `json:"time"`    // when that was
	Next    uint64    `json:"next"`    // offsets go on behind this one

	Complete bool `json:"complete"` // false = the source has later changes behind a missing part
}

// Restore makes the data directory of a new cluster from source: a backup, a repository, or
// the data directory of a node that is not running. It writes to cfg.Dir, which must be
// empty. The node that is started there is the first member; all others begin empty and copy
// its data.
func Restore(ctx context.Context, cfg Config, source archive.Target, to Moment) (*Restored, error) {
	var restored *Restored
	cfg.Events.Retention = 1 // the new cluster begins without the old events
	r := &restore{ctx: ctx, cfg: cfg, source: source, to: to}
	err := r.run(func(index uint64) (err error) {
		restored, err = r.found(index)
		return err
	})
	if err != nil {
		return nil, err
	}
	return restored, nil
}

// createDataDir locks a data directory that must be empty, and marks it.
func createDataDir(path string) (*dataDir, error) {
	entries, err := os.ReadDir(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, entry := range entries {
		if entry.Name() != "lost+found" {
			return nil, fmt.Errorf("%s is not empty: restore to a new directory", path)
		}
	}
	if err := durable.MkdirAll(path, 0o755); err != nil {
		return nil, err
	}
	mark := []byte("A restore to this directory has not finished. Empty it and restore again.\n")
	if err := os.WriteFile(filepath.Join(path, restoringFile), mark, 0o644); err != nil {
		return nil, err
	}
	return lockDataDir(path)
}

// emptyDir removes what a restore has written so far.
func emptyDir(path string) error {
	entries, err := os.ReadDir(path)
	for _, entry := range entries {
		if entry.Name() != "lost+found" {
			err = errors.Join(err, os.RemoveAll(filepath.Join(path, entry.Name())))
		}
	}
	return err
}

// restore is one restore. Its state machine applies the log up to a moment.
type restore struct {
	*fsm.FSM

	ctx    context.Context
	cfg    Config
	source archive.Target
	to     Moment

	// An entry may hold more than what is wanted. Only after it was applied is it known
	// which of its records belong to the moment, so everything is done again.
	cutIndex   uint64
	cutRecords int

	applied    uint64 // index of the newest entry of which something was applied
	cluster    string // id of the source's cluster
	chosen     bool   // the snapshot is of a backup that was chosen for the moment
	incomplete bool   // a part of the log is missing

	snapshot uint64 // offset of the snapshot with which the source begins
	entries  int    // of the log behind it
}

var (
	errReached  = errors.New("the moment is reached")
	errCutEntry = errors.New("the moment is within an entry")
)

// tooEarlyError means that the source begins after the moment.
type tooEarlyError struct {
	source string
	offset uint64 // with which it begins
	timeMS int64
}

// Error implements error.
func (e *tooEarlyError) Error() string {
	return fmt.Sprintf("%s cannot be restored to a moment before offset %d of %s", e.source, e.offset, time.UnixMilli(e.timeMS).UTC().Format(time.RFC3339Nano))
}

// run restores to cfg.Dir, which must be empty, and calls then with the index of the last
// entry. After an error, the directory is empty again, or gone if it did not exist.
func (r *restore) run(then func(index uint64) error) (err error) {
	_, absent := os.Stat(r.cfg.Dir)
	dir, err := createDataDir(r.cfg.Dir)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, emptyDir(r.cfg.Dir))
		}
		if err = errors.Join(err, dir.close()); err != nil && absent != nil {
			os.Remove(r.cfg.Dir)
		}
	}()
	// The directory of a node looks like a repository by its name.
	_, notThere := os.Stat(filepath.Join(r.source.Name, "raft"))
	fromNode := notThere == nil
	if fromNode {
		held, inUse := readDataDir(r.source.Name)
		if inUse != nil {
			return fmt.Errorf("%w: stop the node that uses it, or take a backup of it", inUse)
		}
		if held != nil {
			defer func() { err = errors.Join(err, held.close()) }()
		}
	}
	err = r.try(fromNode, then)
	if errors.Is(err, errCutEntry) { // now it is known where to stop
		err = r.try(fromNode, then)
	}
	var early *tooEarlyError
	switch {
	case errors.As(err, &early):
		return early // the path to it means nothing to the user
	case isDamage(err), errors.Is(err, record.ErrCorrupt):
		return fmt.Errorf("%s is damaged or incomplete: %w", r.source.Name, err)
	case err != nil:
		return err
	}
	// After a power failure, the mark must not be there again, nor be gone before the data.
	if err := durable.SyncDir(r.cfg.Dir); err != nil {
		return err
	}
	return errors.Join(os.Remove(filepath.Join(r.cfg.Dir, restoringFile)), durable.SyncDir(r.cfg.Dir))
}

// try restores once, beginning with an empty directory.
func (r *restore) try(fromNode bool, then func(index uint64) error) (err error) {
	for _, name := range append(dataFolders(), "source") {
		if err := os.RemoveAll(filepath.Join(r.cfg.Dir, name)); err != nil {
			return err
		}
	}
	r.snapshot, r.entries = 0, 0
	vectors := vector.Config{NoIndex: true, Resident: 1}
	r.FSM, err = fsm.Open(fsm.Config{Dir: r.cfg.Dir, Events: r.cfg.Events, Vectors: vectors, SQL: r.cfg.SQL, Logger: r.cfg.Logger})
	if err != nil {
		return fmt.Errorf("open store: %w", err)
	}
	defer func() { err = errors.Join(err, r.FSM.Close()) }()
	index, err := r.replay(fromNode)
	if err != nil && !errors.Is(err, errReached) {
		return err
	}
	if !strings.HasPrefix(r.cluster, r.to.Cluster) {
		return fmt.Errorf("%s is of cluster %s, not of %s", r.source.Name, r.cluster, r.to.Cluster)
	}
	if r.Offset() < r.to.Offset && r.cutIndex == 0 {
		return fmt.Errorf("%s ends at offset %d", r.source.Name, r.Offset())
	}
	return then(max(index, r.applied))
}

// found makes a new cluster of what was restored.
func (r *restore) found(index uint64) (restored *Restored, err error) {
	restored = &Restored{Cluster: archive.DescendantID(r.cluster, r.Offset()), Offset: r.Offset(), Complete: !r.incomplete}
	r.View(func(v *fsm.View) { restored.Time = time.UnixMilli(v.Time) })
	restored.Next = max(restored.Offset+1, uint64(time.Now().UnixMicro()))
	if err := r.StartEpoch(restored.Next); err != nil {
		return nil, err
	}
	return restored, replay.Found(filepath.Join(r.cfg.Dir, "raft"), restored.Cluster, r.FSM, index, r.cfg.Logger)
}

func (r *restore) replay(fromNode bool) (index uint64, err error) {
	p := replay.New(r)
	switch {
	case fromNode:
		work := filepath.Join(r.cfg.Dir, "source")
		err = p.Folder(filepath.Join(r.source.Name, "raft"), work, r.cfg.Logger)
		err = errors.Join(err, os.RemoveAll(work))
	case r.source.IsRepository():
		err = r.replayRepository(p)
	default:
		err = r.replayFile(p)
	}
	r.cluster = p.Cluster()
	return p.Index(), err
}

// replayFile replays a backup in a file, which it reads only once: it may be a pipe.
func (r *restore) replayFile(p *replay.Replay) error {
	b, err := archive.OpenFile(r.source)
	if err != nil {
		return err
	}
	err = p.Backup(io.NopCloser(b))
	if early := (*tooEarlyError)(nil); err == nil || errors.As(err, &early) {
		return errors.Join(err, b.Close())
	}
	return cmp.Or(b.Verify(), err) // what a damaged file leads to says less
}

// Restore implements replication.StateMachine. It refuses a snapshot of a later moment.
func (r *restore) Restore(content io.Reader) error {
	var head bytes.Buffer
	at, err := fsm.ReadPosition(io.TeeReader(content, &head))
	if err != nil {
		return err
	}
	if !r.chosen && r.to.before(at.Offset, at.Time) {
		return &tooEarlyError{r.source.Name, at.Offset, at.Time}
	}
	r.snapshot = at.Offset
	if err := r.FSM.Restore(io.MultiReader(&head, content)); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, content) // its checksum is at its end
	return err
}

// reached reports whether the store has the offset that was asked for.
func (r *restore) reached() bool { return r.to.Offset != 0 && r.Offset() >= r.to.Offset }

// Apply implements replication.StateMachine. It ends with errReached.
func (r *restore) Apply(index, term uint64, entry []byte) ([][]byte, error) {
	if err := r.ctx.Err(); err != nil {
		return nil, err
	}
	if r.reached() {
		return nil, errReached
	}
	e, err := record.DecodeEntry(entry)
	if err != nil {
		return nil, err
	}
	if !r.to.Time.IsZero() && e.Time > r.to.Time.UnixMilli() {
		return nil, errReached
	}
	if index == r.cutIndex {
		if r.cutRecords > 0 {
			r.applied = index
			_, err = r.FSM.Apply(index, term, record.AppendEntry(nil, e.Time, e.Records[:r.cutRecords]))
		}
		return nil, errors.Join(err, errReached)
	}
	results, err := r.FSM.Apply(index, term, entry)
	r.entries++
	if err != nil || r.to.Offset == 0 || r.Offset() <= r.to.Offset {
		return results, err
	}
	for ; r.cutRecords < len(results); r.cutRecords++ {
		result, err := record.DecodeResult(results[r.cutRecords])
		if err != nil {
			return nil, err
		}
		if result.Offset > r.to.Offset {
			break
		}
	}
	r.cutIndex = index
	return nil, errCutEntry
}
