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
	"log/slog"
	"math/big"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/replication/peer"
)

func TestAloneInMemory(t *testing.T) {
	t.Parallel()
	sm := &tape{}
	cfg := testConfig("n1", "127.0.0.1:0", "", sm, slog.New(slog.NewTextHandler(t.Output(), nil)))
	cfg.Timeouts.Heartbeat = time.Hour // A single node must elect itself without waiting for this timeout.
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
	t.Parallel()
	c := startCluster(t, 3, nil)
	const each = 30
	var wg sync.WaitGroup
	for id, n := range c.nodes {
		wg.Go(func() {
			for i := range each {
				rec := fmt.Sprintf("%s-%d", id, i)
				propose(t, n, rec)
				// A node must apply a write before it acknowledges the write.
				if got := n.tape.records(t); !slices.Contains(got, rec) {
					t.Errorf("%s answered before it applied %s", id, rec)
				}
			}
		})
	}
	wg.Wait()
	c.sameTapes(3 * each)
}

// TestFollowerLearnsCommitAtOnce checks that a follower applies a write that it has forwarded without
// waiting for raft's next message, which in this test never comes.
func TestFollowerLearnsCommitAtOnce(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, func(cfg *Config) { cfg.Timeouts.CommitInterval = time.Hour })
	n := c.follower()
	for i := range 10 {
		propose(t, n, fmt.Sprint(i))
		if got := n.tape.records(t); len(got) != i+1 {
			t.Fatalf("write %d was answered, and there are %d on the node that was asked", i+1, len(got))
		}
	}
}

// TestRefreshCommit checks that RefreshCommit makes followers apply a write whose commit the leader never
// announces.
func TestRefreshCommit(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, func(cfg *Config) { cfg.Timeouts.CommitInterval = time.Hour })
	for i := range 5 {
		propose(t, c.leader(), fmt.Sprint(i))
		for _, n := range c.nodes {
			n.RefreshCommit()
		}
		c.sameTapes(i + 1)
	}
}

// TestFollowersLearnLastCommit checks that the last write soon becomes visible on all nodes, although no
// other write follows and raft never resends the commit index.
func TestFollowersLearnLastCommit(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, func(cfg *Config) { cfg.Timeouts.CommitRepeat = time.Hour })
	for i := range 5 {
		propose(t, c.leader(), fmt.Sprint(i))
		c.sameTapes(i + 1)
	}
}

func TestRestartOfAll(t *testing.T) {
	t.Parallel()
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
	t.Parallel()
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
	t.Parallel()
	c := startCluster(t, 3, nil)
	writer, reader := c.leader(), c.follower()
	for i := range 50 {
		rec := fmt.Sprint(i)
		propose(t, writer, rec)
		if err := reader.ReadIndex(context.Background()); err != nil {
			t.Fatal(err)
		}
		if !slices.Contains(reader.tape.records(t), rec) {
			t.Fatalf("a linearizable read misses %s", rec)
		}
	}
}

// TestWriteNeedsAMajority checks that a leader acknowledges a write with three of five voters, but not with two.
// In simulated time, the write always reaches the leader before its lease ends.
func TestWriteNeedsAMajority(t *testing.T) {
	simulate(t, 5, nil, func(t *testing.T, c *testCluster) {
		c.found()
		leader := c.leader()
		c.crash(c.follower().id)
		c.crash(c.follower().id)
		propose(t, leader, "three of five")

		c.crash(c.follower().id)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if _, err := leader.Propose(ctx, []byte("two of five")); err == nil {
			t.Fatal("a leader without a majority acknowledged a write")
		}
	})
}

func TestReadIndexNeedsAMajority(t *testing.T) {
	t.Parallel()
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

// TestStrangerIsRefused checks that a cluster is not affected by a foreign node that uses a member's id, or
// by garbage on the peer port.
func TestStrangerIsRefused(t *testing.T) {
	t.Parallel()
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
	if _, err := stranger.port.Call(ctx, leader.addr, "", peer.Control, peer.MethodInfo, []byte("{}")); err == nil {
		t.Fatal("a node of another cluster was answered")
	}
	propose(t, c.follower(), "2")
	c.sameTapes(2)
}

func TestDataDirectoryOfAnotherNode(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, nil)
	propose(t, c.nodes["n1"], "1")
	c.stop("n1")
	_, err := Open(testConfig("n2", freeAddr(t), c.nodes["n1"].dir, &tape{}, slog.New(slog.DiscardHandler)))
	if err == nil {
		t.Fatal("n2 was started on the directory of n1")
	}
	t.Log(err)
}

// TestSecuredCluster founds a cluster over TLS, and checks that it keeps working when its certificates are
// replaced at run time by certificates from another authority.
func TestSecuredCluster(t *testing.T) {
	t.Parallel()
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

// selfSigned returns a self-signed certificate that is valid for all the given node names.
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
