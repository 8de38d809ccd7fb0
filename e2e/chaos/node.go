package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/kissvdb/kissvdb/api"
	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/authority"
	"github.com/kissvdb/kissvdb/e2e/check"
	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/node/integrity"
	"github.com/kissvdb/kissvdb/replication"
)

// nodeConfig holds the settings of a node.
type nodeConfig struct {
	ID, Dir, Listen string
	// Host is the name of the node's machine. It defaults to ID.
	Host string
	// Address is the address of the node's peer port.
	Address string
	// Peers lists all nodes of the cluster, starting with the founders.
	Peers []node.Peer
	// Join lists peer addresses of a running cluster. If it is set, the node joins that cluster instead of
	// founding one.
	Join []string
	// NonVoter makes the node join as a read replica.
	NonVoter bool
	// Skew is added to the node's wall clock.
	Skew time.Duration
	// Certs is the directory with the node's certificate. If it is empty, TLS is off.
	Certs string
	// Foreign excludes the node from the invariant checks. It is set for nodes of other clusters, and for a
	// second process with a member's id.
	Foreign bool
	// RealDisk makes the node ask the file system for the free space, instead of deriving it from
	// environment.Capacity.
	RealDisk bool
	// Backup is the directory of the continuous backup.
	Backup string
	Tuning tuning
}

func (c nodeConfig) host() string { return cmp.Or(c.Host, c.ID) }

// founders is the number of permanent members of an elastic cluster.
const founders = 3

// membership returns the settings that say which cluster the node belongs to.
func (c nodeConfig) membership() (peers []node.Peer, join, permanent []string) {
	switch {
	case len(c.Join) > 0:
		return nil, c.Join, nil
	case !c.Tuning.Elastic || len(c.Peers) == 0:
		return c.Peers, nil, nil
	}
	for _, p := range c.Peers[:founders] {
		join = append(join, p.Address)
		permanent = append(permanent, p.ID)
	}
	if slices.Contains(permanent, c.ID) {
		return c.Peers[:founders], nil, permanent
	}
	return nil, join, permanent
}

// tuning holds the settings that all nodes of a run share.
type tuning struct {
	Heartbeat        time.Duration // Zero means the default.
	SnapshotInterval time.Duration
	ChecksumInterval time.Duration
	BackupInterval   time.Duration // Zero disables the continuous backup.
	SnapshotEntries  uint64
	TrailingLogs     uint64 // Zero keeps as many entries as LogBytes allows.
	LogBytes         uint64
	SegmentBytes     int64 // the segment size of the event log
	Ring             int   // the number of events kept in memory
	ManyKeys         int64
	Preferred        string // the id of the preferred leader, if any
	// Elastic means that nodes other than the founders are members only while they run.
	Elastic bool
	// TLS enables TLS between the nodes.
	TLS    bool
	Traced bool
	// Uncompressed keeps clients from asking for compressed responses.
	Uncompressed bool
}

// processTuning holds the settings for runs with real processes. LogBytes is so low that the Raft log holds
// only a few seconds of writes.
var processTuning = tuning{
	SnapshotInterval: 200 * time.Millisecond, ChecksumInterval: 5 * time.Second, BackupInterval: 30 * time.Second,
	SnapshotEntries: 100, LogBytes: 1 << 20, SegmentBytes: 256 << 10, Ring: 512, ManyKeys: 1, TLS: true,
}

// events returns an event log configuration that retains all events, because the checkers need them.
func (t tuning) events() event.Config {
	return event.Config{SegmentBytes: t.SegmentBytes, Retention: 1 << 20, Ring: t.Ring}
}

// environment is the state of a node's network and disk.
type environment struct {
	Links    map[string]link // the links to the other nodes, by node id
	Capacity uint64          // the size of the disk, which holds only the data directory
}

// These are amounts of free disk space. With lowSpace, a node refuses new writes at once, but finishes the
// writes in progress and accepts deletes. With tightSpace, it accepts all writes, but keeps cleaning up. With
// fullSpace, it accepts no writes at all.
const (
	ampleSpace = 10 << 30
	tightSpace = 300 << 20
	lowSpace   = 160 << 20
	fullSpace  = 48 << 20
)

// apiKey is the key of the cluster. It also signs tokens.
const apiKey = "thirty-two bytes that all know.."

// server runs a node and its API, like `kissvdb serve`.
type server struct {
	node    node.Config
	hooks   node.Hooks
	address string // the listen address of the API
	listen  func(network, address string) (net.Listener, error)
	opened  func() // called when the node is open

	// provider is the URL of the provider of embeddings, if any, and dial connects to it.
	provider string
	dial     func(ctx context.Context, network, address string) (net.Conn, error)
}

