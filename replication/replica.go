// Package replication keeps one log of opaque bytes equal on all members of a
// cluster, with hashicorp/raft. It knows nothing about the data; a StateMachine does.
//
//	propose.go                        a write: leaderwrite.go, followerwrite.go, sendahead.go
//	readindex.go                      a linearizable read
//	failover.go, leaderview.go        replacing a leader; handover.go: stepping down
//	survivor.go                       a node that finds no majority
//	founding.go, hello.go             how a node becomes a member that may vote
//	joining.go, removal.go            members come and go; membership.go: on request
//	identity.go                       what a node remembers about itself and its peers
//	machine.go, snapshots.go          applying entries, and when to take a snapshot:
//	turn.go                           in which order; wholesnapshots.go: for other members
//	transport.go, port.go             between raft and the peer port; install.go: snapshots
//	backup.go, replay.go, logpart.go  what goes into a backup, and comes back from it
//	tracing.go                        OpenTelemetry spans of writes
//	version01.go                      nodes of version 0.1
package replication

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"go.opentelemetry.io/otel/trace"

	"github.com/kissvdb/kissvdb/replication/failpoint"
	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/session"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// These are part of this package's interface, and made in the packages below it.
type (
	// Credentials are what a node shows its peers and whom it believes.
	Credentials = peer.Credentials
	// SyncTimes says how long it takes to bring entries to the disk.
	SyncTimes = storage.SyncTimes
)

// What went wrong with the files of a node.
var (
	ErrDamaged    = storage.ErrDamaged
	ErrNoSnapshot = storage.ErrNoSnapshot
)

// Member is a node's name and its peer address, host:port.
type Member struct{ ID, Address string }

// Config is what a Replica needs. Durations and sizes have defaults. Functions are required
// unless their comments say what nil means.
type Config struct {
	ID  string // this node's name
	Dir string // data directory; empty = in memory, for a single node

	Machine StateMachine
	// MachineVersion names everything but the log that Machine's results depend on. Nodes with
	// another version are refused, because their data could differ. Empty = accept all.
	MachineVersion string
	// LogEnds is called by Open with the last index of the log, before Machine is used.
	LogEnds func(index uint64)

	Network   Network
	Cluster   Cluster
	Disk      Disk
	Retention Retention
	Timeouts  Timeouts

	Logger    *slog.Logger
	Tracer    trace.Tracer   // of writes; nil = they are not traced
	Failpoint failpoint.Hook // for tests; may be nil
}

// Network configures the peer port.
type Network struct {
	Address  string // advertised to other nodes
	Bind     string // where the port listens; default Address
	MaxConns int    // accepted connections at a time; default 1024
	// Credentials is called for each connection, from any goroutine, for mutual TLS.
	// nil = no TLS, and peers are trusted.
	Credentials func() Credentials

	// Dial and Listen replace TCP in tests; nil = TCP.
	Dial   func(ctx context.Context, network, addr string) (net.Conn, error)
	Listen func(network, addr string) (net.Listener, error)
}

// Disk is the policy for a disk that fills up.
type Disk struct {
	// Admit is called on the leader before records are written; an error refuses them.
	// frees reports whether all of them free space.
	Admit func(frees bool) error
	// Frees reports whether a record frees space.
	Frees func(record []byte) bool
	// NearlyFull reports whether to keep one snapshot instead of two, and a shorter log.
	NearlyFull func() bool
	// Full reports whether a follower must refuse entries, so that the log never fills the disk.
	Full func() bool
	// FreeSpace returns how many bytes can still be written to a directory.
	FreeSpace func(dir string) (uint64, error)
	// BeforeWrite lets tests stall each write to the log; may be nil.
	BeforeWrite func()
}

