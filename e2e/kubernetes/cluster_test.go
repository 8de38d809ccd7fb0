package kubernetes

import (
	"crypto/rand"
	"flag"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	apps "k8s.io/api/apps/v1"
)

var image = flag.String("image", "", "the `image` to run the rendered chart with; empty = skip that")

// cluster simulates Kubernetes on an isolated Docker network. Instead of DNS, the containers share a hosts
// file, which Go programs cache for five seconds.
type cluster struct {
	t            *testing.T
	dir, network string
	began        time.Time

	values      []string // the Helm values of the release
	release     release
	pods        map[string]*pod // the running pods, by name
	down        string          // a pod that is not started, as if no machine were free
	names       map[string]netip.Addr
	lastAddress netip.Addr
}

func newCluster(t *testing.T) *cluster {
	if *image == "" {
		t.Skip("needs -image")
	}
	c := &cluster{
		t: t, dir: t.TempDir(), network: "kissvdb-chart-" + strings.ToLower(rand.Text()[:8]), began: time.Now(),
		pods: map[string]*pod{}, names: map[string]netip.Addr{},
	}
	// Docker accepts fixed addresses only in an explicitly configured subnet. So let Docker choose a free
	// subnet, and then create the network again with that subnet.
	c.docker("network", "create", "--internal", c.network)
	subnet := c.docker("network", "inspect", "--format", "{{(index .IPAM.Config 0).Subnet}}", c.network)
	c.docker("network", "rm", c.network)
	c.docker("network", "create", "--internal", "--subnet", subnet, c.network)
	t.Cleanup(c.close)
	// The first address of the subnet belongs to the gateway.
	c.lastAddress = netip.MustParsePrefix(subnet).Addr().Next()
	c.publish("localhost", netip.MustParseAddr("127.0.0.1"))
	return c
}

func (c *cluster) close() {
	for container := range strings.FieldsSeq(c.docker("ps", "--all", "--filter", "name="+c.network, "--format", "{{.Names}}")) {
		if c.t.Failed() {
			c.t.Logf("%s:\n%s", container, c.docker("logs", "--tail", "40", container))
		}
		c.docker("rm", "--force", "--volumes", container)
	}
	c.docker("network", "rm", c.network)
}

func (c *cluster) docker(args ...string) string {
	c.t.Helper()
	out, err := docker(args...)
	must(c.t, err)
	return out
}

// docker runs docker with args and returns its output. If the command fails, the error includes the output.
func docker(args ...string) (string, error) {
	out, err := exec.Command("docker", args...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("docker %s: %w\n%s", strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out)), nil
}

func (c *cluster) eventually(what string, holds func() bool) {
	c.t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !holds(); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(deadline) {
			c.t.Fatalf("not in time: %s", what)
		}
	}
}

func (c *cluster) hostsFile() string { return filepath.Join(c.dir, "hosts") }

func (c *cluster) publish(host string, address netip.Addr) {
	c.names[host] = address
	var hosts []byte
	for host, address := range c.names {
		hosts = fmt.Appendln(hosts, address, host)
	}
	// Rewrite the hosts file in place, because it is mounted into the containers. Do not truncate it, or a
	// reader might find it empty. No old text remains at the end, because addresses are assigned in
	// ascending order and the content therefore never gets shorter.
	f, err := os.OpenFile(c.hostsFile(), os.O_WRONLY|os.O_CREATE, 0o644)
	must(c.t, err)
	defer f.Close()
	_, err = f.Write(hosts)
	must(c.t, err)
}

// upgrade installs or upgrades the release, as the controller of StatefulSets with parallel pod
// management does: it deletes all surplus pods at once, starts all missing ones, and replaces
// outdated ones from the highest ordinal down. It returns when all pods are ready.
func (c *cluster) upgrade(values ...string) {
	c.t.Helper()
	c.t.Logf("after %.0f s: %s", time.Since(c.began).Seconds(), values[len(values)-1])
	repository, tag, _ := strings.Cut(*image, ":")
	c.values = append(values, fmt.Sprintf("image: {repository: %q, tag: %q}", repository, tag))
	c.release = c.release.upgrade(c.t, c.values...)
	wanted := map[string]*apps.StatefulSet{}
	for _, set := range all[*apps.StatefulSet](c.release) {
		for ordinal := range *set.Spec.Replicas {
			wanted[fmt.Sprintf("%s-%d", set.Name, ordinal)] = set
		}
	}
	delete(wanted, c.down)
	c.terminate(slices.DeleteFunc(slices.Collect(maps.Values(c.pods)), func(p *pod) bool { return wanted[p.name] != nil })...)
	names := slices.Sorted(maps.Keys(wanted))
	slices.Reverse(names)
	for _, name := range names {
		if c.pods[name] == nil {
			c.start(wanted[name], name)
		}
	}
	for _, name := range names {
		if set := wanted[name]; !reflect.DeepEqual(c.pods[name].template, &set.Spec.Template) {
			c.terminate(c.pods[name])
			c.start(set, name)
		}
		c.eventually(name+" is ready", c.pods[name].ready)
	}
}
