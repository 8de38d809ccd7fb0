package replication

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/e2e/harness/simnet"
	"github.com/kissvdb/kissvdb/internal/ports"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/replication/failpoint"
	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/write"
)

func TestMain(m *testing.M) { testenv.Main(m, 4) }

// testNode is one replica of a test cluster, with real files.
type testNode struct {
	id, addr, dir string
	tape          *tape
	host          *simnet.Host // set only in a simulation
	*Replica
}

type testCluster struct {
	t     *testing.T
	peers []Member
	nodes map[string]*testNode
	tune  func(*Config)

	network *simnet.Network // the simulated network; nil means real TCP
}

// freeAddr returns a loopback address that is reserved for this test.
func freeAddr(t *testing.T) string {
	t.Helper()
	return ports.Addresses(t, 1)[0]
}

func startCluster(t *testing.T, n int, tune func(*Config)) *testCluster {
	t.Helper()
	c := newCluster(t, n, tune)
	c.found()
	return c
}

// found starts all nodes, and waits until they have founded a cluster.
func (c *testCluster) found() {
	c.t.Helper()
	for _, p := range c.peers {
		c.start(p.ID, nil)
	}
	if len(c.peers) == 1 {
		return
	}
	// Wait for every node. If a test stopped a node before it had learned the cluster id, that node would later
	// have to join like a new node.
	for id, node := range c.nodes {
		testenv.Eventually(c.t, id+" is a founder", func() bool { s := node.Status(); return s.Settled && s.Cluster != "" })
	}
}

// simulate runs a test in simulated time, with a cluster whose nodes are not started yet. Its
// network is in memory.
func simulate(t *testing.T, n int, tune func(*Config), test func(*testing.T, *testCluster)) {
	t.Parallel()
	// Ignore synctest's panic about leaked goroutines, because some of raft's futures never return after a
	// shutdown.
	defer func() {
		if cause := recover(); cause != nil && !strings.Contains(fmt.Sprint(cause), "main bubble goroutine has exited") {
			panic(cause)
		}
	}()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, n, tune)
		c.network = &simnet.Network{}
		test(t, c)
	})
}

// newCluster is startCluster, but starts no node yet.
func newCluster(t *testing.T, n int, tune func(*Config)) *testCluster {
	t.Helper()
	c := &testCluster{t: t, nodes: map[string]*testNode{}, tune: tune}
	for i := range n {
		c.peers = append(c.peers, Member{ID: fmt.Sprintf("n%d", i+1), Address: freeAddr(t)})
	}
	for _, p := range c.peers {
		c.nodes[p.ID] = &testNode{id: p.ID, addr: p.Address, dir: filepath.Join(t.TempDir(), p.ID)}
	}
	t.Cleanup(c.close)
	return c
}

// start starts the node with the given id on its data directory. Unless tune changes its Config, the node
// is a founder.
func (c *testCluster) start(id string, tune func(*Config)) *testNode {
	c.t.Helper()
	n := c.nodes[id]
	n.tape = &tape{}
	cfg := testConfig(id, n.addr, n.dir, n.tape, slog.New(slog.NewTextHandler(c.t.Output(), nil)).With("node", id))
	cfg.Cluster.Peers, cfg.Timeouts.Heartbeat = c.peers, 300*time.Millisecond
	if testing.Short() { // Under the race detector, a leader could miss a shorter timeout.
		cfg.Timeouts.Heartbeat = time.Second
	}
	cfg.Retention.LogBytes = 16 << 20 // A low limit keeps the preallocated log segments small.
	if c.network != nil {
		n.host = c.network.NewHost()
		cfg.Network.Dial, cfg.Network.Listen = n.host.Dial, n.host.Listen
	}
	if c.tune != nil {
		c.tune(&cfg)
	}
	if tune != nil {
		tune(&cfg)
	}
	if err := os.MkdirAll(n.dir, 0o700); err != nil {
		c.t.Fatal(err)
	}
	var err error
	if n.Replica, err = Open(cfg); err != nil {
		c.t.Fatal(err)
	}
	return n
}

func (c *testCluster) stop(id string) {
	c.t.Helper()
	n := c.nodes[id]
	if n.Replica == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	if err := n.Close(ctx); err != nil {
		c.t.Errorf("close %s: %v", id, err)
	}
	n.Replica = nil
}

// crash ends a node without notice, as SIGKILL does.
func (c *testCluster) crash(id string) {
	c.t.Helper()
	n := c.nodes[id]
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if err := n.Close(ctx); err != nil {
		c.t.Errorf("close %s: %v", id, err)
	}
	n.Replica = nil
}

