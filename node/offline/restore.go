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
	// Offset is the offset of the last change to restore.
	Offset uint64
	// Time is the store's time up to which changes are restored, including the writes of that millisecond.
	Time time.Time
	// Cluster is a prefix of the cluster's id. It selects a cluster if a repository has backups of several.
	Cluster string
}

// given reports whether p specifies an offset or a time, as opposed to the latest state.
func (p RestorePoint) given() bool { return p.Offset != 0 || !p.Time.IsZero() }

// before reports whether p precedes the state with the given offset and time.
func (p RestorePoint) before(offset uint64, timeMS int64) bool {
	return p.Offset != 0 && p.Offset < offset || !p.Time.IsZero() && p.Time.UnixMilli() < timeMS
}

// Restored describes the result of a restore.
type Restored struct {
	Cluster string    `json:"cluster"` // the id of the new cluster
	Offset  uint64    `json:"offset"`  // the offset of the last restored change
	Time    time.Time `json:"time"`    // the time of the last restored change
	Next    uint64    `json:"next"`    // the offset after which the new cluster's offsets start

	// Complete is false if the source has later changes that a gap in its log makes unreachable.
	Complete bool `json:"complete"`
	// Differences is nil unless the replay has continued past a stamp that does not match.
	Differences *Differences `json:"differences,omitempty"`
}

// Restore creates the data directory of a new cluster in cfg.Dir, which must be empty. source is a backup file,
// a repository, or the data directory of a node that is not running. The node that is started on the new
// directory is the cluster's first member. All other members start empty and copy that node's data.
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
	spill    bool // keep the keys in a temporary file; see fsm.Config.Spill
	source   archive.Target
	fromNode bool // the source is a data directory
	to       RestorePoint

	// The restore point may lie within an entry. Which of the entry's requests precede that point is known
	// only after applying it, so the restore is repeated with only the first cutRequests requests of the
	// entry at cutIndex.
	cutIndex    uint64
	cutRequests int

	findings *findings   // the result of settleGuesses, or nil if it has not run
	accepted *acceptance // the mismatch that the replay continues past, or nil

	rehearsing bool // true if the replay repeats the leader's rehearsals; see tryRehearsing
}

// pass is the state of one replay of the source.
type pass struct {
	*fsm.FSM

	offsets offsetCheck
	// beforeStamps is the last verified offset in the part of the log whose entries do not carry the leader's
	// checksums (stamps). See restore.noteVerified.
	beforeStamps uint64
	audit        *sqltx.Audit
	// probing is true for a trial replay, which continues past the restore point and whose data is
	// discarded.
	probing bool
	term    uint64 // the term of the last entry
	// otherSQLite is the SQLite version that wrote the source, if it differs from this program's version.
	otherSQLite string

	applied uint64 // the index of the entry that was applied only up to the restore point, if any
	cluster string // id of the source's cluster
	// chosen is true if the snapshot comes from a repository. The backup was then already selected to lie at or
	// before the restore point, so Restore need not check that again.
	chosen     bool
	incomplete bool // a part of the log is missing

	snapshot uint64 // offset of the snapshot with which the source begins
	entries  int    // the number of log entries applied after the snapshot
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
	offset uint64 // the offset at which the source begins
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
	// IsRepository is true for any directory, so recognize a node's data directory by its raft
	// subdirectory.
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
	err = r.tryAll(finish)
	var early *tooEarlyError
	switch {
	case errors.As(err, &early):
		return early // The wrapping errors would mean nothing to the user.
	case errors.As(err, new(*entryError)), errors.As(err, new(*contradiction)):
		return err
	case integrity.IsDamage(err), errors.Is(err, record.ErrCorrupt):
		return fmt.Errorf("%s is damaged or incomplete: %w", r.source.Name, err)
	case err != nil:
		return err
	}
	return dir.FinishRestore()
}

// tryAll restores, and starts over whenever an attempt has learned that it must replay the log differently.
func (r *restore) tryAll(finish func(index uint64) error) error {
	err := r.try(finish)
	if errors.Is(err, errGuessed) {
		if err := r.settleGuesses(r.to, r.play); err != nil {
			return err
		}
		err = r.try(finish)
	}
	if c, ok := errors.AsType[*contradiction](err); ok && c.stalePlans {
		err = r.tryRehearsing(finish, c.verified, err)
	}
	if mismatch := acceptable(err); mismatch != nil && r.cfg.AcceptDifferences {
		if err := r.accept(mismatch); err != nil {
			return err
		}
		err = r.try(finish)
	}
	// If the restore point lies within an entry, the last attempt has set cutIndex and cutRequests. Restore
	// again, applying only the first part of that entry.
	if errors.Is(err, errCutEntry) {
		err = r.try(finish)
	}
	return err
}

// tryRehearsing restores again, and this time repeats the rehearsals, whose query plans may have influenced the
// leader's results. That does not always help, because the log does not show when a leader lost its plans. Unless
// this attempt verifies more than the plain replay did, tryRehearsing returns plain, the error of that replay.
func (r *restore) tryRehearsing(finish func(index uint64) error, verified uint64, plain error) error {
	r.rehearsing = true
	r.sql.RehearsalTime = time.Minute // The speed of this machine must not end a rehearsal.
	r.cutIndex, r.cutRequests = 0, 0
	err := r.try(finish)
	c, contradicts := errors.AsType[*contradiction](err)
	if contradicts && c.verified <= verified || errors.As(err, new(*entryError)) {
		r.rehearsing = false
		return plain
	}
	return err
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
		r.SQLQueries().SetCacheLimit(cacheBytes)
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
	if restored.Differences, err = r.differences(); err != nil {
		return nil, err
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
		return r.replayFolder(p)
	case r.source.IsRepository():
		return r.replayRepository(p)
	}
	return r.replayFile(p)
}

// replayFolder replays the data directory of a node. Damage can make the log end before entries that the node has
// stored, which is treated like a gap in a continuous backup.
func (r *restore) replayFolder(p *replay.Replay) error {
	work := filepath.Join(r.cfg.Dir, "source")
	err := p.Folder(filepath.Join(r.source.Name, "raft"), work, r.cfg.Logger)
	err = r.endLog(p, err)
	if err == nil && p.Shortened() && !r.reached() && !r.probing {
		err = r.endAtGap()
	}
	return errors.Join(err, os.RemoveAll(work))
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
	// If the file is damaged, report the damage instead of the error that it caused.
	return cmp.Or(b.Verify(), err)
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
	// Read the snapshot to its end, so that its checksum is verified.
	_, err = io.Copy(io.Discard, content)
	return err
}
