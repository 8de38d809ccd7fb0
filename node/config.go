package node

import (
	"errors"
	"log/slog"
	"slices"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/node/backup"
	"github.com/kissvdb/kissvdb/node/host"
	"github.com/kissvdb/kissvdb/replication"
)

// Peer is a member's id and its peer address, host:port.
type Peer = replication.Member

// Credentials are the certificate that a node shows its peers and the authority it
// trusts.
type Credentials = replication.Credentials

// ContinuousBackup holds the settings of the cluster's continuous backup.
type ContinuousBackup = backup.Config

// Check is the result of one health check.
type Check = host.Check

// Config holds the settings of a node. ID is required. If Peers or Join is set, Dir and PeerAddress are
// required too.
type Config struct {
	// ID identifies this member in the cluster.
	ID string
	// Dir is the data directory. If it is empty, the data is kept in memory, which works only for a single
	// node.
	Dir string
	// URL is the address for clients. It is reported to the other members.
	URL string
	// URLs lists all addresses for clients if there are several. The first address replaces URL.
	URLs []string
	// Version is the version of the program. It is reported to the other members.
	Version string
	// Keyed is true if the API requires a key. It is reported to the other members.
	Keyed bool

	// PeerAddress is the address at which the other members reach the peer port.
	PeerAddress string
	// PeerBind is the address on which the peer port listens. It defaults to PeerAddress.
	PeerBind string
	// Peers lists the founding members, including this node. It is empty for a single node.
	Peers []Peer
	// Join lists peer addresses of a running cluster to join.
	Join []string
	// NonVoter makes a node that uses Join remain a read replica.
	NonVoter bool
	// Priority ranks this node as a leader. A leader hands over to a voter with a higher priority.
	Priority int
	// Permanent lists the ids of the nodes that remain members while they are down. Any other node leaves the
	// cluster when it stops. If the list is empty, all nodes are permanent.
	Permanent []string

	// Credentials returns the credentials for the peer port. It is called for each connection. If it is
	// nil, TLS is disabled, and connections are neither encrypted nor authenticated.
	Credentials func() Credentials

	// Checks returns additional health checks, which are reported along with the node's own checks. It is
	// called often, from any goroutine. It may be nil.
	Checks func() []Check

	// ApplyFailpoint is passed on as fsm.Config.Failpoint. It is used by end-to-end tests.
	ApplyFailpoint func(entry []byte) error

	// MemoryLimit returns how many bytes of memory the process may use, inside and outside of Go's heap. If it is
	// nil, the memory limit of the Go runtime applies.
	MemoryLimit func() uint64

	// MaxPeerConns limits the incoming connections on the peer port. Zero means 1024.
	MaxPeerConns int

	// RequestTimeout is the time limit for forwarding a write to the leader. Zero means 30 seconds.
	RequestTimeout time.Duration
	// SnapshotInterval is how often the node checks whether the log has grown by enough entries for a
	// snapshot; see Hooks.SnapshotEntries. Zero disables this check.
	SnapshotInterval time.Duration
	// LogBytes is the size limit of the Raft log. Zero selects a limit based on the size of the disk.
	LogBytes uint64
	// ChecksumInterval is how often members compare their data and check their files. Zero means 10
	// minutes.
	ChecksumInterval time.Duration
	// Events configures the event log. Open sets its Dir and Logger.
	Events event.Config
	// Vectors configures the vector store. Open sets its Dir, Logger and OnVacuum.
	Vectors vector.Config
	// SQL configures the SQL database. Open sets its Logger, and its Path if that is empty. The node
	// accepts SQL requests only if SQL.Open is true.
	SQL    sqlite.Config
	Backup ContinuousBackup
	Logger *slog.Logger
	// Tracer traces writes. Nil disables tracing.
	Tracer trace.Tracer
}

// contacts returns the peer addresses of the other nodes in Join and Peers.
func (c *Config) contacts() []string {
	addresses := slices.Clone(c.Join)
	for _, p := range c.Peers {
		if p.ID != c.ID {
			addresses = append(addresses, p.Address)
		}
	}
	return addresses
}

// validate checks the settings and fills in the defaults.
func (c *Config) validate() error {
	if c.ID == "" {
		return errors.New("a node needs an id")
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if len(c.URLs) == 0 && c.URL != "" {
		c.URLs = []string{c.URL}
	} else if len(c.URLs) > 0 {
		c.URL = c.URLs[0]
	}
	if c.Backup.To.Name != "" && c.Dir == "" {
		return errors.New("a continuous backup needs a data directory")
	}
	if c.ChecksumInterval == 0 {
		c.ChecksumInterval = 10 * time.Minute
	}
	return nil
}
