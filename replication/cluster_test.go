package replication

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log/slog"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/ports"
	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/session"
)

// testNode is one replica of a test cluster, over real TCP and real files.
type testNode struct {
	id, addr, dir string
	tape          *lockedTape
	*Replica
}

// lockedTape lets a test look at a tape while the log drives it.
type lockedTape struct {
	mu sync.Mutex
	tape
}

func (l *lockedTape) Apply(index, term uint64, entry []byte) ([][]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tape.Apply(index, term, entry)
}

func (l *lockedTape) Restore(r io.Reader) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tape.Restore(r)
}

// records returns what was applied, flat.
func (l *lockedTape) records(t *testing.T) []string {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	var all []string
	for _, e := range l.entries {
		records, err := session.DecodeList(e)
		if err != nil {
			t.Fatal(err)
		}
		for _, rec := range records {
			all = append(all, string(rec))
		}
	}
	return all
}

type testCluster struct {
	t     *testing.T
	peers []Member
	nodes map[string]*testNode
	tune  func(*Config)
}

// freeAddr is a loopback address of the test's own.
func freeAddr(t *testing.T) string {
	t.Helper()
	return ports.Addresses(t, 1)[0]
}

func startCluster(t *testing.T, n int, tune func(*Config)) *testCluster {
	t.Helper()
	c := newCluster(t, n, tune)
	for _, p := range c.peers {
		c.start(p.ID, nil)
	}
	return c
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

// start starts a node on its directory; a nil tune founds with the peers.
func (c *testCluster) start(id string, tune func(*Config)) *testNode {
	c.t.Helper()
	n := c.nodes[id]
	n.tape = &lockedTape{}
	cfg := testConfig(id, n.addr, n.dir, n.tape, slog.New(slog.NewTextHandler(c.t.Output(), nil)).With("node", id))
	cfg.Cluster.Peers, cfg.Timeouts.Heartbeat = c.peers, 300*time.Millisecond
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

// close ends the cluster; nobody may have had a fatal error.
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

func eventually(t *testing.T, what string, f func() bool) {
	t.Helper()
	looks := time.NewTicker(5 * time.Millisecond)
	defer looks.Stop()
	deadline := time.After(time.Minute)
	for !f() {
		select {
		case <-looks.C:
		case <-deadline:
			t.Fatalf("not in time: %s", what)
		}
	}
}

func (c *testCluster) leader() *testNode {
	c.t.Helper()
	var leader *testNode
	eventually(c.t, "a leader", func() bool {
		for _, n := range c.nodes {
			if n.Replica != nil {
				if _, ok := n.leading(); ok {
					leader = n
					return true
				}
			}
		}
		return false
	})
	return leader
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

// sameTapes waits until all running nodes have applied want, in one order.
func (c *testCluster) sameTapes(want int) {
	c.t.Helper()
	for id, n := range c.nodes {
		if n.Replica == nil {
			continue
		}
		eventually(c.t, fmt.Sprintf("%s applies %d records", id, want), func() bool { return len(n.tape.records(c.t)) >= want })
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

func TestAloneInMemory(t *testing.T) {
	sm := &lockedTape{}
	cfg := testConfig("n1", "127.0.0.1:0", "", sm, slog.New(slog.NewTextHandler(t.Output(), nil)))
	cfg.Timeouts.Heartbeat = time.Hour // a node alone does not wait for its own election
	r, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close(context.Background())
	propose(t, &testNode{id: "n1", Replica: r}, "a")
	if err := r.ReadIndex(context.Background()); err != nil {
		t.Fatal(err)
	}
}

func TestWriteOnEveryNode(t *testing.T) {
	c := startCluster(t, 3, nil)
	const each = 30
	var wg sync.WaitGroup
	for id, n := range c.nodes {
		wg.Go(func() {
			for i := range each {
				rec := fmt.Sprintf("%s-%d", id, i)
				propose(t, n, rec)
				// The node that was asked has applied the write when it answers.
				if got := n.tape.records(t); !contains(got, rec) {
					t.Errorf("%s answered before it applied %s", id, rec)
				}
			}
		})
	}
	wg.Wait()
	c.sameTapes(3 * each)
}

func contains(all []string, s string) bool {
	for _, x := range all {
		if x == s {
			return true
		}
	}
	return false
}

// TestFollowerLearnsCommitAtOnce: a forwarded write is visible on the node
// that was asked without waiting for raft's next message, which here never comes.
func TestFollowerLearnsCommitAtOnce(t *testing.T) {
	c := startCluster(t, 3, func(cfg *Config) { cfg.Timeouts.CommitInterval = time.Hour })
	n := c.follower()
	for i := range 10 {
		propose(t, n, fmt.Sprint(i))
		if got := n.tape.records(t); len(got) != i+1 {
			t.Fatalf("write %d was answered, and there are %d on the node that was asked", i+1, len(got))
		}
	}
}

// TestFollowersLearnLastCommit: the last write is soon visible on all nodes, although no
// other follows and raft never repeats how far the log is committed.
func TestFollowersLearnLastCommit(t *testing.T) {
	c := startCluster(t, 3, func(cfg *Config) { cfg.Timeouts.CommitRepeat = time.Hour })
	for i := range 5 {
		propose(t, c.leader(), fmt.Sprint(i))
		c.sameTapes(i + 1)
	}
}

func TestRestartOfAll(t *testing.T) {
	c := startCluster(t, 3, nil)
	for i := range 10 {
		propose(t, c.follower(), fmt.Sprint(i))
	}
	cluster := c.leader().Status().Cluster
	for id := range c.nodes {
		c.stop(id)
	}
	for id := range c.nodes {
		c.start(id, nil)
	}
	propose(t, c.follower(), "after")
	c.sameTapes(11)
	if got := c.leader().Status().Cluster; got != cluster || cluster == "" {
		t.Fatalf("cluster id %q, was %q", got, cluster)
	}
}

func TestLeaderStopsAndComesBack(t *testing.T) {
	c := startCluster(t, 3, nil)
	propose(t, c.follower(), "1")
	old := c.leader()
	c.stop(old.id)
	propose(t, c.follower(), "2")
	c.start(old.id, nil)
	propose(t, old, "3")
	c.sameTapes(3)
}

func TestReadIndexSeesWhatWasCommitted(t *testing.T) {
	c := startCluster(t, 3, nil)
	writer, reader := c.leader(), c.follower()
	for i := range 50 {
		rec := fmt.Sprint(i)
		propose(t, writer, rec)
		if err := reader.ReadIndex(context.Background()); err != nil {
			t.Fatal(err)
		}
		if !contains(reader.tape.records(t), rec) {
			t.Fatalf("a linearizable read misses %s", rec)
		}
	}
}

func TestReadIndexNeedsAMajority(t *testing.T) {
	c := startCluster(t, 3, nil)
	propose(t, c.leader(), "1")
	leader := c.leader()
	for id := range c.nodes {
		if id != leader.id {
			c.stop(id)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if err := leader.ReadIndex(ctx); err == nil {
		t.Fatal("a leader without a majority confirmed a read")
	}
}

// TestStrangerIsRefused: a node of another cluster with a member's name and
// garbage on the peer port change nothing.
func TestStrangerIsRefused(t *testing.T) {
	c := startCluster(t, 3, nil)
	propose(t, c.leader(), "1")
	leader := c.leader()

	conn, err := net.Dial("tcp", leader.addr)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Write(bytes.Repeat([]byte("garbage "), 1000)); err != nil {
		t.Log("the garbage was refused early:", err)
	}
	conn.Close()

	other := startCluster(t, 1, nil)
	propose(t, other.nodes["n1"], "x")
	stranger := other.nodes["n1"]
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if _, err := stranger.peers.Call(ctx, leader.addr, "", peer.Control, methodInfo, []byte("{}")); err == nil {
		t.Fatal("a node of another cluster was answered")
	}
	propose(t, c.follower(), "2")
	c.sameTapes(2)
}

func TestDataDirectoryOfAnotherNode(t *testing.T) {
	c := startCluster(t, 1, nil)
	propose(t, c.nodes["n1"], "1")
	c.stop("n1")
	_, err := Open(testConfig("n2", freeAddr(t), c.nodes["n1"].dir, &tape{}, slog.New(slog.DiscardHandler)))
	if err == nil {
		t.Fatal("n2 was started on the directory of n1")
	}
	t.Log(err)
}

// TestSecuredCluster founds over TLS, writes, and goes on with certificates of
// another authority, which came while it ran.
func TestSecuredCluster(t *testing.T) {
	names := []string{"n1", "n2", "n3"}
	old, next := selfSigned(t, names), selfSigned(t, names)
	var held atomic.Pointer[tls.Certificate]
	held.Store(old)
	c := startCluster(t, 3, func(cfg *Config) {
		cfg.Network.Credentials = func() peer.Credentials {
			both := x509.NewCertPool()
			both.AddCert(old.Leaf)
			both.AddCert(next.Leaf)
			return peer.Credentials{Certificate: held.Load(), Authorities: both}
		}
	})
	propose(t, c.follower(), "a")
	held.Store(next)
	again := c.follower()
	c.stop(again.id)
	propose(t, c.follower(), "b")
	propose(t, c.start(again.id, nil), "c")
}

// selfSigned is a certificate for all these nodes that is its own authority.
func selfSigned(t *testing.T, names []string) *tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), DNSNames: names,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		IsCA:        true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	must(t, err)
	leaf, err := x509.ParseCertificate(der)
	must(t, err)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// testConfig has what every replica needs.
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
			Admit:      func(bool) error { return nil },
			Frees:      func([]byte) bool { return false },
			Full:       func() bool { return false },
			NearlyFull: func() bool { return false },
			FreeSpace:  func(string) (uint64, error) { return 1 << 40, nil },
		},
	}
}
