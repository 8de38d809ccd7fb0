package offline

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/sqltx"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/node/host"
	"github.com/kissvdb/kissvdb/node/integrity"
	"github.com/kissvdb/kissvdb/replication/replay"
)

// RestorePoint is where a restore stops; the zero value means the latest state.
type RestorePoint struct {
	Offset  uint64    // of the last change
	Time    time.Time // of the store; what was written at that millisecond is included
	Cluster string    // a prefix of the cluster's id, if a repository has backups of several
}

// given reports whether the restore point is another than the latest state.
func (p RestorePoint) given() bool { return p.Offset != 0 || !p.Time.IsZero() }

// before reports whether the restore point precedes a state of the store.
func (p RestorePoint) before(offset uint64, timeMS int64) bool {
	return p.Offset != 0 && p.Offset < offset || !p.Time.IsZero() && p.Time.UnixMilli() < timeMS
}

// Restored describes the result of a restore.
type Restored struct {
	Cluster string    `json:"cluster"` // the id of the new cluster
	Offset  uint64    `json:"offset"`  // of the last restored change
	Time    time.Time `json:"time"`    // of that change
	Next    uint64    `json:"next"`    // new offsets start after this one

	Complete bool `json:"complete"` // false = the source has later changes after a gap in its log
}

// Restore creates the data directory of a new cluster from source: a backup, a repository, or
// the data directory of a node that is not running. It writes to cfg.Dir, which must be
// empty. The node that is started there is the first member; all others begin empty and copy
// its data.
func Restore(ctx context.Context, cfg Config, source archive.Target, to RestorePoint) (*Restored, error) {
	var restored *Restored
	cfg.Events.Retention = 1 // the new cluster begins without the old events
	r := &restore{ctx: ctx, cfg: cfg, source: source, to: to}
	err := r.run(func(index uint64) (err error) {
		restored, err = r.foundCluster(index)
		return err
	})
	if err != nil {
		return nil, err
	}
	return restored, nil
}

// restore is a restore in progress. It is a state machine that applies the log up to a
// restore point.
type restore struct {
	pass

	ctx      context.Context
	cfg      Config
	sql      sqlite.Config
	spill    bool // see fsm.Config
	source   archive.Target
	fromNode bool // the source is a data directory
	to       RestorePoint

	// The restore point may lie within an entry. Which of its requests precede that point is
	// known only after it was applied, so the restore is repeated with the entry cut there.
	cutIndex    uint64
	cutRequests int

	findings *findings // nil until the log is probed
}

// pass is the state of one replay of the source.
type pass struct {
	*fsm.FSM

	offsets      offsetCheck
	beforeStamps uint64 // see noteVerified
	audit        *sqltx.Audit
	probing      bool   // the replay continues after the restore point, and its result is discarded
	term         uint64 // the term of the last entry
	otherSQLite  string // the version that wrote the source, if it differs from this program's

	applied    uint64 // index of the newest entry of which something was applied
	cluster    string // id of the source's cluster
	chosen     bool   // the snapshot is of a backup that was chosen for the restore point
	incomplete bool   // a part of the log is missing

	snapshot uint64 // offset of the snapshot with which the source begins
	entries  int    // log entries after it
}

// ErrNotEmpty is wrapped by the error of Restore if its directory has data.
var ErrNotEmpty = host.ErrNotEmpty

var (
	errReached  = errors.New("the restore point is reached")
	errCutEntry = errors.New("the restore point is within an entry")
)

// tooEarlyError means that the source begins after the restore point.
type tooEarlyError struct {
	source string
	offset uint64 // with which it begins
	timeMS int64
}

// Error implements error.
func (e *tooEarlyError) Error() string {
	return fmt.Sprintf("%s cannot be restored to a moment before offset %d of %s",
		e.source, e.offset, time.UnixMilli(e.timeMS).UTC().Format(time.RFC3339Nano))
}

// run restores to cfg.Dir, which must be empty, and calls finish with the index of the last
// entry. After an error, the directory is empty again, or gone if it did not exist.
func (r *restore) run(finish func(index uint64) error) (err error) {
	r.cfg.setDefaults()
	_, absent := os.Stat(r.cfg.Dir)
	dir, err := host.CreateDataDir(r.cfg.Dir)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, dir.AbortRestore())
		}
		if err = errors.Join(err, dir.Close()); err != nil && absent != nil {
			os.Remove(r.cfg.Dir)
		}
	}()
	// The directory of a node looks like a repository by its name.
	_, statErr := os.Stat(filepath.Join(r.source.Name, "raft"))
	r.fromNode = statErr == nil
	if r.fromNode {
		held, inUse := host.ShareDataDir(r.source.Name)
		if inUse != nil {
			return fmt.Errorf("%w: stop the node that uses it, or take a backup of it", inUse)
		}
		if held != nil {
			defer func() { err = errors.Join(err, held.Close()) }()
		}
	}
	err = r.try(finish)
	if errors.Is(err, errGuessed) {
		if err := r.settleGuesses(r.to, r.play); err != nil {
			return err
		}
		err = r.try(finish)
	}
	if errors.Is(err, errCutEntry) { // cutIndex and cutRequests are set now
		err = r.try(finish)
	}
	var early *tooEarlyError
	switch {
	case errors.As(err, &early):
		return early // the path to it means nothing to the user
	case errors.As(err, new(*entryError)), errors.As(err, new(*contradiction)):
		return err
	case integrity.IsDamage(err), errors.Is(err, record.ErrCorrupt):
		return fmt.Errorf("%s is damaged or incomplete: %w", r.source.Name, err)
	case err != nil:
		return err
	}
	return dir.FinishRestore()
}

