package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// size is the number of nodes in a cluster.
const size = 3

// node is a server process of one of the compared products.
type node struct {
	address string // the address to which clients connect
	args    []string
	env     []string
	cmd     *exec.Cmd
	// sender is added to the requests of callers and of postTo.
	sender header
}

// as returns the same node for another sender.
func (n *node) as(sender header) *node {
	other := *n
	other.sender = sender
	return &other
}

func (n *node) start() error {
	n.cmd = exec.Command(n.args[0], n.args[1:]...)
	n.cmd.Stderr = os.Stderr
	// Do not inherit the environment, which might contain settings for a product.
	n.cmd.Env = append([]string{"LOGS=error", "TMPDIR=" + os.TempDir()}, n.env...)
	return n.cmd.Start()
}

// stop kills the node and waits for it.
func (n *node) stop() {
	if n.cmd != nil && n.cmd.Process != nil {
		_ = n.cmd.Process.Kill() // it may have exited
		_ = n.cmd.Wait()
	}
}

// cluster holds the nodes of one product, and the function with which clients connect to them.
type cluster struct {
	name  string
	nodes []*node
	dial  func(address string) (client, error)
	// conns is the number of connections per node that the clients share. Zero gives each client its own
	// connection.
	conns int

	// bindFlag is the flag that, with an address appended, sets where a node listens for its peers. It
	// overrides earlier flags, and does not change the address that the node advertises.
	bindFlag string
}

// newKissVDB returns a cluster that listens on two addresses per node.
func newKissVDB(program, dir string, addresses []string) *cluster {
	c := &cluster{name: "kissvdb", dial: dialKissVDB, bindFlag: "--cluster-bind="}
	for i := range size {
		id := nodeID(i)
		_, port, _ := strings.Cut(addresses[i], ":")
		c.nodes = append(c.nodes, &node{address: addresses[i], args: []string{program, "serve", "--node-id", id,
			"--data-dir", filepath.Join(dir, c.name, id), "--port", port, "--peers", members("", addresses[size:])}})
	}
	return c
}

// newEtcd is like newKissVDB, but for etcd. The program is this command's own executable, into which etcd
// is linked.
func newEtcd(program, dir string, addresses []string) *cluster {
	c := &cluster{name: "etcd", dial: dialEtcdHTTP, bindFlag: "--listen-peer-urls=http://"}
	for i := range size {
		id, clients, peers := nodeID(i), "http://"+addresses[i], "http://"+addresses[size+i]
		c.nodes = append(c.nodes, &node{address: addresses[i], args: []string{program, "etcd", "--name", id,
			"--data-dir", filepath.Join(dir, c.name, id), "--log-level", "fatal",
			"--listen-client-urls", clients, "--advertise-client-urls", clients,
			"--listen-peer-urls", peers, "--initial-advertise-peer-urls", peers,
			"--initial-cluster", members("http://", addresses[size:])}})
	}
	return c
}

// overGRPC returns the same etcd nodes, accessed through etcd's gRPC client with conns shared connections
// per node.
func overGRPC(etcd *cluster, conns int) *cluster {
	return &cluster{name: "etcd-grpc", nodes: etcd.nodes, dial: dialEtcdGRPC, conns: conns, bindFlag: etcd.bindFlag}
}

func nodeID(i int) string { return fmt.Sprint("n", i+1) }

// members returns the list of peers in the format that both KissVDB and etcd accept.
func members(scheme string, addresses []string) string {
	var list []string
	for i, address := range addresses {
		list = append(list, nodeID(i)+"="+scheme+address)
	}
	return strings.Join(list, ",")
}

func (c *cluster) start() error {
	for _, n := range c.nodes {
		if err := n.start(); err != nil {
			return err
		}
	}
	return nil
}

// stop kills the nodes and waits for them.
func (c *cluster) stop() {
	for _, n := range c.nodes {
		n.stop()
	}
}

// call calls f with a new connection to n.
func (c *cluster) call(n *node, f func(client) error) error {
	conn, err := c.dial(n.address)
	if err != nil {
		return err
	}
	defer conn.close()
	return f(conn)
}

// leader waits until all nodes know a leader and exactly one of them claims to lead, and returns that node.
func (c *cluster) leader(ctx context.Context, nodes []*node) (*node, error) {
	var leaders []*node
	err := retry(ctx, func() error {
		leaders = nil
		for _, n := range nodes {
			if err := c.call(n, func(conn client) error {
				leads, err := conn.leads()
				if leads {
					leaders = append(leaders, n)
				}
				return err
			}); err != nil {
				return err
			}
		}
		if len(leaders) != 1 {
			return fmt.Errorf("%d leaders", len(leaders))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return leaders[0], nil
}

// retry calls f until it succeeds, for up to a minute.
func retry(ctx context.Context, f func() error) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		err := f()
		if err == nil {
			return nil
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		}
	}
}

// freeAddresses returns n unused loopback addresses. The ports are below the ephemeral range, so that no
// outgoing connection can take the port of a node that is down.
func freeAddresses(n int) (addresses []string) {
	for len(addresses) < n {
		l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", 12_000+rand.IntN(20_000)))
		if err == nil {
			defer l.Close()
			addresses = append(addresses, l.Addr().String())
		}
	}
	return addresses
}