func newServer(c nodeConfig, log io.Writer, capacity func() uint64) (*server, error) {
	t := c.Tuning
	cfg := node.Config{
		ID: c.ID, Dir: c.Dir, Keyed: true, URL: "http://" + c.Listen, Version: "chaos",
		Logger:   slog.New(slog.NewTextHandler(log, nil)),
		NonVoter: c.NonVoter, PeerAddress: c.Address, MaxPeerConns: maxPeerConns,
		SnapshotInterval: t.SnapshotInterval, ChecksumInterval: t.ChecksumInterval,
		LogBytes: t.LogBytes, Events: t.events(),
	}
	if c.ID == t.Preferred {
		cfg.Priority = 1
	}
	cfg.Peers, cfg.Join, cfg.Permanent = c.membership()
	hooks := node.Hooks{
		Heartbeat: t.Heartbeat, SnapshotEntries: t.SnapshotEntries, TrailingLogs: t.TrailingLogs, ManyKeys: t.ManyKeys,
		Wall: func() time.Time { return time.Now().Add(c.Skew) },
	}
	cfg.SQL.Open = true
	// Multiply the step count of each SQL request by a random factor from 0.5 to 2, so that the nodes
	// disagree on which requests exceed the step limit.
	cfg.SQL.MeterScale = func() float64 { return math.Exp2(2*rand.Float64() - 1) }
	if !c.RealDisk {
		hooks.FreeSpace = func(string) (uint64, error) { return freeSpace(c.Dir, capacity()), nil }
	}
	if t.BackupInterval > 0 {
		cfg.Backup = node.ContinuousBackup{To: archive.Target{Name: c.Backup}, Interval: t.BackupInterval}
	}
	if t.Traced {
		cfg.Tracer = sdktrace.NewTracerProvider().Tracer("chaos")
	}
	if c.Certs != "" {
		certificate, authorities, err := authority.Load(c.Certs)
		if err != nil {
			return nil, err
		}
		cfg.Credentials = func() node.Credentials {
			return node.Credentials{Certificate: certificate, Authorities: authorities}
		}
	}
	return &server{
		node: cfg, hooks: hooks, address: c.Listen, listen: net.Listen, opened: func() {},
	}, nil
}

// run serves until ctx is done or the node fails. Canceling the second context cuts the graceful shutdown
// short. Like `kissvdb serve`, run restarts the node if the node's data is damaged or was dropped.
func (s *server) run(ctx, abort context.Context) error {
	for ctx.Err() == nil {
		err := s.serve(ctx, abort)
		lacksSnapshot := errors.Is(err, fsm.ErrDropped) || errors.Is(err, replication.ErrSkipped)
		if !errors.Is(err, integrity.ErrDamaged) && !lacksSnapshot {
			return err
		}
	}
	return nil
}

func (s *server) serve(ctx, abort context.Context) error {
	listener, err := s.listen("tcp", s.address)
	if err != nil {
		return err
	}
	defer listener.Close()
	n, err := node.OpenWithHooks(s.node, s.hooks)
	if err != nil {
		return fmt.Errorf("open: %w", err)
	}
	s.opened()
	server := api.New(api.Config{
		APIKey:         apiKey,
		Public:         &api.Public{Set: "site", Rate: access.Rate{Streams: 100}},
		RequestTimeout: 10 * time.Second,
		MaxBodyBytes:   largestWrite, MaxJSONBytes: largestWrite, MaxKeyLen: 512, MaxCollectionLen: 64, MaxIDLen: 128,
		MaxVectorDim: 4096, MaxK: 256, MaxStateBatch: 256, MaxVectorBatch: 256, MaxDocFind: 100,
		GatedCollections: []string{rooms, check.Articles},
		EmbedURL:         s.provider, EmbedDial: s.dial,
		Version: "chaos", Logger: s.node.Logger, Tracer: s.node.Tracer,
	}, n)
	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	select {
	case <-ctx.Done():
		resigning, cancel := context.WithTimeout(abort, 20*time.Second)
		defer cancel()
		// The error is ignored, because a node cannot give up its vote while the other members need it for
		// a majority.
		_ = n.Members.Resign(resigning)
	case err = <-n.Fatal():
		err = fmt.Errorf("the node failed: %w", err)
	case <-n.Members.Halted().Done():
		err = fmt.Errorf("nodes differ: %w", n.Members.Withheld())
	case err = <-served:
	}
	shutdown, cancel := context.WithTimeout(abort, 4*time.Second)
	defer cancel()
	// The error is ignored, because there might be no other node that can take over as the leader.
	_ = n.Members.StepDown(shutdown)
	_ = server.Shutdown(shutdown)
	return errors.Join(err, n.Close(shutdown))
}