// close stops all nodes, and fails the test if any node has had a fatal error.
func (c *testCluster) close() {
	for id, n := range c.nodes {
		if n.Replica == nil {
			continue
		}
		select {
		case err := <-n.Fatal():
			c.t.Errorf("%s: fatal: %v", id, err)
		default:
		}
		c.stop(id)
	}
}

// leader waits until the leader of the latest term has committed its opening entry. A leader of an earlier term may not
// have heard of its successor yet.
func (c *testCluster) leader() *testNode {
	c.t.Helper()
	var leader *testNode
	testenv.Eventually(c.t, "a leader", func() bool {
		leader = c.latestElected()
		return leader != nil && leader.raft.Leadership.Leads()
	})
	return leader
}

// latestElected returns the running node that has the role of the leader in the highest term, or nil if no node has it.
func (c *testCluster) latestElected() (latest *testNode) {
	var term uint64
	for _, n := range c.nodes {
		if n.Replica == nil {
			continue
		}
		if status := n.Status(); status.Role == "leader" && status.Term > term {
			latest, term = n, status.Term
		}
	}
	return latest
}

func (c *testCluster) follower() *testNode {
	leader := c.leader()
	for _, p := range c.peers {
		if n := c.nodes[p.ID]; n != leader && n.Replica != nil {
			return n
		}
	}
	c.t.Fatal("no follower")
	return nil
}

func propose(t *testing.T, n *testNode, rec string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	result, err := n.Propose(ctx, []byte(rec))
	if err != nil {
		t.Fatalf("propose %q on %s: %v", rec, n.id, err)
	}
	if string(result) != rec {
		t.Fatalf("result %q, want %q", result, rec)
	}
}

// sameTapes waits until every running node has applied the wanted number of records, and checks that their
// order is the same everywhere.
func (c *testCluster) sameTapes(want int) {
	c.t.Helper()
	for id, n := range c.nodes {
		if n.Replica == nil {
			continue
		}
		testenv.Eventually(c.t, fmt.Sprintf("%s applies %d records", id, want), func() bool { return len(n.tape.records(c.t)) >= want })
	}
	var first []string
	for id, n := range c.nodes {
		if n.Replica == nil {
			continue
		}
		got := n.tape.records(c.t)
		if first == nil {
			first = got
		}
		if len(got) != want || fmt.Sprint(got) != fmt.Sprint(first) {
			c.t.Fatalf("%s has %d records, want %d:\n%v\n%v", id, len(got), want, got, first)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// testConfig returns a Config with all required fields set.
func testConfig(id, address, dir string, machine StateMachine, log *slog.Logger) Config {
	began := time.Now()
	return Config{
		ID: id, Dir: dir, Machine: machine, Logger: log, LogEnds: func(uint64) {},
		Network: Network{Address: address},
		Cluster: Cluster{
			Info:        func() []byte { return nil },
			AdmitMember: func([]byte) error { return nil },
			Clock:       func() Reading { return Reading{Wall: time.Now().UnixMicro()} },
			Steady:      func() time.Duration { return time.Since(began) },
		},
		Disk: Disk{
			Admit:     func(write.Urgency) error { return nil },
			Urgency:   func([]byte) write.Urgency { return write.Growing },
			Full:      func() bool { return false },
			FreeSpace: func(string) (uint64, error) { return 1 << 40, nil },
		},
	}
}

// logCounter counts the log lines that contain text.
type logCounter struct {
	mu   sync.Mutex
	text string
	n    int
}

func (l *logCounter) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.n += strings.Count(string(b), l.text)
	return len(b), nil
}

func (l *logCounter) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.n
}

// beforeAppend returns a failpoint that calls f before each write to the log.
func beforeAppend(f func()) failpoint.Hook {
	return func(p failpoint.Point) error {
		if p.Name == failpoint.BeforeAppend {
			f()
		}
		return nil
	}
}

// rawTransport returns a transport that sends raft messages as node n, bypassing the checks of n's own
// transport.
func (n *testNode) rawTransport(t *testing.T) *raft.NetworkTransport {
	t.Helper()
	preface := n.preface()
	port, err := peer.Open(peer.Config{
		Bind: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
		Self:            func() peer.Preface { return preface },
		Admit:           func(peer.Preface) peer.Status { return peer.StatusOK },
		NodeAt:          func(string) string { return "" },
		ConnectionEnded: func(string) {},
	})
	must(t, err)
	transport := raft.NewNetworkTransport(port.StreamLayer(), 1, time.Minute, io.Discard)
	t.Cleanup(func() { _, _ = transport.Close(), port.Close() })
	return transport
}

// header returns the RPC header for raft messages from n.
func (n *testNode) header() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.id), Addr: []byte(n.addr)}
}
