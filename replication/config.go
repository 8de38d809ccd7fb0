package replication

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/replication/consensus"
	"github.com/kissvdb/kissvdb/replication/failpoint"
	"github.com/kissvdb/kissvdb/replication/machine"
	"github.com/kissvdb/kissvdb/replication/membership"
	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/snapshot"
	"github.com/kissvdb/kissvdb/replication/storage"
	"github.com/kissvdb/kissvdb/replication/write"
)

// These aliases are part of this package's API. The subpackages that define the types document them in detail.
type (
	// StateMachine is the application state to which log entries are applied.
	StateMachine = machine.StateMachine
	// Interruption lets a replica end an Apply that waits.
	Interruption = machine.Interruption
	// Member is a node's id and its peer address.
	Member = peer.Member
	// Credentials are a node's certificate, and the authorities that it trusts.
	Credentials = peer.Credentials
	// Cluster says which cluster a node belongs to.
	Cluster = membership.Settings
	// JoinSetting is how a node is configured to join.
	JoinSetting = membership.JoinSetting
	// MemberStatus is the status of a member, as seen from this node.
	MemberStatus = membership.Status
	// Reading is a sample of a member's clocks.
	Reading = membership.Reading
	// Retention configures how much of the log is kept, and when snapshots are taken.
	Retention = snapshot.Retention
	// Timeouts holds the timeouts and intervals that a replica uses.
	Timeouts = consensus.Timeouts
	// SyncTimes says how long writes to the log take.
	SyncTimes = storage.SyncTimes
)

// Config configures a Replica. Durations and sizes have defaults. Callbacks are required unless their
// comments say what nil means.
type Config struct {
	ID string // this node's name
	// Dir is the data directory. If it is empty, the data is kept in memory, which only a single node may
	// do.
	Dir string

	Machine StateMachine
	// MachineVersion identifies everything, apart from the log, that the results of Machine depend on.
	// Peers with a different version are refused, because their data could diverge. If it is empty, all
	// peers are accepted.
	MachineVersion string
	// FoundingEntry returns an entry for Machine that is committed together with the id of a new cluster, and so
	// precedes all reads and writes. format is the lowest Cluster.Format of the founders, or 0 if it is unknown.
	// If the first leader fails, its successor may append a second such entry. The function and its result may be nil.
	FoundingEntry func(format uint64) []byte
	// LogEnds is called by Open with the index of the last entry in the stored log, before Machine is used.
	LogEnds func(index uint64)
	// BackgroundTime is machine.Config.BackgroundTime, and may be nil.
	BackgroundTime func() time.Duration
	// BeforeSnapshot is snapshot.Config.Prepare, and may be nil.
	BeforeSnapshot func(context.Context)
	// Interruption ends the Apply of an entry that a snapshot from the leader replaces. It may be zero.
	Interruption Interruption
	// Divergence handles a Machine whose state differs from the leader's.
	Divergence Divergence
	// MemoryLimit returns how many bytes of memory this process may use. If it is nil or returns zero, the
	// limit is unknown.
	MemoryLimit func() uint64
	// Pace is called on the leader with the size of each entry before it is written, and may be nil. It may block
	// to slow writes down, but not after the context has ended.
	Pace func(ctx context.Context, bytes int)
	// Rank interprets the Cluster.Info of a voter for a leader that chooses a successor. It returns the voter's
	// priority, and whether the voter should avoid the leadership. If Rank is nil, all voters rank equally.
	Rank func(info []byte) (priority int, unfit bool)
	// Settle is called on the leader before it chooses a read index, and may be nil. It lets the application commit
	// entries that are overdue, so that the read includes them. It must return well within Timeouts.Probe.
	Settle func(context.Context)
	// Awaits reports whether this node waits for a result that a later entry will produce, or still uses that result; see
	// Replica.Unawaited. The application chooses the ids of such results. Awaits must not block, and may be nil.
	Awaits func(id uint64) bool
	// StaleAfter is how far a node may be behind before it is stale. The default is 10 s.
	StaleAfter time.Duration

	Network   Network
	Cluster   Cluster
	Disk      Disk
	Retention Retention
	Timeouts  Timeouts

	Logger *slog.Logger
	// Tracer traces writes. Nil disables tracing.
	Tracer trace.Tracer
	// Failpoint lets tests observe, delay or fail internal steps. It may be nil.
	Failpoint failpoint.Hook
}