// Cluster says which cluster a node belongs to, and what it exchanges with the other members.
type Cluster struct {
	Peers    []Member // founding members, including this node; empty = a single node
	Join     []string // peer addresses of a running cluster to join
	NonVoter bool     // join as a read replica
	// Configured is what the operator has set for Join and NonVoter, if this start overrides them.
	Configured *JoinSetting

	// Info returns the MemberStatus.Info of this node.
	Info func() []byte
	// AdmitMember is called with the Info of a node that wants to join; an error refuses it.
	AdmitMember func(info []byte) error
	// Clock returns this node's reading of the time, which is sent to the other voters.
	Clock func() Reading
	// Steady is a monotonic clock.
	Steady func() time.Duration
}

// Retention limits the log.
type Retention struct {
	LogBytes         uint64        // size limit of the log on disk; default 1 GiB
	KeepLog          bool          // keep all entries that LogBytes allows, until the first call of KeepLog
	TrailingLogs     uint64        // most entries kept before a snapshot; default as many as LogBytes allows
	SnapshotInterval time.Duration // how often to compare with SnapshotEntries; default never
	SnapshotEntries  uint64        // entries since the last snapshot that make one due; default 8192
}

// Timeouts are the timers of a replica.
type Timeouts struct {
	Request        time.Duration // of a forwarded batch; default 30 s
	Enqueue        time.Duration // how long raft's queue may be full; default 5 s
	Probe          time.Duration // of one round of calls to peers; default 1 s
	Heartbeat      time.Duration // the election timeout: how long a leader may be silent; default 2 s
	CommitInterval time.Duration // until followers are notified of a commit that no entry follows; default 10 ms
	CommitRepeat   time.Duration // until raft itself repeats the commit index; default 150 ms
}

// Alone reports whether the node neither founds a cluster with others nor joins one.
func (c Config) Alone() bool { return len(c.Cluster.Peers) < 2 && len(c.Cluster.Join) == 0 }

func (c Config) withDefaults() Config {
	c.Timeouts.Request = cmp.Or(c.Timeouts.Request, 30*time.Second)
	c.Timeouts.Enqueue = cmp.Or(c.Timeouts.Enqueue, 5*time.Second)
	c.Timeouts.Probe = cmp.Or(c.Timeouts.Probe, time.Second)
	c.Timeouts.Heartbeat = cmp.Or(c.Timeouts.Heartbeat, 2*time.Second)
	c.Timeouts.CommitInterval = cmp.Or(c.Timeouts.CommitInterval, 10*time.Millisecond)
	c.Timeouts.CommitRepeat = cmp.Or(c.Timeouts.CommitRepeat, commitRepeat)
	c.Retention.SnapshotEntries = cmp.Or(c.Retention.SnapshotEntries, 8192)
	c.Retention.LogBytes = cmp.Or(c.Retention.LogBytes, 1<<30)
	c.Retention.TrailingLogs = cmp.Or(c.Retention.TrailingLogs, math.MaxUint64)
	c.Network.Bind = cmp.Or(c.Network.Bind, c.Network.Address)
	return c
}

func (c Config) validate() error {
	switch {
	case c.ID == "":
		return errors.New("a node needs an id")
	case c.Dir == "" && (len(c.Cluster.Peers) > 1 || len(c.Cluster.Join) > 0):
		return errors.New("a member of a cluster needs a data directory")
	case len(c.Cluster.Peers) > 0 && len(c.Cluster.Join) > 0:
		return errors.New("a node either founds a cluster or joins one")
	}
	if len(c.Cluster.Peers) == 0 {
		return nil
	}
	seen, self := map[string]bool{}, false
	for _, p := range c.Cluster.Peers {
		if p.ID == "" || p.Address == "" || seen[p.ID] || seen[p.Address] {
			return fmt.Errorf("peer %q=%q is incomplete or listed twice", p.ID, p.Address)
		}
		seen[p.ID], seen[p.Address] = true, true
		self = self || p.ID == c.ID
	}
	if !self {
		return fmt.Errorf("node %q is not in its own list of peers", c.ID)
	}
	return nil
}

