// Package replication uses hashicorp/raft to replicate a log of opaque bytes to all members of a cluster. It does
// not interpret the data; a StateMachine does.
//
// A Replica wires these packages together (replica.go, port.go), gives access to backups (backup.go), makes room for
// the leader's snapshots (room.go), and halts if its data has diverged from the leader's data (halt.go, rebuild.go).
// It also finds the results for which no member waits (awaited.go).
// Each package uses only the packages in the rows below it.
//
//	snapshot                           when to take snapshots, and to compact the log
//	write, read, failover, membership  group commit; the read index; replacing a leader; managing members
//	consensus                          raft, and the wrappers that adjust its behavior
//	machine, identity                  applying entries; what a node remembers of its peers
//	storage, peer                      the files; the network
//	session, election, logpart         deduplicating batches; choosing a candidate; the log format of backups
//	task, failpoint                    goroutines; steps that tests can delay or fail
//
// Package replay works on the data of stopped nodes.
package replication

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/consensus"
	"github.com/kissvdb/kissvdb/replication/failover"
	"github.com/kissvdb/kissvdb/replication/identity"
	"github.com/kissvdb/kissvdb/replication/machine"
	"github.com/kissvdb/kissvdb/replication/membership"
	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/read"
	"github.com/kissvdb/kissvdb/replication/session"
	"github.com/kissvdb/kissvdb/replication/snapshot"
	"github.com/kissvdb/kissvdb/replication/storage"
	"github.com/kissvdb/kissvdb/replication/write"
)

// These errors report that the files of a node are damaged, or that they include no snapshot.
var (
	ErrDamaged    = storage.ErrDamaged
	ErrNoSnapshot = storage.ErrNoSnapshot
)

// ErrSkipped is the fatal error of a node that has skipped entries for a snapshot, and has then failed to install it.
// The node recovers when it is opened again.
var ErrSkipped = machine.ErrSkipped

// MaxRecordBytes is the largest record that Propose accepts.
const MaxRecordBytes = write.MaxRecordBytes

// Replica is one member's copy of the log. A Replica and the components in its exported fields are safe for
// concurrent use.
type Replica struct {
	Self      *membership.Self   // this node's own membership status
	Gossip    *membership.Gossip // the periodic exchange of clocks and other state with peers
	Members   *membership.Admin  // the operations that list and change the members
	Snapshots *snapshot.Manager  // the operations that take snapshots and free disk space
	Backups   *Backups
	Halter    *Halter
	Disk      DiskStatus

	cfg      Config
	storage  *storage.Store
	identity *identity.Store
	machine  *machine.Machine
	port     *peer.Port
	raft     *consensus.Raft
	joiner   *membership.Joiner
	monitor  *failover.Monitor
	handover *failover.Handover
	writer   *write.Writer
	index    *read.Index
	survivor *read.Survivor

	stranded atomic.Pointer[error] // see Stranded

	tasks *task.Group
	fatal chan error
	once  sync.Once // guards Close

	// stopRaft shuts raft down and cancels all tasks. It may be called repeatedly. The peer port and the
	// storage stay open.
	stopRaft func() error
}

// DiskStatus reports on the log and the snapshots; see storage.Store.
type DiskStatus interface {
	LogBytes() uint64
	SyncTimes() SyncTimes
	Check(pace func() error) error
}

// Open starts a replica: it opens the storage, listens on the peer port and starts raft.
// Founding, joining and catching up continue after it returns.
func Open(cfg Config) (_ *Replica, err error) {
	cfg = cfg.withDefaults()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	r := &Replica{cfg: cfg, tasks: task.NewGroup(), fatal: make(chan error, 1)}
	r.stopRaft = sync.OnceValue(r.shutdown)
	defer func() {
		if err != nil {
			err = errors.Join(err, r.stop())
		}
	}()
	// reroute wakes the writer when the leader changes or this node is removed.
	reroute := task.NewSignal()
	if err := r.openStorage(); err != nil {
		return nil, err
	}
	r.Halter = newHalter(r)
	r.Self = membership.NewSelf(r.identity, cfg.Network.Address, cfg.Logger, reroute.Notify)
	if err := r.openMachine(); err != nil {
		return nil, err
	}
	if err := r.openPort(); err != nil {
		return nil, err
	}
	r.wire(reroute)
	// Serve before raft restores its snapshot, so that peers learn in the meantime that this node is
	// starting.
	r.serve()
	if err := r.startRaft(); err != nil {
		return nil, err
	}
	if r.Halter.Err() == nil && r.Stranded() == nil {
		if err := r.takePart(); err != nil {
			return nil, err
		}
	}
	r.Halter.tasks.Go(r.Halter.run)
	return r, nil
}

