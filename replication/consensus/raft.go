package consensus

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/failpoint"
	"github.com/kissvdb/kissvdb/replication/machine"
	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/session"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// Timeouts holds the timeouts and intervals that a replica uses.
type Timeouts struct {
	// Request limits how long a batch of writes is forwarded and retried. The default is 30 s.
	Request time.Duration
	// Enqueue limits the wait for room in raft's queue. The default is 5 s.
	Enqueue time.Duration
	// Probe limits one round of calls to peers on a local network. The default is 1 s.
	Probe time.Duration
	// Heartbeat is the election timeout: how long a leader may be silent. The default is 2 s.
	Heartbeat time.Duration
	// CommitInterval is the longest that a leader waits for another entry before it announces a commit in a
	// separate message. The default is 10 ms.
	CommitInterval time.Duration
	// CommitRepeat is the idle time after which raft itself resends the commit index. The default is 150
	// ms.
	CommitRepeat time.Duration
}

// PrepareInstall makes room for a snapshot of the given size from a leader, until ctx ends. After an error, the
// snapshot is refused. Raft continues to handle other messages meanwhile.
type PrepareInstall func(ctx context.Context, leader peer.Member, bytes int64) error

// Config holds the settings and dependencies of a Raft.
type Config struct {
	ID           string
	Storage      *storage.Store
	Machine      *machine.Machine
	Port         *peer.Port
	Timeouts     Timeouts
	TrailingLogs uint64 // the maximum number of entries to keep before a snapshot's index
	LogBytes     uint64 // the size limit of the log

	ClusterID      func() peer.ClusterID // returns the cluster id, or zero if it is not known yet
	FoundingEntry  func() []byte         // returns the state machine's first entry in a new cluster, or nil
	Confirmed      func() bool           // reports whether this node may take part in elections
	DiskFull       func() bool           // reports whether this node must refuse entries for lack of space
	OnLeaderChange func()                // called when the leader changes; must not block

	Space *space.Account // the account of the disk; may be nil
	// Waste returns how much disk space further whole snapshots would free.
	Waste          func() int64
	PrepareInstall PrepareInstall

	Tasks     *task.Group
	Logger    *slog.Logger
	Failpoint failpoint.Hook
}

// messageTimeout is how long a raft message may make no progress. The connection extends the deadline while
// a large message is being written.
const messageTimeout = 5 * time.Second

// Forever is an interval that never ends.
const Forever = 100 * 365 * 24 * time.Hour

// Raft is one member's instance of raft. Before Start has succeeded, only Started, CloseTransport
// and Shutdown may be called. All methods are safe for concurrent use.
type Raft struct {
	state
	Leadership *Leadership
	Roster     *Roster

	cfg       Config
	core      *core
	transport *transport
	commits   *commits
	queue     *applyQueue
	started   atomic.Bool
}

// state is the part of raft that other packages read directly.
type state interface {
	State() raft.RaftState
	CurrentTerm() uint64
	LastIndex() uint64
	CommitIndex() uint64
}