// Replica is one member's copy of the log. All methods are safe for
// concurrent use.
type Replica struct {
	// The methods by subject.
	Self, Gossip, Members, Snapshots, Backups, Disk *Replica

	cfg       Config
	log       *slog.Logger
	storage   *storage.Store
	identity  *identity
	machine   *machine
	peers     *peer.Port
	trans     *raft.NetworkTransport
	transport *transport
	raft      *raft.Raft

	queue    *queue
	session  *session.Session
	records  [][]byte      // the pump's scratch
	pumpWake chan struct{} // something about the leader changed
	rest     int           // entries until the pump gathers again
	inVain   int           // the last value of rest; 0 = the last time was not in vain

	opened      atomic.Uint64 // the term this node leads and has opened; 0 = none
	leaderMu    sync.Mutex
	leaderMoved chan struct{} // closed when something about the leader changes
	current     leadership
	leadership  chan bool

	confirmed     atomic.Bool // a majority has confirmed this start: the node may vote
	rejoined      atomic.Bool // this node has lost its data, and is not a full member again yet
	keepsVote     atomic.Bool // its settings ask for no other vote than when it last was a full member
	memberMu      sync.Mutex  // held by updateMembership
	membership    atomic.Pointer[membership]
	changing      chan struct{}          // holds a token while the leader adds or removes a member
	obstacle      atomic.Pointer[string] // why this node is not yet the member it should be
	otherCluster  atomic.Pointer[string] // configured peers that belong to another cluster
	founders      founders
	clocks        clocks
	addresses     addresses
	failover      failover
	askRounds     rounds                 // read indexes from the leader
	confirmRounds rounds                 // read indexes of this node as the leader
	recovered     chan struct{}          // closed by catchUp
	noted         session.Position       // applied when this node last ran
	deserted      atomic.Bool            // see Leaderless
	noMajority    atomic.Pointer[string] // why the voters cannot elect a leader
	notice        atomic.Pointer[commitNotice]
	wanted        atomic.Uint64 // first entry that somebody still wants to read; see KeepLog
	noticed       chan struct{}

	snapshotFailures atomic.Uint64
	turn             atomic.Int32 // see turn.go

	ctx     context.Context // ends when Close begins to stop the goroutines
	cancel  context.CancelFunc
	started chan struct{} // closed when raft runs: peers may be answered
	dead    chan struct{} // closed when raft has stopped
	wg      sync.WaitGroup
	fatal   chan error
	once    sync.Once
}

// Open starts a replica: it opens the storage, listens on the peer port and
// starts raft. Founding, joining and catching up go on after it returns.
func Open(cfg Config) (_ *Replica, err error) {
	cfg = cfg.withDefaults()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	r := &Replica{
		cfg: cfg, log: cfg.Logger,
		queue:       newQueue(),
		pumpWake:    make(chan struct{}, 1),
		leaderMoved: make(chan struct{}),
		leadership:  make(chan bool, 1),
		noticed:     make(chan struct{}, 1),
		failover:    failover{doubts: make(chan struct{}, 1), start: make(chan struct{}, 1)},
		started:     make(chan struct{}),
		recovered:   make(chan struct{}),
		dead:        make(chan struct{}),
		fatal:       make(chan error, 1),
		changing:    make(chan struct{}, 1),
	}
	r.Self, r.Gossip, r.Members, r.Snapshots, r.Backups, r.Disk = r, r, r, r, r, r
	r.membership.Store(newMembership())
	if r.wanted.Store(math.MaxUint64); cfg.Retention.KeepLog {
		r.wanted.Store(1)
	}
	r.askRounds.run, r.confirmRounds.run = r.askReadIndex, r.confirmLeadership
	r.ctx, r.cancel = context.WithCancel(context.Background())
	defer func() {
		if err != nil {
			err = errors.Join(err, r.stop())
		}
	}()
	if err := r.openStorage(); err != nil {
		return nil, err
	}
	if err := r.openPort(); err != nil {
		return nil, err
	}
	if err := r.openRaft(); err != nil {
		return nil, err
	}
	r.spawn(r.watchLeader)
	r.spawn(r.openTerms)
	r.spawn(r.keepLeader)
	r.spawn(r.catchUp)
	r.spawn(r.watchDesertion)
	r.spawn(r.pump)
	r.spawn(r.deliverCommits)
	r.spawn(r.announceCommits)
	r.spawn(r.ensureMembership)
	r.spawn(r.gossipLoop)
	r.spawn(r.takeSnapshots)
	r.spawn(r.boundLog)
	return r, nil
}

