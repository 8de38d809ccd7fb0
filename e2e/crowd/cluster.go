package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// node is a KissVDB node in a container.
type node struct {
	id, container string
	address       string // the address of the API in the container's network
	pid           int

	peakBytes int           // the highest resident memory while the node was watched
	slowest   time.Duration // the longest small request while the node was watched
}

func (n *node) url() string { return "http://" + n.address }

// cluster is three containers in a network of their own.
type cluster struct {
	network    string
	containers []string
	// nodes holds the nodes that must be running. The first is the leader, until the test kills it.
	nodes []*node
}

// start starts the containers, and waits until each of them accepts writes.
func (c *cluster) start(ctx context.Context, image string) error {
	if _, err := docker("network", "create", c.network); err != nil {
		return err
	}
	for _, id := range []string{"n1", "n2", "n3"} {
		if err := c.add(id, image); err != nil {
			return err
		}
	}
	if err := c.awaitWrites(ctx); err != nil {
		return err
	}
	reply, err := call(ctx, "GET", c.nodes[0].url()+"/v1/cluster", "")
	if err != nil {
		return err
	}
	var view struct{ Leader string }
	if err := json.Unmarshal(reply, &view); err != nil {
		return err
	}
	leader := slices.IndexFunc(c.nodes, func(n *node) bool { return n.id == view.Leader })
	if leader < 0 {
		return fmt.Errorf("the cluster has lost its leader before the test: %s", reply)
	}
	c.nodes[0], c.nodes[leader] = c.nodes[leader], c.nodes[0]
	return nil
}

func (c *cluster) add(id, image string) error {
	container, err := docker("create", "--network", c.network, "--network-alias", id,
		"--memory", "512m", "--memory-swap", "512m", "--env", "GOMEMLIMIT=460MiB", image,
		"serve", "--node-id", id, "--peers", "n1=n1:9918,n2=n2:9918,n3=n3:9918", "--insecure-peers",
		"--advertise-url", "http://"+id+":9917", "--sqlite-enabled")
	if err != nil {
		return err
	}
	c.containers = append(c.containers, container)
	if _, err := docker("start", container); err != nil {
		return err
	}
	state, err := docker("inspect", "--format", "{{.State.Pid}} {{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", container)
	if err != nil {
		return err
	}
	n := &node{id: id, container: container}
	if _, err := fmt.Sscan(state, &n.pid, &n.address); err != nil {
		return fmt.Errorf("%s has not started: %w\n%s", id, err, n.log())
	}
	n.address += ":9917"
	c.nodes = append(c.nodes, n)
	return nil
}

// awaitWrites waits until each node has acknowledged a write, and has therefore applied all earlier writes.
func (c *cluster) awaitWrites(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, deadline)
	defer cancel()
	for _, n := range c.nodes {
		for tick := time.Tick(probeInterval); ; <-tick {
			_, err := call(ctx, "PUT", n.url()+smallKey, smallValue)
			if err == nil {
				break
			}
			if ctx.Err() != nil {
				return fmt.Errorf("%s accepts no write: %w\n%s", n.id, err, n.log())
			}
		}
	}
	return nil
}

// killLeader kills the leader's container, and waits until the other nodes accept writes.
func (c *cluster) killLeader(ctx context.Context) error {
	if _, err := docker("kill", c.nodes[0].container); err != nil {
		return err
	}
	c.nodes = c.nodes[1:]
	return c.awaitWrites(ctx)
}

// checkContainers returns an error if a node has ended, or if a process in its container was killed for lack
// of memory. The containers have no restart policy, so a node that has ended stays down.
func (c *cluster) checkContainers() error {
	var errs []error
	for _, n := range c.nodes {
		state, err := docker("inspect", "--format", "{{.State.Status}}, out of memory: {{.State.OOMKilled}}", n.container)
		if err == nil && state != "running, out of memory: false" {
			err = fmt.Errorf("the container of %s has not survived (%s)\n%s", n.id, state, n.log())
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// measured describes the worst figures of the nodes.
func (c *cluster) measured() string {
	var peakBytes int
	var slowest time.Duration
	for _, n := range c.nodes {
		peakBytes, slowest = max(peakBytes, n.peakBytes), max(slowest, n.slowest)
	}
	return fmt.Sprintf("a node used at most %d MiB, and a small request took at most %s",
		peakBytes>>20, slowest.Round(time.Millisecond))
}

// remove removes the containers, their volumes and the network.
func (c *cluster) remove() error {
	var errs []error
	for _, container := range c.containers {
		_, err := docker("rm", "--force", "--volumes", container)
		errs = append(errs, err)
	}
	_, err := docker("network", "rm", c.network)
	return errors.Join(append(errs, err)...)
}

// residentBytes returns the memory of the node without mapped files, or zero if the node has ended.
func (n *node) residentBytes() int {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.pid))
	_, line, _ := strings.Cut(string(status), "RssAnon:")
	var kiB int
	_, _ = fmt.Sscan(line, &kiB)
	return kiB << 10
}

// log returns the end of the node's log, or the reason why Docker cannot show it.
func (n *node) log() []byte {
	out, _ := exec.Command("docker", "logs", "--tail", "10", n.container).CombinedOutput()
	return out
}

// docker runs docker with args and returns its output.
func docker(args ...string) (string, error) {
	out, err := exec.Command("docker", args...).Output()
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("docker %s: %s", args[0], failed.Stderr)
	}
	return strings.TrimSpace(string(out)), err
}