// New prepares a Raft, so that the other parts of a replica can be wired to it before it starts.
func New(cfg Config) *Raft {
	c := &core{id: cfg.ID, enqueueTimeout: cfg.Timeouts.Enqueue, stopped: make(chan struct{})}
	r := &Raft{state: c, cfg: cfg, core: c, Roster: &Roster{core: c}}
	r.Leadership = &Leadership{
		core: c, ctx: cfg.Tasks, log: cfg.Logger,
		clusterID: cfg.ClusterID, founding: cfg.FoundingEntry, onChange: cfg.OnLeaderChange,
		changed: make(chan struct{}), gained: make(chan bool, 1),
	}
	appliedBefore, _ := cfg.Storage.Applied.Position()
	r.queue = &applyQueue{
		machine: cfg.Machine, committed: r.CommitIndex, space: cfg.Space, appliedBefore: appliedBefore,
		logFull: func() bool { return cfg.Storage.LogBytes() > cfg.LogBytes }, hasBacklog: task.NewSignal(),
	}
	r.transport = &transport{
		NetworkTransport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream:                cfg.Port.StreamLayer(),
			ServerAddressProvider: &r.Roster.addresses,
			MaxPool:               maxPool,
			// Disable pipelining. It gains nothing with one entry in flight, and raft's pipeline can block
			// forever after a peer has refused an entry.
			MaxRPCsInFlight: 1,
			Timeout:         messageTimeout,
			Logger:          NewLogger(cfg.Logger, "raft.net"),
		}),
		ctx: cfg.Tasks, port: cfg.Port, addresses: &r.Roster.addresses, failpoint: cfg.Failpoint,
		consumer: make(chan raft.RPC), stall: installStall, followers: newFollowers(cfg.Logger),
		snapshotTurn: make(chan struct{}, 1), installs: make(chan chan struct{}),
		confirmed: cfg.Confirmed, full: cfg.DiskFull, term: r.CurrentTerm, applied: cfg.Machine.Applied.Index,
		last: cfg.Storage.Log.Last, compacted: cfg.Storage.Log.Compacted, expect: cfg.Storage.Expect,
		endCandidacy: r.endCandidacy, read: r.readEntry, prepareSnapshot: r.prepareSnapshot,
		limitCommit: r.queue.limitCommit, noteBacklog: r.queue.noteBacklog, prepareInstall: cfg.PrepareInstall,
		reinstate: cfg.Machine.Reinstate,
	}
	r.commits = &commits{
		core: c, roster: r.Roster, transport: r.transport, log: cfg.Storage.Log,
		tasks: cfg.Tasks, interval: cfg.Timeouts.CommitInterval, updated: task.NewSignal(),
	}
	return r
}

// Start restores the newest snapshot and starts raft.
func (r *Raft) Start() error { return r.start(true) }

// StartWithoutState starts raft after Start has failed to restore the snapshot, so that the configuration can be read.
// Raft believes that the snapshot is restored, so this node must neither accept raft's connections nor be confirmed.
func (r *Raft) StartWithoutState() error { return r.start(false) }

func (r *Raft) start(restore bool) (err error) {
	timeouts, store := r.cfg.Timeouts, r.cfg.Storage
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(r.cfg.ID)
	c.Logger = NewLogger(r.cfg.Logger, "raft")
	// Package failover decides when to elect a leader; raft's own timers are a fallback.
	c.HeartbeatTimeout, c.ElectionTimeout = 2*timeouts.Heartbeat, 2*timeouts.Heartbeat
	c.LeaderLeaseTimeout = timeouts.Heartbeat
	c.CommitTimeout = max(timeouts.CommitRepeat, timeouts.CommitInterval)
	c.MaxAppendEntries = ReadEntries
	c.BatchApplyCh = true
	// Disable raft's own snapshot schedule, which counts entries. Package snapshot schedules snapshots and
	// compaction by size instead.
	c.SnapshotInterval = Forever
	c.TrailingLogs = r.cfg.TrailingLogs
	c.ShutdownOnRemove = false
	c.NoSnapshotRestoreOnStart = !restore
	c.NoLegacyTelemetry = true
	log := raftLog{store.Log, r.sendAhead, r.hides, r.FirstNeeded}
	snapshots := wholeSnapshots{supersedingSnapshots{store.Snapshots, r}, r.cfg.Tasks, r.ensureWhole}
	stable := &voteStore{StableStore: store.Stable, confirmed: r.cfg.Confirmed}
	if r.core.Raft, err = raft.NewRaft(c, r.cfg.Machine, log, stable, snapshots, r.transport); err != nil {
		// Damage can make a restore fail with any error, so always verify the checksums as well.
		return fmt.Errorf("start raft: %w", errors.Join(err, r.cfg.Machine.RestoreError(), store.SnapshotDamage()))
	}
	r.started.Store(true)
	loops := []func(){
		r.transport.filterIncoming,
		r.Leadership.watch, r.Leadership.openTerms,
		r.commits.deliver, r.commits.announce,
		func() { r.queue.hasBacklog.Serve(r.cfg.Tasks, 0, r.releaseBacklog) },
	}
	for _, loop := range loops {
		r.cfg.Tasks.Go(loop)
	}
	return nil
}