func (r *Replica) openStorage() (err error) {
	r.storage, err = storage.Open(storage.Config{
		Self: raft.Server{ID: raft.ServerID(r.cfg.ID), Address: raft.ServerAddress(r.cfg.Network.Address), Suffrage: raft.Voter},
		Dir:  r.cfg.Dir, LogBytes: r.cfg.Retention.LogBytes, FreeSpace: r.cfg.Disk.FreeSpace,
		BeforeWrite: r.cfg.Disk.BeforeWrite, Failpoint: r.cfg.Failpoint, Fatal: r.fail, Logger: r.log, WalLogger: newRaftLogger(r.log, "raft.wal"),
	})
	if err != nil {
		return err
	}
	if r.identity, err = openIdentity(r.storage.Stable, r.cfg.ID); err != nil {
		return err
	}
	if err := r.checkStorage(); err != nil {
		return err
	}
	// The newest snapshot is not verified yet, so keep what the older one needs.
	_, older, err := r.storage.SnapshotIndexes()
	if err == nil {
		err = r.storage.CompactLog(r.cfg.Retention.LogBytes, older+1, r.wanted.Load())
	}
	if err != nil {
		return err
	}
	r.cfg.LogEnds(r.storage.Log.Last())
	r.noted.Index, r.noted.Term = r.storage.Applied.Position()
	r.session = session.New(r.identity.start().Nonce)
	r.machine = &machine{
		sm: r.cfg.Machine, fatal: r.fail, failpoint: r.cfg.Failpoint,
		cluster: r.identity.cluster(), adopt: r.adoptCluster,
		backlog:    backlog{grown: make(chan struct{}, 1)},
		configured: r.configured, restored: r.restored, noted: r.storage.Applied.Note,
	}
	if r.cfg.Tracer != nil {
		r.machine.began = new(atomic.Pointer[applyStart])
	}
	r.updateMembership()
	known := r.identity.get()
	r.rejoined.Store(known.Joining)
	r.keepsVote.Store(known.Vote != "" && known.Vote == r.voteSetting())
	r.machine.first, err = r.storage.Log.FirstIndex()
	return err
}

// checkStorage finds damage that raft would miss, or panic on.
func (r *Replica) checkStorage() error {
	if err := r.storage.CheckReplay(r.identity.get().Stored); err != nil {
		return err
	}
	r.storage.Log.BeforeTruncate = r.identity.truncated
	return r.identity.truncated(r.storage.Log.Last())
}

