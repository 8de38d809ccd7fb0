// Package node implements a member of the cluster. It turns calls on a model into
// records in the log, and decides when a read may access the store. It connects the
// replicated log and the state machine, which do not know each other.
package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/replication"
)

// Node is an open member. Its methods are safe for concurrent use.
type Node struct {
	// State is the key-value model.
	State *State
	// Docs is the document model.
	Docs *Docs
	// Vectors is the model of vector collections.
	Vectors *Vectors
	// SQL is the relational model.
	SQL *SQL

	cfg     Config
	hooks   Hooks
	log     *slog.Logger
	dir     *dataDir // nil = in memory
	disk    *disk
	memory  *memory
	fsm     *fsm.FSM
	replica *replication.Replica

	openReplica atomic.Pointer[replication.Replica] // set once replica is open
	failure     atomic.Pointer[error]               // why the node has stopped applying entries; nil = it works
	fatal       chan error
	stopCause   chan error // capacity 1: an error outside of Apply that must stop the node

	damagedFile chan error              // capacity 1: an error of a damaged file that is not needed to serve
	hasDamage   atomic.Bool             // there is such a file, and the others cannot spare this node yet
	rebuilding  atomic.Pointer[rebuild] // nil = the node has its data
	// configuredJoin is what cfg said before a rebuild changed it; nil = what it says.
	configuredJoin *replication.JoinSetting
	scrubbed       atomic.Int64  // when all files were last found intact, in Unix ns; 0 = not yet
	verified       atomic.Uint64 // the newest offset at which a majority had the same data
	differs        atomic.Bool   // the members have different data, and there is no majority

	missingKey atomic.Bool // the other members require an API key, and this one has none

	infos      memberInfos
	continuous *continuous // nil = there is no continuous backup

	refusals refusals
	vacuumed chan struct{} // capacity 1: a vacuum has replaced files that snapshots still hold
	saved    chan struct{} // capacity 1: a graph was saved

	cancel context.CancelFunc
	loops  sync.WaitGroup
	once   sync.Once
}

// Open starts a node: it locks the data directory, recovers the store and opens the
// log. It returns before a leader is known; see Ready. If the data is damaged, a member
// of a cluster starts without it and copies the data of the others.
func Open(cfg Config) (*Node, error) { return OpenWithHooks(cfg, Hooks{}) }

// OpenWithHooks is Open for tests.
func OpenWithHooks(cfg Config, hooks Hooks) (*Node, error) {
	hooks.setDefaults()
	n, err := openOnce(cfg, hooks)
	if errors.Is(err, ErrDamaged) {
		return openOnce(cfg, hooks)
	}
	return n, err
}

func openOnce(cfg Config, hooks Hooks) (*Node, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	n := &Node{
		cfg:   cfg,
		hooks: hooks,
		log:   cfg.Logger.With("component", "node", "node", cfg.ID),
		disk:  newDisk(cfg.Dir, hooks.FreeSpace),
		fatal: make(chan error, 1),

		memory: &memory{probe: hooks.Memory},

		stopCause:   make(chan error, 1),
		damagedFile: make(chan error, 1),

		vacuumed: make(chan struct{}, 1),
		saved:    make(chan struct{}, 1),
	}
	n.State = &State{n: n}
	n.Docs = &Docs{n: n}
	n.Vectors = &Vectors{n: n}
	n.SQL = &SQL{n: n}
	if cfg.Backup.To.Name != "" {
		n.continuous = newContinuous(n)
	}
	if err := n.open(); err != nil {
		if n.dir != nil && (isDamage(err) || errors.Is(err, record.ErrCorrupt)) {
			err = n.scheduleRebuildUnopened(err)
		}
		return nil, errors.Join(n.disk.explainFull(err), n.closeStores())
	}
	ctx, cancel := context.WithCancel(context.Background())
	n.cancel = cancel
	n.loops.Go(func() { n.watchFatal(ctx) })
	n.loops.Go(func() { n.expire(ctx) })
	n.loops.Go(func() { n.watchReserves(ctx) })
	n.loops.Go(func() { n.logWarnings(ctx) })
	n.loops.Go(func() { n.awaitFormats(ctx) })
	if n.dir != nil {
		if !cfg.Keyed {
			n.loops.Go(func() { n.watchKeys(ctx) })
		}
		n.loops.Go(func() { n.saveClockLoop(ctx) })
		n.loops.Go(func() { n.checksumLoop(ctx) })
		n.loops.Go(func() { n.compareChecksums(ctx) })
		n.loops.Go(func() { n.finishRebuild(ctx) })
		n.loops.Go(func() { n.watchDamagedFiles(ctx) })
		n.loops.Go(func() { n.scrub(ctx) })
		n.loops.Go(func() { onNotify(ctx, n.vacuumed, trimPause, n.trimSnapshots) })
		n.loops.Go(func() { n.freeDiskSpace(ctx) })
		if n.continuous != nil {
			n.loops.Go(func() { n.continuous.run(ctx) })
			n.loops.Go(func() { onNotify(ctx, n.continuous.asked.start, 0, n.continuous.makeAsked) })
		}
		n.loops.Go(func() { onNotify(ctx, n.saved, snapshotPause, n.snapshotGraphs) })
	}
	return n, nil
}

