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

	"github.com/kissvdb/kissvdb/replication/consensus"
	"github.com/kissvdb/kissvdb/replication/failpoint"
	"github.com/kissvdb/kissvdb/replication/machine"
	"github.com/kissvdb/kissvdb/replication/membership"
	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/snapshot"
	"github.com/kissvdb/kissvdb/replication/storage"
	"github.com/kissvdb/kissvdb/replication/write"
)

// These types are part of this package's interface, and documented in the packages below it.
type (
	// StateMachine is changed by the entries of the log.
	StateMachine = machine.StateMachine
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
	// Reading is a member's view of the time.
	Reading = membership.Reading
	// Retention limits the log.
	Retention = snapshot.Retention
	// Timeouts are the timers of a replica.
	Timeouts = consensus.Timeouts
	// SyncTimes says how long writes to the log take.
	SyncTimes = storage.SyncTimes
)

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
	// Divergence handles a Machine whose state differs from the leader's.
	Divergence Divergence
	// MemoryLimit returns the bytes that this process may use; nil or 0 = unknown.
	MemoryLimit func() uint64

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
	// It gets the lowest urgency among them.
	Admit func(write.Urgency) error
	// Urgency classifies a record for Admit.
	Urgency func(record []byte) write.Urgency
	// NearlyFull reports whether to keep one snapshot instead of two, and a shorter log.
	NearlyFull func() bool
	// Full reports whether a follower must refuse entries, so that the log never fills the disk.
	Full func() bool
	// ApplyWait returns how long the state machine has been waiting for space. Like a stalled log, that makes a
	// leader hand over. nil = it never waits.
	ApplyWait func() time.Duration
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
	c.Retention.SnapshotEntries = cmp.Or(c.Retention.SnapshotEntries, 8192)
	c.Retention.LogBytes = cmp.Or(c.Retention.LogBytes, 1<<30)
	c.Retention.TrailingLogs = cmp.Or(c.Retention.TrailingLogs, math.MaxUint64)
	if c.Dir == "" {
		c.Retention.TrailingLogs = 64 // no other node needs them
	}
	if c.MemoryLimit == nil {
		c.MemoryLimit = func() uint64 { return 0 }
	}
	if c.Disk.ApplyWait == nil {
		c.Disk.ApplyWait = func() time.Duration { return 0 }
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
