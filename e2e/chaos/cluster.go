package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/authority"
	"github.com/kissvdb/kissvdb/e2e/check"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/disk"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node"
)

// platform runs the nodes: as processes of this machine, or inside a simulation.
type platform interface {
	// start starts a node that writes its log to a file.
	start(config nodeConfig, env environment, log *os.File) (instance, error)
	// addresses reserves n addresses to listen on.
	addresses(n int) ([]string, error)
	// dial connects a client to a node.
	dial(ctx context.Context, network, address string) (net.Conn, error)
	// mount mounts on dir a simulated disk that can lose unsynced data. It returns disk.ErrUnavailable if
	// the platform has no such disks.
	mount(dir string) (*disk.Disk, error)
	// restored is called while all nodes are down, before they start as a restored cluster.
	restored()
	// stalls returns the faults that block the storage of a node of c while its network works.
	stalls(c *cluster) []lastingFault
	// catchUpTime returns how long a node may need to copy and apply a backlog over links without faults.
	catchUpTime(backlog) time.Duration
}

// instance is one run of a node, from its start to its exit.
type instance interface {
	// signal handles SIGKILL, SIGQUIT, SIGTERM, SIGSTOP and SIGCONT.
	signal(syscall.Signal) error
	configure(environment)
	// wait waits for the exit. After SIGTERM it returns nil, unless the shutdown failed.
	wait() error
}

// cluster manages the nodes of one chaos run.
type cluster struct {
	platform platform
	tuning   tuning
	dir      string
	nodes    []*member
	// authority signs the nodes' certificates.
	authority *authority.Authority
	// disks maps node ids to simulated disks. It is empty if the platform has none.
	disks map[string]*disk.Disk
	// history records the operations of all clients.
	history *check.History

	// faultClients counts the extra clients that were started as part of an injected fault.
	faultClients atomic.Int64
	// transactions lets a fault keep the regular clients from running open SQL transactions.
	transactions turnstile

	// epochs has one element for each time that the cluster was restored from a backup. The element holds the
	// event stream that preceded the restore.
	epochs []epoch
	// id is the current cluster id, which changes with each restore.
	id string
	// origin is the stream offset at which the cluster started after its last restore. All events since that
	// restore have higher offsets.
	origin         uint64
	slowestRestore time.Duration

	// skewed is held while the clock of one node is wrong.
	skewed sync.Mutex
	// lastSkewed is the node whose clock was last set wrong. It is guarded by skewed.
	lastSkewed *member
	// restores counts the restores. It is incremented while all nodes are down.
	restores atomic.Int32
	// rebooted is the time of the last restore or reboot, either of which interrupts monotonic clocks.
	rebooted atomic.Pointer[time.Time]
}

// bootstrap starts n nodes that found a cluster, with their data and logs in dir.
func bootstrap(p platform, t tuning, dir string, n int) (*cluster, error) {
	addresses, err := p.addresses(2 * n)
	if err != nil {
		return nil, err
	}
	var peers []node.Peer
	for i := range n {
		peers = append(peers, node.Peer{ID: fmt.Sprintf("n%d", i+1), Address: addresses[i]})
	}
	c := &cluster{platform: p, tuning: t, dir: dir, disks: map[string]*disk.Disk{}}
	if c.authority, _, err = authority.Open(dir); err != nil {
		return nil, err
	}
	if err := c.startFounders(peers, addresses[n:]); err != nil {
		return nil, errors.Join(err, c.close(false))
	}
	return c, nil
}

// startFounders starts the founding nodes and waits until they are ready.
func (c *cluster) startFounders(peers []node.Peer, listen []string) error {
	for i, peer := range peers {
		data, err := c.mount(peer.ID)
		if err != nil {
			return err
		}
		config := nodeConfig{
			ID: peer.ID, Dir: data, RealDisk: c.disks[peer.ID] != nil,
			Address: peer.Address, Listen: listen[i], Peers: peers, Tuning: c.tuning,
		}
		// Make the nodes take their snapshots at different log positions.
		config.Tuning.SnapshotEntries <<= i
		p, err := c.add(config)
		if err != nil {
			return err
		}
		c.nodes = append(c.nodes, p)
	}
	err := eventually(recoveryTimeout, "a cluster to be founded", func(ctx context.Context) error {
		view, err := c.nodes[0].Cluster(ctx)
		c.id = view.Cluster
		if err == nil && c.id == "" {
			return errors.New("the cluster has no id yet")
		}
		return errors.Join(c.exited(), err)
	})
	if err != nil {
		return err
	}
	return c.waitReady()
}

