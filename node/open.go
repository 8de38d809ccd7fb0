package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node/backup"
	"github.com/kissvdb/kissvdb/node/cluster"
	"github.com/kissvdb/kissvdb/node/host"
	"github.com/kissvdb/kissvdb/node/integrity"
	"github.com/kissvdb/kissvdb/node/reserve"
	"github.com/kissvdb/kissvdb/replication"
	"github.com/kissvdb/kissvdb/replication/write"
)

// Open starts a node: it locks the data directory, recovers the store and opens the
// log. It returns before a leader is known; see Health.Ready. If the data is damaged, a
// member of a cluster starts without it and copies the data of the others.
func Open(cfg Config) (*Node, error) { return OpenWithHooks(cfg, Hooks{}) }

// OpenWithHooks is like Open, but lets a test replace parts of the node's environment.
func OpenWithHooks(cfg Config, hooks Hooks) (*Node, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	hooks.setDefaults()
	n, err := newBuilder(cfg, hooks).open()
	if errors.Is(err, integrity.ErrDamaged) {
		// Opening has found damaged data and scheduled a rebuild. Open the node again to start that rebuild.
		return newBuilder(cfg, hooks).open()
	}
	return n, err
}

// A builder assembles a Node. It holds the components that must exist before the Node does, because the store
// and the log already call these components while being opened.
type builder struct {
	cfg   Config
	hooks Hooks
	log   *slog.Logger

	disk      *host.Disk
	memory    *host.Memory
	rebuilder *integrity.Rebuilder
	apiKey    *apiKeyGuard
	clock     *clock
	compactor *compactor
	damaged   task.ErrorSlot

	dir   *host.DataDir // nil for an in-memory node
	store *fsm.FSM
	node  atomic.Pointer[Node] // nil until the log is open
}

func newBuilder(cfg Config, hooks Hooks) *builder {
	log := cfg.Logger.With("component", "node", "node", cfg.ID)
	return &builder{
		cfg: cfg, hooks: hooks, log: log,

		disk:      host.NewDisk(cfg.Dir, hooks.FreeSpace),
		memory:    host.NewMemory(hooks.Memory, cfg.MemoryLimit),
		rebuilder: integrity.NewRebuilder(cfg.Dir, log),
		apiKey:    &apiKeyGuard{dir: cfg.Dir, log: log, keyed: map[string]bool{}},
		clock:     &clock{dir: cfg.Dir, log: log, wall: hooks.Wall, boot: hooks.Boot, steady: hooks.Steady},
		compactor: &compactor{log: log, vacuumed: task.NewSignal(), graphSaved: task.NewSignal()},
		damaged:   task.NewErrorSlot(),
	}
}

func (b *builder) open() (*Node, error) {
	replica, err := b.openData()
	if err != nil {
		if b.dir != nil && (integrity.IsDamage(err) || errors.Is(err, record.ErrCorrupt)) {
			err = b.rebuilder.Schedule(b.cfg.contacts(), b.cfg.NonVoter, err)
		}
		return nil, errors.Join(b.disk.ExplainFull(err), closeStore(b.store, b.dir))
	}
	n := b.assemble(replica)
	b.clock.replica.Store(replica)
	b.node.Store(n)
	if b.apiKey.missing.Load() {
		// This node has no API key, but its cluster required one before the restart. The node refuses requests
		// until a poll of the members shows that the key is no longer required. Poll now instead of in the
		// background, so that a single node that was restarted without its key serves its first requests.
		b.apiKey.poll(context.Background(), n.Members)
	}
	b.start(n)
	return n, nil
}

// start runs the background work of n.
func (b *builder) start(n *Node) {
	n.loops.Go(func() { n.failure.watch(n.loops, n.replica.Fatal(), b.disk, n.Integrity.ScheduleRebuild) })
	if n.replica.Halter.Err() != nil {
		return
	}
	if cause := n.replica.Stranded(); cause != nil {
		b.log.Error("low disk: cannot restore the snapshot", "error", cause)
		n.loops.Go(func() {
			if n.Reserves.AwaitRescue(n.loops) {
				n.failure.stop.Report(cause)
			}
		})
		return
	}
	working, stop := context.WithCancel(n.replica.Halter.Context())
	context.AfterFunc(n.loops, stop)
	for _, loop := range b.loops(n) {
		n.loops.Go(func() { loop(working) })
	}
}

// openData opens the data directory, the store and the log, in this order.
func (b *builder) openData() (_ *replication.Replica, err error) {
	var configured *replication.JoinSetting
	if b.cfg.Dir != "" {
		if configured, err = b.openDir(); err != nil {
			return nil, err
		}
	}
	if b.store, err = fsm.Open(b.storeConfig()); err != nil {
		return nil, fmt.Errorf("open store: %w", err)
	}
	replica, err := replication.Open(b.logConfig(configured))
	if err != nil {
		return nil, fmt.Errorf("open log: %w", err)
	}
	return replica, nil
}

