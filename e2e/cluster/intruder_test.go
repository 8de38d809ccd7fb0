package cluster

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/node"
)

// TestGarbageOnPeerPort checks that a node closes a peer connection that sends garbage, and is otherwise
// unaffected.
func TestGarbageOnPeerPort(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3, harness.Options{Hooks: harness.ProductionTimeout})
	noise := make([]byte, 8<<10)
	rand.Read(noise)
	harness.InOneTerm(t, c.Members()[0].Client, func() error {
		for _, bytes := range [][]byte{[]byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"), {0}, noise, make([]byte, 8<<10)} {
			for _, m := range c.Members() {
				conn, err := net.Dial("tcp", m.Config.PeerAddress)
				c.Must(err)
				// The node may have closed the connection already.
				_, _ = conn.Write(bytes)
				// Short garbage may look like the start of a valid message, so signal that nothing more
				// follows.
				_ = conn.(*net.TCPConn).CloseWrite()
				c.Must(conn.SetReadDeadline(time.Now().Add(harness.RequestTimeout)))
				if _, err := io.Copy(io.Discard, conn); isTimeout(err) {
					t.Errorf("%s keeps a stranger's connection open", m.ID)
				}
				conn.Close()
			}
		}
		c.WaitApplied(c.Leader().MustSet("k", "v"))
		return nil
	})
}

func isTimeout(err error) bool {
	e, ok := err.(net.Error)
	return ok && e.Timeout()
}

// TestForeignNodeIsRefused checks that a node of another cluster is rejected, whether it asks to join or
// claims to be a member, and that it does not disrupt the cluster.
func TestForeignNodeIsRefused(t *testing.T) {
	t.Parallel()
	ours := harness.Start(t, 3, harness.Options{Hooks: harness.ProductionTimeout})
	theirs := harness.Start(t, 1)
	stranger := theirs.Leader()
	stranger.MustSet("k", "theirs")
	offset := ours.Leader().MustSet("k", "ours")
	stranger.Stop()
	founding := stranger.Config.Peers

	for name, change := range map[string]func(*node.Config){
		"asks to join": func(cfg *node.Config) { cfg.Peers, cfg.Join = nil, peerAddresses(ours) },
		"claims to be a member": func(cfg *node.Config) {
			cfg.Peers = append([]node.Peer{founding[0]}, ours.Members()[1].Config.Peers[1:]...)
		},
	} {
		cfg := stranger.Config
		change(&cfg)
		harness.InOneTerm(t, ours.Members()[0].Client, func() error {
			t.Logf("%s: %v", name, runBriefly(cfg))
			return nil
		})
		v, err := ours.Leader().Cluster(ours.Context())
		ours.Must(err)
		if len(v.Members) != 3 {
			t.Errorf("%s: the cluster is now %+v", name, v)
		}
		ours.Leader().Expect("k", "ours", offset)
		offset = ours.Leader().MustSet("more", name)
		ours.WaitApplied(offset)
	}
	stranger.Restart()
	theirs.Leader()
	stranger.Expect("k", "theirs", 1)
}

// runBriefly runs a node for one second. It returns an error if the node fails to start or stops early.
func runBriefly(cfg node.Config) error {
	n, err := node.Open(cfg)
	if err != nil {
		return err
	}
	defer n.Close(context.Background())
	select {
	case err := <-n.Fatal():
		return err
	case <-time.After(time.Second):
		return nil
	}
}

func peerAddresses(c *harness.Cluster) []string {
	var all []string
	for _, m := range c.Members() {
		all = append(all, m.Config.PeerAddress)
	}
	return all
}

// TestManyConnectionsOnPeerPort checks that idle connections do not lock out peers.
func TestManyConnectionsOnPeerPort(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	for range 100 {
		for _, m := range c.Members() {
			conn, err := net.Dial("tcp", m.Config.PeerAddress)
			c.Must(err)
			defer conn.Close()
		}
	}
	back := c.Followers()[0]
	back.Kill()
	back.Restart()
	for i := range 5 {
		c.WaitApplied(c.Leader().MustSet("k", fmt.Sprint(i)))
	}
}
