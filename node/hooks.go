package node

import (
	"cmp"
	"context"
	"net"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/node/host"
	"github.com/kissvdb/kissvdb/replication"
	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// Hooks lets a test replace a node's environment and shrink its internal limits. A zero
// field means the default, or the real machine.
type Hooks struct {
	Format          uint64        // the newest record format that the node claims to understand
	Heartbeat       time.Duration // heartbeat and election timeouts
	StaleAfter      time.Duration // how far a node may be behind before it is stale
	ClaimTimeout    time.Duration // how long a member has to claim its queued SQL requests
	MaxSilence      time.Duration // how long the queued SQL requests of a silent member keep their places
	AuditInterval   time.Duration // the time within which a live query that rests on its keys runs again
	SnapshotEntries uint64        // log entries after which a snapshot is due
	TrailingLogs    uint64        // log entries kept before a snapshot
	// ManyKeys is the total size of the keys, in bytes, above which snapshots become incremental.
	ManyKeys int64

	Wall   func() time.Time     // the wall clock
	Boot   string               // identifies the current boot of the machine; set it with Steady
	Steady func() time.Duration // time since boot, including sleep

	Failpoint failpoint.Hook                             // callback at each instrumented step of replication
	FreeSpace func(dir string) (bytes uint64, err error) // free space for the data directory
	// Memory returns the bytes in use and their limit. A limit of zero means no limit.
	Memory func() (live, limit uint64)

	Machine func(*fsm.FSM) replication.StateMachine // wraps the store to which the log is applied

	Dial   func(ctx context.Context, network, address string) (net.Conn, error) // connects to a peer
	Listen func(network, address string) (net.Listener, error)                  // opens the peer port
}

func (h *Hooks) setDefaults() {
	h.Format = cmp.Or(h.Format, record.Format)
	h.ClaimTimeout = cmp.Or(h.ClaimTimeout, claimTimeout)
	h.MaxSilence = cmp.Or(h.MaxSilence, maxSilence)
	if h.Wall == nil {
		h.Wall = time.Now
	}
	if h.Steady == nil {
		h.Boot, h.Steady = host.BootID(), host.Uptime
	}
	if h.Memory == nil {
		h.Memory = host.HeapMemory
	}
	if h.Machine == nil {
		h.Machine = func(store *fsm.FSM) replication.StateMachine { return store }
	}
}