// openDir locks the data directory and resumes a scheduled rebuild. A rebuild overrides the settings for
// joining the cluster. In that case openDir returns the operator's original settings, and otherwise nil.
func (b *builder) openDir() (configured *replication.JoinSetting, err error) {
	if b.dir, err = host.OpenDataDir(b.cfg.Dir); err != nil {
		return nil, err
	}
	b.disk.Measure()
	if err := b.disk.ReleaseSpare(); err != nil {
		return nil, err
	}
	plan, err := b.rebuilder.Resume(b.cfg.SQL.Path)
	if err != nil {
		return nil, err
	}
	if plan != nil {
		// A rebuilding node must not found a cluster. Otherwise two rebuilding nodes out of three would
		// found a new cluster without the third node's data.
		configured = &replication.JoinSetting{Join: b.cfg.Join, NonVoter: b.cfg.NonVoter}
		b.cfg.Peers, b.cfg.Join, b.cfg.NonVoter = nil, plan.Contacts, plan.NonVoter
	}
	b.apiKey.load(b.cfg.Keyed)
	return configured, b.disk.FindSQLVolume(fsm.SQLPath(b.cfg.Dir, b.cfg.SQL))
}

func (b *builder) storeConfig() fsm.Config {
	c := fsm.Config{
		Dir:              b.cfg.Dir,
		Space:            b.disk.Account,
		IncrementalBytes: b.hooks.ManyKeys,
		Clocks:           b.clock.sources(),
		Events:           b.cfg.Events,
		Vectors:          b.cfg.Vectors,
		SQL:              b.cfg.SQL,
		Failpoint:        b.cfg.ApplyFailpoint,
		Logger:           b.cfg.Logger.With("component", "fsm", "node", b.cfg.ID),
	}
	c.SQL.Volume, c.SQL.CopyDir = b.disk.SQLVolume(), b.disk.SQLCopyDir()
	c.Events.Damaged = b.damaged.Report
	c.Vectors.OnVacuum, c.Vectors.OnGraphSaved = b.compactor.vacuumed.Notify, b.compactor.graphSaved.Notify
	c.Vectors.Resident = cmp.Or(c.Vectors.Resident, b.memory.ForVectorsAtStart())
	if c.Dir != "" && c.Events.Expendable {
		perSegment := int64(b.disk.DefaultShare()) / int64(max(c.Events.Retention, 1))
		c.Events.SegmentBytes = min(c.Events.SegmentBytes, perSegment)
	}
	return c
}

func (b *builder) logConfig(configured *replication.JoinSetting) replication.Config {
	c, h, dir := b.cfg, b.hooks, ""
	if c.Dir != "" {
		dir = filepath.Join(c.Dir, "raft")
		c.LogBytes = cmp.Or(c.LogBytes, min(b.disk.DefaultShare(), maxLogBytes))
	}
	return replication.Config{
		ID:             c.ID,
		Dir:            dir,
		Machine:        h.Machine(b.store),
		MachineVersion: fsm.Version,
		FoundingEntry:  foundingEntry,
		LogEnds:        b.store.LogEnds,
		BackgroundTime: b.store.SQLBackgroundTime,
		BeforeSnapshot: func(ctx context.Context) { reserve.AwaitWAL(ctx, b.store, b.disk.Account) },
		Interruption:   replication.Interruption{Begin: b.store.Interrupt, Err: fsm.ErrDropped},
		Divergence:     replication.Divergence{Found: fsm.Disagrees, Accept: b.store.AcceptDisagreement, Rebuild: b.rebuild},
		MemoryLimit:    b.memory.Limit,
		Pace:           b.pace,
		Rank:           cluster.Rank,
		Settle:         b.settle,
		Awaits:         b.store.SQLWaiters().Claims,
		StaleAfter:     h.StaleAfter,
		Network: replication.Network{
			Address: c.PeerAddress, Bind: c.PeerBind, MaxConns: c.MaxPeerConns, Credentials: c.Credentials,
			Dial: h.Dial, Listen: h.Listen,
		},
		Cluster: replication.Cluster{
			Peers: c.Peers, Join: c.Join, NonVoter: c.NonVoter, Permanent: c.Permanent, Configured: configured,
			Format:      h.Format,
			Info:        b.info,
			AdmitMember: func(info []byte) error { return checkJoiningFormat(b.store, info) },
			Clock:       func() replication.Reading { return replication.Reading(b.store.Reading()) },
			Steady:      h.Steady,
		},
		Disk: replication.Disk{
			Admit:          b.admit,
			AwaitRoom:      b.awaitRoom,
			Urgency:        reserve.UrgencyOf,
			Space:          b.disk.Account,
			Waste:          b.store.Waste,
			PrepareInstall: b.prepareInstall,
			SecondDisk:     b.store.SQLUsage().HasVolume(),
			Full:           b.disk.Full,
			FreeSpace:      b.disk.FreeSpace,
		},
		Retention: replication.Retention{
			LogBytes: c.LogBytes, KeepLog: c.Backup.To.Name != "", TrailingLogs: h.TrailingLogs,
			SnapshotInterval: c.SnapshotInterval, SnapshotEntries: h.SnapshotEntries,
		},
		Timeouts:  replication.Timeouts{Request: c.RequestTimeout, Heartbeat: h.Heartbeat},
		Logger:    c.Logger.With("component", "replication", "node", c.ID),
		Tracer:    c.Tracer,
		Failpoint: h.Failpoint,
	}
}