// openStore opens an empty store in cfg.Dir.
func (r *restore) openStore() (err error) {
	for _, name := range append(host.StoreDirs(), "source") {
		if err := os.RemoveAll(filepath.Join(r.cfg.Dir, name)); err != nil {
			return err
		}
	}
	r.pass = pass{audit: r.newAudit()}
	vectors := vector.Config{NoIndex: true, Resident: 1}
	r.FSM, err = fsm.Open(fsm.Config{
		Dir: r.cfg.Dir, Events: r.cfg.Events, Vectors: vectors, IncrementalBytes: r.cfg.IncrementalBytes, SQL: r.sql,
		Spill: r.spill, Audit: r.audit, Failpoint: r.cfg.ApplyFailpoint, Logger: r.cfg.Logger,
	})
	if err != nil {
		return fmt.Errorf("open store: %w", err)
	}
	if r.spill {
		r.SQL().SetCacheLimit(cacheBytes)
		r.Events().SetCacheLimit(cacheBytes)
	}
	return nil
}

// try restores once, beginning with an empty directory.
func (r *restore) try(finish func(index uint64) error) (err error) {
	if err := r.openStore(); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.FSM.Close()) }()
	p := replay.New(r)
	if err := r.explain(p, r.play(p)); err != nil && !errors.Is(err, errReached) {
		return err
	}
	if r.overshot() {
		return errCutEntry
	}
	r.cluster = p.Cluster()
	if !strings.HasPrefix(r.cluster, r.to.Cluster) {
		return fmt.Errorf("%s is a backup of cluster %s, not of %s", r.source.Name, r.cluster, r.to.Cluster)
	}
	if r.Offset() < r.to.Offset && r.cutIndex == 0 {
		return fmt.Errorf("%s ends at offset %d", r.source.Name, r.Offset())
	}
	return finish(max(p.Index(), r.applied))
}

// foundCluster founds a new cluster with the restored state.
func (r *restore) foundCluster(index uint64) (restored *Restored, err error) {
	restored = &Restored{
		Cluster: archive.DescendantID(r.cluster, r.Offset()),
		Offset:  r.Offset(), Complete: !r.incomplete,
	}
	r.View(func(v *fsm.View) { restored.Time = time.UnixMilli(v.Time) })
	restored.Next = max(restored.Offset+1, uint64(time.Now().UnixMicro()))
	if err := r.StartEpoch(restored.Next); err != nil {
		return nil, err
	}
	if err := r.ConvertSQL(r.ctx); err != nil {
		return nil, err
	}
	return restored, replay.Found(filepath.Join(r.cfg.Dir, "raft"), restored.Cluster, r.FSM, index, r.cfg.Logger)
}

// play replays the source.
func (r *restore) play(p *replay.Replay) error {
	switch {
	case r.fromNode:
		work := filepath.Join(r.cfg.Dir, "source")
		err := p.Folder(filepath.Join(r.source.Name, "raft"), work, r.cfg.Logger)
		return errors.Join(r.endLog(p, err), os.RemoveAll(work))
	case r.source.IsRepository():
		return r.replayRepository(p)
	}
	return r.replayFile(p)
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
	return cmp.Or(b.Verify(), err) // damage to the file explains more than the error it caused
}

// Restore implements replication.StateMachine. It refuses a snapshot that is past the restore point.
func (r *restore) Restore(content io.Reader) error {
	var head bytes.Buffer
	at, err := fsm.ReadPosition(io.TeeReader(content, &head))
	if err != nil {
		return err
	}
	if !r.chosen && r.to.before(at.Offset, at.Time) {
		return &tooEarlyError{r.source.Name, at.Offset, at.Time}
	}
	if err := r.FSM.Restore(io.MultiReader(&head, content)); err != nil {
		return err
	}
	r.snapshot = at.Offset
	r.offsets = offsetCheck{at: r.position(), verified: r.position()}
	r.noteVerified()
	_, err = io.Copy(io.Discard, content) // its checksum is at its end
	return err
}
