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

// ContinuousBackup holds the settings of the backup that the cluster keeps of itself.
type ContinuousBackup = backup.Config

// Check is the result of one health check.
type Check = host.Check

// Config holds the settings of a node. ID is required; with Peers or Join, so are Dir
// and PeerAddress.
type Config struct {
	ID      string   // this member's id
	Dir     string   // data directory; empty = in memory, for a single node
	URL     string   // address for clients, reported to the other members
	URLs    []string // all addresses for clients, if there are several; URL is the first
	Version string   // version of the program, reported to the other members
	Keyed   bool     // the API requires a key; reported to the other members

	PeerAddress string   // address at which the other members reach the peer port
	PeerBind    string   // address on which the peer port listens; empty = PeerAddress
	Peers       []Peer   // founding members, including this one; empty = a single node
	Join        []string // peer addresses of a running cluster to join
	NonVoter    bool     // with Join: remain a read replica
	Priority    int      // the leadership moves to a voter with a higher priority
	Permanent   []string // ids of the members that remain while they are down; empty = all

	// Credentials returns the credentials for the peer port. It is called for each
	// connection. nil = no TLS: connections are neither encrypted nor authenticated.
	Credentials func() Credentials

	// Checks returns further checks of this machine, which are reported with those of
	// the node. It is called often, from any goroutine. It may be nil.
	Checks func() []Check

	// ApplyFailpoint is fsm.Config.Failpoint, for the tests of the whole program.
	ApplyFailpoint func(entry []byte) error

	MaxPeerConns int // limit of incoming connections on the peer port; 0 = 1024

	RequestTimeout   time.Duration // time limit of a write on its way to the leader; 0 = 30 s
	SnapshotInterval time.Duration // how often a snapshot is due by SnapshotEntries; 0 = never
	LogBytes         uint64        // size limit of the Raft log; 0 = depends on the size of the disk
	ChecksumInterval time.Duration // how often members compare their data and check their files; 0 = 10 min
	Events           event.Config  // Dir and Logger are set by Open
	Vectors          vector.Config // Dir, Logger and OnVacuum are set by Open
	SQL              sqlite.Config // Logger is set by Open, and Path if empty; Open = this node accepts SQL
	Backup           ContinuousBackup
	Logger           *slog.Logger
	Tracer           trace.Tracer // of writes; nil = they are not traced
}

// contacts returns the peer addresses of the other nodes that the settings name.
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