// rebuild is called when an operator asks this node to replace its data with a copy from the other members.
func (b *builder) rebuild(ctx context.Context) error {
	n := b.node.Load()
	if n == nil {
		return fault.New(fault.NoLeader, "this node is starting")
	}
	return n.Integrity.RebuildOnRequest(ctx)
}

// admit is called on the leader before each entry is appended to the log. If admit returns an error, the entry
// is not written.
func (b *builder) admit(urgency write.Urgency) error {
	n := b.node.Load()
	if n == nil {
		return nil
	}
	if err := contested(n.fsm, n.replica); err != nil {
		return err
	}
	return n.Reserves.Admit(urgency)
}

// awaitRoom is called on the leader before admit.
func (b *builder) awaitRoom(urgency func() write.Urgency) {
	if n := b.node.Load(); n != nil {
		n.Reserves.AwaitRoom(n.loops, urgency)
	}
}

// prepareInstall is called before a snapshot is received that may not fit on the disk.
func (b *builder) prepareInstall(ctx context.Context, leader replication.Member, bytes int64) error {
	n := b.node.Load()
	if n == nil {
		return errStarting
	}
	return n.Reserves.PrepareInstall(ctx, leader, bytes)
}

// pace is called on the leader before each entry is appended to the log.
func (b *builder) pace(ctx context.Context, bytes int) {
	if n := b.node.Load(); n != nil {
		n.Reserves.Pace(ctx, bytes)
	}
}

// settle is called on the leader before it chooses a read index.
func (b *builder) settle(ctx context.Context) {
	if n := b.node.Load(); n != nil {
		n.expirer.settle(ctx)
	}
}

// info returns the encoded cluster.Info that this node reports about itself. Package replication calls it
// whenever a member polls this node, and when this node asks to join, which may be before the log is open.
func (b *builder) info() []byte {
	sql := b.store.SQLTransactions().Stats()
	b.disk.Refresh()
	n := b.node.Load()
	if n != nil {
		n.Reserves.Recount()
	}
	i := cluster.Info{
		URL: b.cfg.URL, URLs: b.cfg.URLs, Version: b.cfg.Version, Keyed: b.cfg.Keyed, Priority: b.cfg.Priority,
		Format: b.hooks.Format, Offset: b.store.Offset(), Checksums: b.store.Checksums(),
		SQLBusy: sql.Busy, SQLNoRoom: sql.NoRoom, SQLAwaitsRoom: sql.AwaitsRoom, Indexing: isIndexing(b.store),
		DiskState: b.disk.State(), DiskNear: b.disk.Near(), DiskFull: b.disk.Free() < space.ForDeletes,
		MemoryLow: b.memory.Shortage(), StaleMS: NeverUpToDate.Milliseconds(),
	}
	i.DiskLow = i.DiskState == space.Low
	volume := b.store.SQLUsage().Volume()
	i.SQLBytes, i.SQLDiskLow = b.store.SQLUsage().LargestBytes(), volume.Low()
	i.DiskNear = i.DiskNear || volume.Near()
	i.DiskFree, _, i.DiskReserve = b.disk.Usage()
	i.Memory, i.MemoryLimit = b.memory.Usage()
	i.TableRoom, i.DataRoom = b.memory.ForTables(), b.memory.ForData()
	if n != nil {
		i.Damaged, i.Warnings, i.Backup = n.Integrity.HasDamage(), n.Health.warnings(), n.Backups.Progress()
		i.Memory, i.MemoryParts = n.Reserves.Resources().MemoryLive, n.Reserves.MemoryParts()
		i.DiskUse, i.DiskFootprint = n.Reserves.DiskUse()
		i.DiskTight = n.Reserves.DiskIsTight()
		i.StaleMS = n.Staleness().Milliseconds()
	}
	return i.Encode()
}