// takePart starts the background goroutines with which this node participates in its cluster.
func (r *Replica) takePart() error {
	if err := r.joiner.Prepare(); err != nil {
		return err
	}
	r.Snapshots.Start()
	r.tasks.Go(r.monitor.Run)
	r.tasks.Go(r.handover.Run)
	r.tasks.Go(r.handover.WatchCallers)
	r.tasks.Go(r.index.Run)
	r.tasks.Go(func() { r.survivor.Run(r.tasks) })
	r.tasks.Go(r.writer.Run)
	r.tasks.Go(r.joiner.Run)
	r.tasks.Go(r.Gossip.Run)
	r.tasks.Go(r.Members.Run)
	return nil
}

func (r *Replica) openStorage() (err error) {
	cfg := &r.cfg
	r.storage, err = storage.Open(storage.Config{
		Self: raft.Server{
			ID: raft.ServerID(cfg.ID), Address: raft.ServerAddress(cfg.Network.Address), Suffrage: raft.Voter,
		},
		Dir: cfg.Dir, LogBytes: cfg.Retention.LogBytes, FreeSpace: cfg.Disk.FreeSpace, Space: cfg.Disk.Space,
		Failpoint: cfg.Failpoint, Fatal: r.fail,
		Logger: cfg.Logger, WalLogger: consensus.NewLogger(cfg.Logger, "raft.wal"),
	})
	if err != nil {
		return err
	}
	if r.identity, err = identity.Open(r.storage.Stable, cfg.ID); err != nil {
		return err
	}
	// Set the hook first, because PrepareReplay may drop the log. The next start must not expect the dropped entries.
	r.storage.Log.BeforeTruncate = r.identity.Truncated
	// Check the log before raft starts, because raft would overlook some kinds of damage and panic on others.
	if err := r.storage.PrepareReplay(r.identity.State().Stored); err != nil {
		return err
	}
	if err := r.identity.Truncated(r.storage.Log.Last()); err != nil {
		return err
	}
	if err := r.noteOrigin(); err != nil {
		return err
	}
	return snapshot.CompactAtStart(r.storage, cfg.Retention)
}

// noteOrigin records whether the data directory is empty or was restored from a backup. It must run before
// raft writes to the directory.
func (r *Replica) noteOrigin() error {
	snapshots, err := r.storage.Snapshots.List()
	switch stored := r.identity.State(); {
	case err != nil || stored.Cluster != "" || stored.Fresh || r.storage.Log.Last() > 0:
		return err
	case len(snapshots) == 0:
		return r.identity.SetFresh(true)
	}
	return r.identity.SetRestored(snapshots[0].Term == storage.FoundingTerm)
}

func (r *Replica) openMachine() error {
	r.cfg.LogEnds(r.storage.Log.Last())
	first, err := r.storage.Log.FirstIndex()
	if err != nil {
		return err
	}
	r.machine = machine.New(r.cfg.Machine, machine.Config{
		Cluster: r.identity.Cluster(), FirstIndex: first, Traced: r.cfg.Tracer != nil,
		OnCluster: r.Self.AdoptCluster, OnConfiguration: r.Self.Configured, OnRestore: r.restored,
		BeforeRestore: r.prepareRestore, BackgroundTime: r.cfg.BackgroundTime, Interruption: r.cfg.Interruption,
		OnApplied: r.storage.Applied.Note, Fatal: r.Halter.applyFailed, Failpoint: r.cfg.Failpoint,
	})
	return nil
}

// restored is called after the state machine has restored the snapshot at index. It drops the log entries
// that an installed snapshot replaces, and records the snapshot's cluster configuration.
func (r *Replica) restored(index uint64) error {
	// Once raft has started, it restores only snapshots that the leader has sent. During startup it restores a
	// snapshot from this node's own disk.
	if r.raft.Started() {
		if err := r.storage.Log.Installed(index); err != nil {
			return err
		}
	}
	snapshots, err := r.storage.Snapshots.List()
	if err != nil || len(snapshots) == 0 {
		return err
	}
	return r.Self.Configured(snapshots[0].ConfigurationIndex, snapshots[0].Configuration.Servers)
}