// Network configures the peer port.
type Network struct {
	Address  string // the address that is advertised to other nodes
	Bind     string // the address to listen on; defaults to Address
	MaxConns int    // the maximum number of inbound connections; defaults to 1024
	// Credentials returns the certificates for mutual TLS. It is called for each connection, from any
	// goroutine. If it is nil, TLS is disabled and all peers are trusted.
	Credentials func() Credentials

	// Dial and Listen replace the network in tests. If they are nil, TCP is used.
	Dial   func(ctx context.Context, network, addr string) (net.Conn, error)
	Listen func(network, addr string) (net.Listener, error)
}

// Disk is the policy for a disk that fills up.
type Disk struct {
	// Admit is called on the leader before records are written, with the lowest urgency among those
	// records. If it returns an error, the records are refused.
	Admit func(write.Urgency) error
	// AwaitRoom is called before Admit, and may block while space is being freed. Its argument computes the lowest
	// urgency among the records. AwaitRoom may be nil.
	AwaitRoom func(urgency func() write.Urgency)
	// Urgency classifies a record for Admit. The higher its urgency, the less free space a record needs to be
	// accepted.
	Urgency func(record []byte) write.Urgency
	// Space is the account of the disk. If it is nil, the space is unlimited.
	Space *space.Account
	// Waste returns how much disk space further whole snapshots would free. Nil means none.
	Waste func() int64
	// PrepareInstall is called before a snapshot of the given size is received, unless the disk has ample space. It
	// makes room, or returns an error to refuse the snapshot. It is required if Space is set.
	PrepareInstall consensus.PrepareInstall
	// SecondDisk is true if a restore also writes to another disk, so that PrepareInstall is always called.
	SecondDisk bool
	// Full reports whether a follower must refuse entries, so that the log never fills the disk.
	Full func() bool
	// FreeSpace returns how many bytes can still be written to a directory.
	FreeSpace func(dir string) (uint64, error)
}

// Alone reports whether the node neither founds a cluster with others nor joins one.
func (c Config) Alone() bool { return len(c.Cluster.Peers) < 2 && len(c.Cluster.Join) == 0 }

func (c Config) withDefaults() Config {
	c.Timeouts.Request = cmp.Or(c.Timeouts.Request, 30*time.Second)
	c.Timeouts.Enqueue = cmp.Or(c.Timeouts.Enqueue, 5*time.Second)
	c.Timeouts.Probe = cmp.Or(c.Timeouts.Probe, time.Second)
	c.Timeouts.Heartbeat = cmp.Or(c.Timeouts.Heartbeat, 2*time.Second)
	c.Timeouts.CommitInterval = cmp.Or(c.Timeouts.CommitInterval, 10*time.Millisecond)
	c.Timeouts.CommitRepeat = cmp.Or(c.Timeouts.CommitRepeat, 150*time.Millisecond)
	c.StaleAfter = cmp.Or(c.StaleAfter, 10*time.Second)
	c.Retention.SnapshotEntries = cmp.Or(c.Retention.SnapshotEntries, 8192)
	c.Retention.LogBytes = cmp.Or(c.Retention.LogBytes, 1<<30)
	c.Retention.TrailingLogs = cmp.Or(c.Retention.TrailingLogs, math.MaxUint64)
	if c.Dir == "" {
		c.Retention.TrailingLogs = 64 // An in-memory node has no followers that could need old entries.
	}
	if c.FoundingEntry == nil {
		c.FoundingEntry = func(uint64) []byte { return nil }
	}
	if c.Settle == nil {
		c.Settle = func(context.Context) {}
	}
	if c.MemoryLimit == nil {
		c.MemoryLimit = func() uint64 { return 0 }
	}
	if c.Pace == nil {
		c.Pace = func(context.Context, int) {}
	}
	if c.Disk.Waste == nil {
		c.Disk.Waste = func() int64 { return 0 }
	}
	if c.Rank == nil {
		c.Rank = func([]byte) (int, bool) { return 0, false }
	}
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