func (r *Replica) openRaft() (err error) {
	logger := newRaftLogger(r.log, "raft")
	r.trans = raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: r.peers.StreamLayer(),
		// If it does not know an address, raft uses the one in the configuration.
		ServerAddressProvider: &r.addresses,
		MaxPool:               maxPool,
		// No pipelining: it gains nothing with one entry in flight, and raft's can
		// block forever after a peer has refused an entry.
		MaxRPCsInFlight: 1,
		Timeout:         5 * time.Second,
		Logger:          logger.Named("net"),
	})
	r.transport = newTransport(r.ctx, r.trans, r.peers, r.confirmed.Load, r.cfg.Disk.Full)
	r.transport.addresses = &r.addresses
	r.transport.followers.log, r.transport.followers.last = r.log, r.storage.Log.Last
	r.transport.term = func() uint64 { return r.raft.CurrentTerm() }
	r.transport.endCandidacy, r.transport.expect = r.endCandidacy, r.storage.Expect
	r.transport.applied = func() uint64 { return r.machine.applied.position().Index }
	r.transport.compacted = r.storage.Log.Compacted
	r.transport.failpoint = r.cfg.Failpoint

	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(r.cfg.ID)
	c.Logger = logger
	// failover.go decides when to elect a leader; raft's own timers are a fallback.
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = 2*r.cfg.Timeouts.Heartbeat, 2*r.cfg.Timeouts.Heartbeat, r.cfg.Timeouts.Heartbeat
	c.CommitTimeout = max(r.cfg.Timeouts.CommitRepeat, r.cfg.Timeouts.CommitInterval)
	c.MaxAppendEntries = maxAppendEntries
	c.BatchApplyCh = true
	// Snapshots (snapshots.go) and the size of the log (storage/logbound.go) go by
	// bytes; raft counts entries.
	c.SnapshotInterval = century
	c.TrailingLogs = r.cfg.Retention.TrailingLogs
	if r.cfg.Dir == "" {
		c.TrailingLogs = 64 // no other node needs them
	}
	c.ShutdownOnRemove = false
	c.NoLegacyTelemetry = true
	if r.raft, err = raft.NewRaft(c, r.machine, raftLog{r.storage.Log, r.sendAhead}, r.storage.Stable, wholeSnapshots{r.storage.Snapshots, r}, r.transport); err != nil {
		return fmt.Errorf("start raft: %w", errors.Join(err, cmp.Or(r.machine.refusal, r.storage.SnapshotDamage())))
	}
	close(r.started)
	r.spawn(r.transport.filterIncoming)
	return nil
}

// fail reports the first fatal error; the process must end.
func (r *Replica) fail(err error) {
	select {
	case r.fatal <- err:
	default:
	}
}

// Fatal delivers the error after which this node must stop serving and exit.
func (r *Replica) Fatal() <-chan error { return r.fatal }

// adoptCluster makes the cluster's id durable and known to the peer port. It
// runs on the apply goroutine or, for a node that joins, before any entry.
func (r *Replica) adoptCluster(c peer.ClusterID) error {
	known := r.identity.cluster().Known()
	if err := r.identity.setCluster(c); err != nil {
		return err
	}
	if !known {
		r.log.Info("this node belongs to a cluster", "cluster", c.String())
	}
	return nil
}

func (r *Replica) spawn(f func()) {
	r.wg.Add(1)
	go func() {
		defer r.wg.Done()
		f()
	}()
}

// Close hands over leadership, refuses what waits, and stops: network first,
// then raft, then the stores. ctx bounds the handover.
func (r *Replica) Close(ctx context.Context) (err error) {
	r.once.Do(func() {
		if err := r.StepDown(ctx); err != nil {
			r.log.Info("leadership could not be handed over", "error", err)
		}
		r.announceStop(ctx)
		err = r.stop()
	})
	return err
}

// stop ends whatever Open has started.
func (r *Replica) stop() error {
	r.queue.close()
	r.cancel()
	var errs []error
	if r.trans != nil {
		errs = append(errs, r.trans.Close())
	}
	if r.peers != nil {
		errs = append(errs, r.peers.Close())
	}
	if r.raft != nil {
		errs = append(errs, r.raft.Shutdown().Error())
	}
	close(r.dead)
	r.wg.Wait()
	if r.storage != nil {
		errs = append(errs, r.storage.Close())
	}
	return errors.Join(errs...)
}

// await waits for a future of raft, which has no deadline and may never return
// after a shutdown.
func (r *Replica) await(ctx context.Context, future func() error) error {
	done := make(chan error, 1)
	go func() { done <- future() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-r.dead:
		return raft.ErrRaftShutdown
	}
}