// wire creates the components that depend on raft and connects them, without starting them.
func (r *Replica) wire(reroute task.Signal) {
	cfg, log, applied := &r.cfg, r.cfg.Logger, &r.machine.Applied
	r.raft = consensus.New(consensus.Config{
		ID: cfg.ID, Storage: r.storage, Machine: r.machine, Port: r.port,
		Timeouts: cfg.Timeouts, TrailingLogs: cfg.Retention.TrailingLogs, LogBytes: cfg.Retention.LogBytes,
		ClusterID: r.identity.Cluster, Confirmed: r.Self.Confirmed, DiskFull: cfg.Disk.Full,
		Space: cfg.Disk.Space, Waste: cfg.Disk.Waste, PrepareInstall: r.prepareInstall,
		FoundingEntry:  func() []byte { return cfg.FoundingEntry(r.Gossip.FoundersFormat()) },
		OnLeaderChange: reroute.Notify,
		Tasks:          r.tasks, Logger: log, Failpoint: cfg.Failpoint,
	})
	roster, leadership := r.raft.Roster, r.raft.Leadership

	elections := &failover.Config{
		ID: cfg.ID, Raft: r.raft, Roster: roster, Leadership: leadership, Port: r.port, Timeouts: cfg.Timeouts,
		Machine: r.machine, Confirmed: r.Self.Confirmed, PendingWrite: r.storage.Log.PendingWrite,
		Progress: r.progressOf, Tasks: r.tasks, Logger: log,
	}
	r.handover = failover.NewHandover(elections)
	r.monitor = failover.NewMonitor(elections, r.handover)

	members := &membership.Config{
		Settings: cfg.Cluster, ID: cfg.ID, Address: r.port.Address(), Timeouts: cfg.Timeouts,
		Self: r.Self, Identity: r.identity,
		Raft: r.raft, Roster: roster, Leadership: leadership, Port: r.port, Applied: applied,
		LastStored: r.storage.Log.Last, SnapshotTurn: func() int32 { return r.Snapshots.Turn() },
		HandOver: r.handover.To, OnConfirmed: r.monitor.Confirmed, Halted: r.Halter.Err, Tasks: r.tasks, Logger: log,
		ConfirmLeader: func(ctx context.Context) error {
			_, err := r.index.ServeIndex(ctx, cfg.ID, nil)
			return err
		},
	}
	r.Gossip = membership.NewGossip(members)
	r.Members = membership.NewAdmin(members, r.Gossip)
	r.joiner = membership.NewJoiner(members, r.Gossip, r.Members)

	r.Snapshots = snapshot.New(snapshot.Config{
		Retention: cfg.Retention, ID: cfg.ID, Raft: r.raft, Storage: r.storage, Machine: r.machine,
		Cost: cfg.Machine.SnapshotCost, Prepare: cfg.BeforeSnapshot, Space: cfg.Disk.Space, Members: r.Members.List,
		Tasks: r.tasks, Logger: log,
	})
	r.Backups = &Backups{
		raft: r.raft, storage: r.storage, applied: applied, halter: r.Halter, inMemory: cfg.Dir == "", running: r.tasks,
	}
	r.Disk = r.storage

	throttle := func(bytes int) {
		r.Snapshots.Throttle()
		cfg.Pace(r.tasks, bytes)
	}
	r.writer = write.New(write.Config{
		Session: r.identity.Start().Nonce, Raft: r.raft, Leadership: leadership, Machine: r.machine, Port: r.port,
		Timeout: cfg.Timeouts.Request, Encode: cfg.Machine.EncodeEntry, Admit: cfg.Disk.Admit, Urgency: cfg.Disk.Urgency,
		AwaitRoom: cfg.Disk.AwaitRoom, Throttle: throttle, Refusal: r.Refusal, Reroute: reroute,
		LogBytes: cfg.Retention.LogBytes, MemoryLimit: cfg.MemoryLimit,
		Tasks: r.tasks, Logger: log, Tracer: cfg.Tracer,
	})
	r.index = read.NewIndex(read.Config{
		ID: cfg.ID, Raft: r.raft, Roster: roster, Leadership: leadership, Applied: applied, Port: r.port,
		Timeout: cfg.Timeouts.Probe, Confirmed: r.Self.Confirmed, Refusal: r.Refusal, Tasks: r.tasks,
		StaleAfter: cfg.StaleAfter, Steady: cfg.Cluster.Steady, Settle: cfg.Settle,
	})
	index, term := r.storage.Applied.Position()
	r.survivor = &read.Survivor{
		Raft: r.raft, Log: r.storage.Log, Applied: applied, AppliedAtStart: session.Position{Index: index, Term: term},
		Complete: func() bool {
			stored := r.identity.State()
			return stored.Cluster != "" && !stored.Joining && !stored.Restored
		},
		ElectionTimeout: cfg.Timeouts.Heartbeat,
	}
}

