package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/api"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/authority"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/archive"
)

// nodeEnv makes this program run a node; its value is a nodeConfig.
const nodeEnv = "KISSVDB_CHAOS_NODE"

// nodeConfig is what a node's process is told at its start.
type nodeConfig struct {
	ID, Dir, Listen string
	Address         string        // of its peer port
	Peers           []node.Peer   // that found the cluster
	Join            []string      // or the peer ports of one that is there
	Skew            time.Duration // of its clock
	SnapshotEntries uint64
	Certs           string // folder of its certificate, which the others know it by
	RealDisk        bool   // which tells itself how much room there is
	Backup          string // folder of the continuous backup
}

// apiKey is the key of the cluster. It also signs tokens.
const apiKey = "thirty-two bytes that all know.."

// logBytes is the bound of each node's log: some seconds of writes.
const logBytes = 1 << 20

// allEvents keeps all events: they are what the checkers hold everything against.
var allEvents = event.Config{SegmentBytes: 256 << 10, Retention: 1 << 20, Ring: 512}

// The free space of a node. With little, it refuses writes at once, but can finish what it has
// begun and still take deletes (node/host/disk.go).
const (
	plenty = 10 << 30
	little = 160 << 20
)

// runNode runs a node of the store in its own process, with a clock and a disk that the
// runner controls. It reads an environment from each line of its standard input, and
// exits at its end, so that no node outlives the runner.
func runNode(text string, in io.Reader, out io.Writer) error {
	var c nodeConfig
	if err := json.Unmarshal([]byte(text), &c); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	log := slog.New(slog.NewTextHandler(out, nil))
	links := newLinks()
	var room atomic.Uint64
	room.Store(plenty)
	go readOrders(in, links, &room)

	certificate, authorities, err := authority.Load(c.Certs)
	if err != nil {
		return err
	}
	cfg := node.Config{
		ID: c.ID, Dir: c.Dir, Keyed: true, URL: "http://" + c.Listen, Version: "chaos", Logger: log,
		Peers: c.Peers, Join: c.Join, PeerAddress: c.Address,
		SnapshotInterval: 200 * time.Millisecond, ChecksumInterval: 5 * time.Second, LogBytes: logBytes,
		Events: allEvents,
		Backup: node.ContinuousBackup{To: archive.Target{Name: c.Backup}, Interval: 30 * time.Second},

		Credentials: func() node.Credentials {
			return node.Credentials{Certificate: certificate, Authorities: authorities}
		},
	}
	hooks := node.Hooks{
		SnapshotEntries: c.SnapshotEntries, ManyKeys: 1,
		Wall:      func() time.Time { return time.Now().Add(c.Skew) },
		FreeSpace: func(string) (uint64, error) { return room.Load(), nil },
		Dial:      links.dial,
	}
	if c.RealDisk {
		hooks.FreeSpace = nil
	}
	cfg.SQL.Open = true
	for _, p := range c.Peers {
		links.name(p)
	}
	for {
		// As the product does: a node with damaged data starts again, unless it is
		// to end.
		err := serve(ctx, cfg, hooks, c.Listen)
		if !errors.Is(err, node.ErrDamaged) {
			return err
		}
		if ctx.Err() != nil {
			return nil
		}
	}
}

// serve runs the node and its API until ctx ends, or the node fails.
func serve(ctx context.Context, cfg node.Config, hooks node.Hooks, address string) error {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	defer listener.Close()
	n, err := node.OpenWithHooks(cfg, hooks)
	if err != nil {
		return fmt.Errorf("open: %w", err)
	}
	server := api.New(api.Config{
		APIKey:         apiKey,
		RequestTimeout: 10 * time.Second,
		MaxBodyBytes:   1 << 20, MaxJSONBytes: 1 << 16, MaxKeyLen: 512, MaxCollectionLen: 64, MaxIDLen: 128,
		MaxVectorDim: 4096, MaxK: 256, MaxStateBatch: 256, MaxVectorBatch: 256, MaxDocFind: 100,
		Version: "chaos", Logger: cfg.Logger,
	}, n)
	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	select {
	case <-ctx.Done():
	case err = <-n.Fatal():
		err = fmt.Errorf("the node failed: %w", err)
	case err = <-served:
	}
	ending, cancel := context.WithTimeout(context.Background(), 4*time.Second)
	defer cancel()
	_ = n.Members.StepDown(ending) // it may have nobody to hand over to
	_ = server.Shutdown(ending)
	return errors.Join(err, n.Close(ending))
}

// environment is what a node's network and disk are like.
type environment struct {
	Links map[string]link // to other nodes, by their ids
	Room  uint64          // on its disk
}

func readOrders(in io.Reader, links *links, room *atomic.Uint64) {
	for lines := bufio.NewScanner(in); lines.Scan(); {
		var o environment
		if err := json.Unmarshal(lines.Bytes(), &o); err != nil {
			break
		}
		links.set(o.Links)
		room.Store(o.Room)
	}
	os.Exit(1) // the runner is gone
}