// assemble creates the node and the parts that need the open log.
func (b *builder) assemble(replica *replication.Replica) *Node {
	cfg, store, log := b.cfg, b.store, b.log
	n := &Node{
		cfg: cfg, log: log, dir: b.dir,
		fsm: store, replica: replica,
		failure: newFailure(), loops: task.NewGroup(),
	}
	n.State, n.Docs, n.Vectors = &State{n, b.memory}, &Docs{n}, &Vectors{n}
	n.SQL = &SQL{n: n, live: newLiveHub(b.hooks.AuditInterval)}
	members := cluster.NewMembers(cfg.ID, replica, log)
	if b.dir != nil {
		members.LoadContacts(cfg.Dir)
	}
	n.Members = members
	n.formats = &formats{store: store, members: members, replica: replica}
	n.expirer = &expirer{store: store, replica: replica, log: log, replicate: n.replicate}
	n.gates = newGates(replica.BatchBytes)
	n.sqlQueue = &sqlQueue{
		store: store, replica: replica, members: members, log: log, replicate: n.replicate, gate: n.gates.sql,
		contended: task.NewSignal(), claimTimeout: b.hooks.ClaimTimeout, maxSilence: b.hooks.MaxSilence,
	}
	n.stamper = &stamper{store: store, replica: replica, formats: n.formats, log: log}
	n.indexer = &indexer{
		store: store, members: members, memory: b.memory, log: log, replicate: n.replicate,
		builds: make(chan *indexRequest, maxQueuedBuilds), requests: map[uint64]*indexRequest{},
	}
	n.bounds = &bounder{
		store: store, members: members, memory: b.memory, log: log, replicate: n.replicate, observed: task.NewSignal(),
	}
	n.Reserves = reserve.New(reserve.Config{
		Store: store, Replica: replica, Members: members, Disk: b.disk, Memory: b.memory, Logger: log,
		Rebuilder: b.rebuilder, OnMeasured: n.bounds.observe, WaitingBytes: n.waitingBytes, InMemory: cfg.Dir == "",
		StartOver: func(ctx context.Context) error { return n.Integrity.RebuildForSpace(ctx) },
		BackingUp: func() bool { return n.Backups.NeedsLeadership() },
	})
	n.Integrity = integrity.NewMonitor(integrity.Config{
		Store: store, Replica: replica, Members: members, Rebuilder: b.rebuilder, Logger: log,
		Version: cfg.Version, NonVoter: cfg.NonVoter, Interval: cfg.ChecksumInterval,
		Checksum: n.Checksum, OnChecksumError: func(err error) { n.SQL.stopIfDamaged(err) },
		Damaged: b.damaged, Stop: n.failure.stop,
	})
	n.Backups = backup.New(cfg.Backup, &backup.Source{
		NodeID: cfg.ID, Version: cfg.Version, Store: store, Log: replica.Backups,
		Status:         replica.Status,
		KeepLog:        replica.Snapshots.KeepLog,
		Await:          n.awaitBackup,
		CaughtUp:       n.caughtUp,
		Contested:      func() bool { return contested(store, replica) != nil },
		LeaderProgress: members.LeaderBackup,
	}, log)
	n.Health = &Health{
		store: store, replica: replica, formats: n.formats, log: log, reserves: n.Reserves, memory: b.memory,
		failure: n.failure, rebuilder: b.rebuilder, apiKey: b.apiKey, backups: n.Backups, extra: cfg.Checks,
		started: time.Now(),
	}
	return n
}

// loops returns the background loops of n. They are also stopped if n halts, which it does when it finds that
// its data has diverged from the cluster's data.
func (b *builder) loops(n *Node) []func(context.Context) {
	loops := []func(context.Context){
		n.expirer.run,
		n.sqlQueue.run,
		n.stamper.run,
		n.indexer.run,
		n.indexer.trim,
		n.Reserves.Run,
		n.bounds.run,
		n.Health.logWarnings,
		n.formats.discover,
	}
	if b.dir == nil {
		return loops
	}
	if !b.cfg.Keyed {
		loops = append(loops, func(ctx context.Context) { b.apiKey.run(ctx, n.Members) })
	}
	runClock := func(ctx context.Context) { b.clock.run(ctx, n.fsm.Reading) }
	followPriorities := func(ctx context.Context) { n.Members.FollowPriorities(ctx, b.cfg.Priority) }
	collectContacts := func(ctx context.Context) { n.Members.CollectContacts(ctx, b.cfg.Dir) }
	loops = append(loops, n.Reserves.DiskLoops()...)
	loops = append(loops, n.Backups.Run, runClock, followPriorities, collectContacts)
	return slices.Concat(loops, n.Integrity.Loops(), b.compactor.loops(n.fsm, n.replica.Snapshots))
}