// add starts a node with its own certificate and log file.
func (c *cluster) add(config nodeConfig) (*member, error) {
	own := filepath.Join(c.dir, config.host())
	config.Backup = c.backup()
	if c.tuning.TLS {
		config.Certs = own + ".certs"
		if _, _, err := c.authority.Provide(config.Certs, config.ID, nil, 24*time.Hour, false); err != nil {
			return nil, err
		}
	}
	log, err := os.OpenFile(own+".log", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	p := &member{
		Client:   &harness.Client{URL: "http://" + config.Listen, Key: apiKey, HTTP: c.httpClient()},
		platform: c.platform, config: config, log: log,
		environment: environment{Links: map[string]link{}, Capacity: ampleSpace},
	}
	return p, p.start()
}

// httpClient returns a client with its own connections to the nodes.
func (c *cluster) httpClient() *http.Client {
	return &http.Client{Transport: &http.Transport{
		DialContext:         c.platform.dial,
		MaxIdleConnsPerHost: 64,
		DisableCompression:  c.tuning.Uncompressed,
	}}
}

// close kills all nodes. If dump is set, they first write their goroutines' stacks to their logs.
func (c *cluster) close(dump bool) error {
	signal := syscall.SIGKILL
	if dump {
		signal = syscall.SIGQUIT
	}
	for _, p := range c.nodes {
		if p.signal(signal) == nil {
			<-p.done
		}
		p.release()
	}
	return c.unmount()
}

// others returns all nodes but p.
func (c *cluster) others(p *member) []*member { return without(c.nodes, p) }

// without returns a copy of nodes that lacks p.
func without(nodes []*member, p *member) []*member {
	return slices.DeleteFunc(slices.Clone(nodes), func(other *member) bool { return other == p })
}

// exited returns an error if a node has exited unexpectedly.
func (c *cluster) exited() error {
	for _, p := range c.nodes {
		if !p.up() {
			return p.exitError()
		}
	}
	return nil
}

// recoveryTimeout is how long a cluster may take to recover after a fault.
const recoveryTimeout = 60 * time.Second

// eventually calls check until it returns nil or errExited, or the timeout expires.
func eventually(timeout time.Duration, what string, check func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	var last error
	for backoff := 20 * time.Millisecond; ; backoff = min(backoff*3/2, 250*time.Millisecond) {
		err := check(ctx)
		if err == nil || errors.Is(err, errExited) {
			return err
		}
		// After the deadline, err would only say that ctx has expired, so keep the error of the previous
		// attempt.
		if last == nil || ctx.Err() == nil {
			last = err
		}
		if !task.Sleep(ctx, backoff) {
			return fmt.Errorf("waited %s for %s: %w", timeout, what, last)
		}
	}
}

// waitReady waits until every node is up, ready, and a voter in the same cluster.
func (c *cluster) waitReady() error {
	for _, p := range c.nodes {
		err := eventually(recoveryTimeout, p.config.ID+" to be ready", func(ctx context.Context) error {
			return errors.Join(c.exited(), p.healthy(ctx), c.checkVoters(ctx, p))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// checkVoters returns an error unless p reports the expected cluster id and lists all nodes as voters.
func (c *cluster) checkVoters(ctx context.Context, p *member) error {
	view, err := p.Cluster(ctx)
	if err != nil {
		return err
	}
	if view.Cluster != c.id {
		return fmt.Errorf("it is in a second cluster, %q", view.Cluster)
	}
	return each(c.nodes, func(one *member) error {
		if !votes(view, one) {
			return fmt.Errorf("%s is running, but is not a voter", one.config.ID)
		}
		return nil
	})
}

// votes reports whether view lists p as a voter.
func votes(view harness.ClusterView, p *member) bool {
	for _, m := range view.Members {
		if m.ID == p.config.ID {
			return m.Voter
		}
	}
	return false
}

// waitWrite waits until a write that was sent after the given time is acknowledged.
func (c *cluster) waitWrite(timeout time.Duration, since time.Time) error {
	err := eventually(timeout, "writes to resume", func(context.Context) error {
		for _, op := range slices.Backward(c.history.Ops()) {
			if c.history.Began.Add(op.End).Before(since) {
				break
			}
			if op.Read == nil && op.Outcome == check.Done && c.history.Began.Add(op.Call).After(since) {
				return nil
			}
		}
		return errors.New("none was acknowledged")
	})
	if err != nil {
		return errors.Join(c.exited(), err)
	}
	return nil
}

// leader returns the leader according to the first node that has one, or nil.
func (c *cluster) leader() *member {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	return c.leaderAccordingTo(ctx, c.nodes)
}

// leaderAccordingTo returns the leader according to the first witness that names one, or nil.
func (c *cluster) leaderAccordingTo(ctx context.Context, witnesses []*member) *member {
	for _, p := range witnesses {
		view, err := p.Cluster(ctx)
		if err != nil || view.Leader == nil {
			continue
		}
		for _, l := range c.nodes {
			if l.config.ID == *view.Leader {
				return l
			}
		}
	}
	return nil
}