// Refusal returns the reason why this node currently refuses reads and writes, or nil if it serves them.
func (r *Replica) Refusal() error { return cmp.Or(r.Halter.Err(), r.Self.Removed(), r.Withheld()) }

// Withheld returns an error while this node must not serve reads or writes even if it is the leader, for example
// while it waits for its peers after a restore from a backup. See also Stranded and membership.Joiner.Withheld.
func (r *Replica) Withheld() error {
	if cause := r.Stranded(); cause != nil {
		return fault.New(fault.NoLeader, "node %s has no room to restore its snapshot (%v)", r.cfg.ID, cause)
	}
	return r.joiner.Withheld()
}

// Propose appends rec to the log, from any node, and returns its result once this node has
// applied it. See write.Writer.Propose for its errors.
func (r *Replica) Propose(ctx context.Context, rec []byte) ([]byte, error) {
	return r.writer.Propose(ctx, rec)
}

// BatchBytes returns how many bytes of records this node currently sends at a time. It grows with the distance
// between the nodes, and with the speed of their commits.
func (r *Replica) BatchBytes() int { return r.writer.BatchBytes() }

// Linger returns a context that lets a proposed record wait up to d to share a log entry with a later
// record. See write.Linger.
func Linger(ctx context.Context, d time.Duration) context.Context { return write.Linger(ctx, d) }

// ReadIndex returns once this node has applied everything that was committed when it was
// called. After an error, the read must not be answered.
func (r *Replica) ReadIndex(ctx context.Context) error { return r.index.Wait(ctx) }

// RefreshCommit makes a follower ask the leader for the commit index now, instead of learning it up to
// Timeouts.CommitInterval later. It does not block.
func (r *Replica) RefreshCommit() { r.index.RefreshCommit() }

// Recovered returns a channel that is closed once this node has applied every entry that was committed when the
// node started.
func (r *Replica) Recovered() <-chan struct{} { return r.index.Recovered() }

// Leaderless reports whether this node has found no leader for several seconds, and has applied every entry that it
// can prove to be committed without a leader.
func (r *Replica) Leaderless() bool { return r.survivor.Leaderless() }

// Leadership returns a channel that receives true when this node has become the leader, and false when it has lost
// the leadership. Only the latest value is kept.
func (r *Replica) Leadership() <-chan bool { return r.raft.Leadership.Changes() }

// Resign demotes this node to a non-voter if it is a transient member of an elastic cluster, that is, a node that
// is a member only while it runs. A process should call Resign before it stops. See membership.Joiner.Resign.
func (r *Replica) Resign(ctx context.Context) error {
	if _, halted := r.Halter.Offset(); halted || r.stranded.Load() != nil {
		return nil // Such a node does not vote anyway.
	}
	return r.joiner.Resign(ctx)
}

// Fatal delivers the error after which this node must stop serving and exit.
func (r *Replica) Fatal() <-chan error { return r.fatal }

// fail sends err to the channel that Fatal returns, unless an earlier error is waiting there. The process must then
// exit.
func (r *Replica) fail(err error) {
	select {
	case r.fatal <- err:
	default:
	}
}

// Close hands over the leadership and refuses the queued writes. It then stops the network, raft and the storage,
// in that order. The handover may use up to half of the time that is left until the deadline of ctx.
func (r *Replica) Close(ctx context.Context) (err error) {
	r.once.Do(func() {
		handover := ctx
		if deadline, ok := ctx.Deadline(); ok {
			var cancel func()
			handover, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
			defer cancel()
		}
		if err := r.StepDown(handover); err != nil {
			r.cfg.Logger.Info("leadership could not be handed over", "error", err)
		}
		if r.Halter.Err() == nil {
			r.Gossip.AnnounceStop(ctx)
		}
		r.writer.Close()
		err = r.stop()
	})
	return err
}

// stop ends whatever Open has started.
func (r *Replica) stop() error {
	r.tasks.Cancel()
	var errs []error
	if r.raft != nil { // The port is opened before raft is created, so it exists too.
		errs = append(errs, r.raft.CloseTransport(), r.port.Close(), r.stopRaft())
	}
	if r.Halter != nil {
		r.Halter.close()
	}
	r.tasks.Wait()
	if r.storage != nil {
		errs = append(errs, r.storage.Close())
	}
	return errors.Join(errs...)
}

// shutdown cancels all tasks and stops raft. Call it only through stopRaft, which ensures that it runs
// once.
func (r *Replica) shutdown() error {
	r.tasks.Cancel()
	return errors.Join(r.raft.CloseTransport(), r.raft.Shutdown())
}
