package harness

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness/wan"
	"github.com/kissvdb/kissvdb/internal/ports"
)

// Processes is a cluster of the real program, one process per node.
type Processes struct {
	owner
	nodes []*Process
}

// StartProcesses bootstraps a cluster of n processes with these flags and waits until all are
// ready. At the end of t, the nodes that are up are compared and then killed.
func StartProcesses(t testing.TB, n int, flags ...string) *Processes {
	t.Helper()
	c := NewProcesses(t, n, flags...)
	c.Start()
	return c
}

// StartKeyed is like StartProcesses, but starts three nodes that require the given API key.
func StartKeyed(t testing.TB, key string, flags ...string) *Processes {
	t.Helper()
	c := NewProcesses(t, 3, flags...)
	for _, p := range c.nodes {
		p.Key = key
		p.AddEnv("RUSTKISS_API_KEY=" + key)
	}
	c.Start()
	return c
}

// StartWithKeys starts a cluster of one node and writes the given space-separated keys. The value of each key
// is the whole string. For example, "a b" sets both a and b to "a b".
func StartWithKeys(t *testing.T, keys string) *Process {
	t.Helper()
	p := StartProcesses(t, 1).nodes[0]
	for key := range strings.FieldsSeq(keys) {
		if _, _, err := p.Set(RequestContext(t), key, keys); err != nil {
			t.Fatal(err)
		}
	}
	return p
}

// NewProcesses configures a cluster of n processes without starting them.
func NewProcesses(t testing.TB, n int, flags ...string) *Processes {
	t.Helper()
	if testing.Short() {
		t.Skip("starts processes")
	}
	c := &Processes{owner: owner{t}}
	// Create the directory before Finish is registered as a cleanup, so that it is removed after Finish has
	// run.
	dir := t.TempDir()
	var peers []string
	addresses := ports.Addresses(t, 2*n)
	for i := range n {
		peers = append(peers, fmt.Sprintf("n%d=%s", i+1, addresses[i]))
	}
	for i := range n {
		id := fmt.Sprintf("n%d", i+1)
		listen := addresses[n+i]
		_, port, _ := strings.Cut(listen, ":")
		p := c.Add(id, "http://"+listen)
		p.Dir, p.peer = filepath.Join(dir, id), addresses[i]
		p.AddFlags("--node-id", id, "--port", port, "--data-dir", p.Dir, "--peers", strings.Join(peers, ","))
		p.AddFlags(flags...)
		if _, test := t.(*testing.T); test {
			// Limit the log to save disk space. By default, each node preallocates 64 MiB.
			p.AddEnv("RAFT_LOG_MAX_BYTES=67108864")
		}
	}
	return c
}

// Add adds a process without any setting, and does not start it. The caller must configure it to have the given id,
// and to serve its API at url.
func (c *Processes) Add(id, url string) *Process {
	c.t.Helper()
	p := &Process{ID: id, URL: url, Client: NewClient(url), owner: c.owner, log: NewLog(c.t)}
	p.program, p.args = Program(c.t), []string{"serve"}
	c.nodes = append(c.nodes, p)
	return p
}

// Nodes returns all nodes, whether they are up or down, in the order in which they were added.
func (c *Processes) Nodes() []*Process { return slices.Clone(c.nodes) }

// Start starts all nodes and waits until they are ready. It makes Finish a cleanup of the test.
func (c *Processes) Start() {
	c.t.Helper()
	c.t.Cleanup(c.Finish)
	for _, p := range c.nodes {
		p.Start()
	}
	c.WaitReady()
}

// WaitReady waits until every node that is up is ready.
func (c *Processes) WaitReady() {
	c.t.Helper()
	for _, p := range c.Up() {
		clienttest.WaitFor(c.t, p.ID+" to be ready", func() error {
			if !p.Up() {
				c.t.Fatalf("%s has ended: %v", p.ID, p.err)
			}
			ok, why := p.Ready(context.Background())
			if strings.Contains(why, p.ID+" has halted") {
				c.t.Fatalf("%s will not become ready: %s", p.ID, why)
			}
			if !ok {
				return errors.New(why)
			}
			return nil
		})
	}
}

// Up returns the nodes that are up.
func (c *Processes) Up() []*Process {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(p *Process) bool { return !p.Up() })
}

// Leader waits until a running node reports a leader that is also running, and returns that leader.
func (c *Processes) Leader() *Process {
	c.t.Helper()
	var leader *Process
	clienttest.WaitFor(c.t, "a leader", func() error {
		for _, p := range c.Up() {
			v, err := p.Cluster(RequestContext(c.t))
			if err != nil || v.Leader == nil {
				continue
			}
			for _, l := range c.Up() {
				if l.ID == *v.Leader {
					leader = l
					return nil
				}
			}
		}
		return ErrNotYet
	})
	return leader
}

// Roles is like Cluster.Roles, for the nodes that are up.
func (c *Processes) Roles() (leader *Process, followers []*Process) {
	c.t.Helper()
	leader = c.Leader()
	return leader, slices.DeleteFunc(c.Up(), func(p *Process) bool { return p == leader })
}

// Followers returns the nodes that are up and do not lead.
func (c *Processes) Followers() []*Process {
	c.t.Helper()
	_, followers := c.Roles()
	return followers
}

// Finish compares the nodes that are up and kills them.
func (c *Processes) Finish() {
	nodes := map[string]*Client{}
	for _, p := range c.Up() {
		_ = p.cmd.Process.Signal(syscall.SIGCONT)
		nodes[p.ID] = p.Client
	}
	if !c.t.Failed() && len(nodes) > 0 {
		c.WaitReady()
		CompareNodes(c.t, nodes)
	}
	c.KillAll()
}

// KillAll kills all nodes without comparing them.
func (c *Processes) KillAll() {
	for _, p := range c.nodes {
		p.Client.Close()
		if p.Up() {
			p.Kill()
		}
	}
}

// URLs returns the base URLs of all nodes.
func (c *Processes) URLs() (urls []string) {
	for _, node := range c.nodes {
		urls = append(urls, node.URL)
	}
	return urls
}

// AddReplica adds a process that joins as a read replica when it is started.
func (c *Processes) AddReplica(id string) *Process {
	first := c.nodes[0]
	addresses := ports.Addresses(c.t, 2)
	_, port, _ := strings.Cut(addresses[0], ":")
	p := c.Add(id, "http://"+addresses[0])
	p.Dir, p.peer = filepath.Join(c.t.TempDir(), id), addresses[1]
	p.SetProgram(first.Program())
	p.AddFlags("--node-id", id, "--port", port, "--data-dir", p.Dir, "--sqlite-enabled",
		"--cluster-addr", p.peer, "--join", first.peer, "--non-voter")
	return p
}

// Separate routes the traffic between the nodes over simulated links with the delay and bandwidth of shape.
// It must be called before the nodes start.
func (c *Processes) Separate(shape wan.Shape) *wan.Network {
	c.t.Helper()
	bound := ports.Addresses(c.t, len(c.nodes))
	network := wan.New(shape)
	c.t.Cleanup(network.Close)
	for i, p := range c.nodes {
		p.AddFlags("--cluster-bind", bound[i])
		if err := network.Add(p.ID, p.peer, bound[i]); err != nil {
			c.t.Fatal(err)
		}
	}
	return network
}