// Started reports whether Start has succeeded.
func (r *Raft) Started() bool { return r.started.Load() }

// CloseTransport closes raft's connections. It must be called before Shutdown, which would otherwise wait for the
// calls on those connections.
func (r *Raft) CloseTransport() error { return r.transport.Close() }

// Shutdown stops raft. Config.Tasks must have been canceled.
func (r *Raft) Shutdown() error {
	defer close(r.core.stopped)
	if !r.Started() {
		return nil
	}
	return r.core.Shutdown().Error()
}

// Append appends an entry to the leader's log, and returns when it is applied here or has failed.
func (r *Raft) Append(entry []byte) (results [][]byte, at session.Position, err error) {
	r.cfg.Failpoint.Pass(failpoint.Point{Name: failpoint.BeforePropose})
	return r.core.append(entry)
}

// LeaderMessages returns how many messages raft has received from current leaders. Unlike raft's time of the last
// contact, it does not include the messages that this node injects on a leader's behalf.
func (r *Raft) LeaderMessages() uint64 { return r.transport.heard.Load() }

// LastEntry returns the position of the last entry in this node's log.
func (r *Raft) LastEntry() session.Position {
	var l raft.Log
	if err := r.cfg.Storage.Log.GetLog(r.LastIndex(), &l); err != nil {
		return r.cfg.Machine.Applied.Position() // The log is empty after a snapshot was installed.
	}
	return session.Position{Index: l.Index, Term: l.Term}
}

// FirstNeeded returns the first log index that a follower needs to catch up after receiving a snapshot.
// Entries from this index on must be kept even if the log exceeds Config.LogBytes or Config.TrailingLogs.
func (r *Raft) FirstNeeded() uint64 {
	return r.transport.followers.needed(r.cfg.Storage.LogBytes(), r.cfg.LogBytes)
}

// DeleteRange implements raft.LogStore. After each snapshot, raft compacts the log to Config.TrailingLogs entries
// without regard to the followers. DeleteRange keeps what they need, or a follower whose copy takes longer than the
// interval between snapshots would need one snapshot after another. Raft's other deletions include the last entry.
func (l raftLog) DeleteRange(first, last uint64) error {
	if last < l.Last() {
		last = min(last, l.firstNeeded()-1)
	}
	if last < first {
		return nil
	}
	return l.Log.DeleteRange(first, last)
}

// core wraps the hashicorp/raft instance that the types of this package share.
type core struct {
	*raft.Raft     // nil before Start
	id             string
	enqueueTimeout time.Duration
	stopped        chan struct{} // closed after the shutdown
	pending        atomic.Pointer[pendingEntry]
}

// await waits until future returns, ctx ends or raft is shut down. Raft's futures have no deadline of their
// own, and may never complete after a shutdown.
func (c *core) await(ctx context.Context, future func() error) error {
	done := make(chan error, 1)
	go func() { done <- future() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-c.stopped:
		return raft.ErrRaftShutdown
	}
}

func (c *core) append(entry []byte) (results [][]byte, at session.Position, err error) {
	pending := &pendingEntry{len(entry), time.Now()}
	c.pending.Store(pending)
	defer c.pending.CompareAndSwap(pending, nil)
	future := c.ApplyLog(raft.Log{Data: entry}, c.enqueueTimeout)
	if err := c.await(context.Background(), future.Error); err != nil {
		return nil, at, err
	}
	response, ok := future.Response().(machine.Response)
	switch {
	case !ok:
		return nil, at, machine.ErrFailed
	case response.Void:
		return nil, at, errVoid
	}
	return response.Results, session.Position{Index: future.Index(), Term: response.Term}, nil
}

// observe returns raft's observations of type T, until stop is called.
func observe[T any](r *raft.Raft) (observed <-chan raft.Observation, stop func()) {
	all := make(chan raft.Observation, 16)
	o := raft.NewObserver(all, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(T)
		return ok
	})
	r.RegisterObserver(o)
	return all, func() { r.DeregisterObserver(o) }
}