// open opens the parts in order. If it fails, closeStores closes what is open.
func (n *Node) open() (err error) {
	cfg := n.cfg
	raftDir := ""
	if cfg.Dir != "" {
		if n.dir, err = openDataDir(cfg.Dir); err != nil {
			return err
		}
		n.disk.measure()
		if err := n.disk.useSpare(); err != nil {
			return err
		}
		if err := n.prepareRebuild(); err != nil {
			return err
		}
		n.loadKeyState()
		raftDir = filepath.Join(cfg.Dir, "raft")
	}
	vectors := cfg.Vectors
	vectors.OnVacuum, vectors.OnGraphSaved = notifier(n.vacuumed), notifier(n.saved)
	if _, limit := n.hooks.Memory(); limit > 0 && vectors.Resident == 0 {
		vectors.Resident = int64(limit / 100 * memoryVectorsFirst)
	}
	events, sql := cfg.Events, cfg.SQL
	var room func(bytes int64, frees bool) error
	events.Damaged = n.reportDamagedFile
	if cfg.Dir != "" {
		room = n.disk.checkSpace
		vectors.CheckSpace, sql.CheckSpace = room, room
		if events.Expendable {
			events.SegmentBytes = min(events.SegmentBytes, int64(n.disk.defaultShare())/int64(max(events.Retention, 1)))
		}
	}
	n.fsm, err = fsm.Open(fsm.Config{
		Dir:        cfg.Dir,
		CheckSpace: room,

		IncrementalBytes: n.hooks.ManyKeys,
		Clocks:           n.clockSources(),
		Events:           events,
		Vectors:          vectors,
		SQL:              sql,
		Logger:           cfg.Logger.With("component", "fsm", "node", cfg.ID),
	})
	if err != nil {
		return fmt.Errorf("open store: %w", err)
	}
	n.replica, err = replication.Open(n.replicationConfig(raftDir))
	if err != nil {
		return fmt.Errorf("open log: %w", err)
	}
	n.openReplica.Store(n.replica)
	if n.missingKey.Load() {
		n.checkOtherKeys(context.Background(), map[string]bool{}) // otherwise a single node would refuse its first requests
	}
	return nil
}

// watchFatal waits for an error that must stop this node, and reports it.
func (n *Node) watchFatal(ctx context.Context) {
	var err error
	select {
	case <-ctx.Done():
		return
	case err = <-n.replica.Fatal():
		if isDamage(err) {
			err = n.scheduleRebuild(ctx, err)
		}
	case err = <-n.stopCause:
	}
	err = n.disk.explainFull(err)
	n.failure.Store(&err)
	n.fatal <- err
}

// stop reports an error that must stop the node.
func (n *Node) stop(err error) {
	select {
	case n.stopCause <- err:
	default: // it is stopping already
	}
}

// Fatal returns a channel that receives the error after which this node must stop and
// its process must exit, because log and store may no longer agree.
func (n *Node) Fatal() <-chan error { return n.fatal }

// ID returns this member's id.
func (n *Node) ID() string { return n.cfg.ID }

// ClusterID returns the id of the cluster. It is empty before the node has founded or
// joined one.
func (n *Node) ClusterID() string { return n.replica.Status().Cluster }

// Offset returns the offset that this node has applied.
func (n *Node) Offset() uint64 { return n.fsm.Offset() }

// Close stops the loops of the node, then closes the log and the store. Before that, within
// the time of ctx, it completes the continuous backup, and a leader hands over. Afterwards
// all methods return errors.
func (n *Node) Close(ctx context.Context) (err error) {
	n.once.Do(func() {
		n.cancel()
		n.loops.Wait()
		if n.continuous != nil {
			n.continuous.flush(ctx)
		}
		err = errors.Join(n.replica.Close(ctx), n.closeStores())
	})
	return err
}

// closeStores closes the state machine and unlocks the data directory.
func (n *Node) closeStores() error {
	var errs []error
	if n.fsm != nil {
		errs = append(errs, n.fsm.Close())
	}
	if n.dir != nil {
		errs = append(errs, n.dir.close())
	}
	return errors.Join(errs...)
}
