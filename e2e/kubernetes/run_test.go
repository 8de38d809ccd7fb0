package kubernetes

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	core "k8s.io/api/core/v1"
)

// TestLifeOfARelease installs the chart, scales it while a client writes, and restores its backup.
func TestLifeOfARelease(t *testing.T) {
	const values = "{drainSeconds: 0, backup: {to: /backup, claim: backups}}"
	c := newCluster(t)
	c.upgrade(values, "replicaCount: 3")
	c.expectMembers("0 1 2")
	finish := c.startClient()

	c.upgrade(values, "{replicaCount: 5, readReplicas: 1}")
	c.expectMembers("0 1 2 3 4 read-0(no vote)")

	// The two pods that are left are no majority of five, and are ready only if they have one.
	c.down = "kissvdb-1"
	c.remove(c.pods[c.down])
	c.upgrade(values, "replicaCount: 3")
	c.expectMembers("0 1 2")

	// The removed pods return with their volumes, and the others are restarted.
	c.down = ""
	c.upgrade(values, "{replicaCount: 5, env: {MAX_K: 500}}")
	c.expectMembers("0 1 2 3 4")
	finish()
	c.kissvdb("verify")

	const count = "SELECT count(*) FROM visits"
	rows := c.kissvdb("sql", count)
	c.upgrade(values, "{replicaCount: 3, env: {MAX_K: 500}}") // the others would try in vain to give up their votes
	c.upgrade(values, "replicaCount: 0")
	must(t, os.RemoveAll(filepath.Join(c.dir, "pods")))
	c.release = nil
	c.upgrade(values, "restore: {from: /backup}")
	c.expectMembers("0 1 2")
	expect(t, "restored rows", c.kissvdb("sql", count), rows)
}

// kissvdb runs a command in the first pod.
func (c *cluster) kissvdb(args ...string) string {
	c.t.Helper()
	return c.docker(slices.Concat([]string{"exec", c.pods["kissvdb-0"].container, "/kissvdb"}, args)...)
}

// expectMembers waits until the cluster has these members, which are named without the release.
func (c *cluster) expectMembers(want string) {
	c.t.Helper()
	c.eventually("the members are "+want, func() bool {
		var status struct {
			Members []struct {
				ID    string
				Voter bool
			}
		}
		must(c.t, json.Unmarshal([]byte(c.kissvdb("status", "-o", "json")), &status))
		var members []string
		for _, m := range status.Members {
			name := strings.TrimPrefix(m.ID, releaseName+"-")
			if !m.Voter {
				name += "(no vote)"
			}
			members = append(members, name)
		}
		slices.Sort(members)
		return strings.Join(members, " ") == want
	})
}

// startClient starts e2e/compose, which writes to all models and follows the stream. finish stops
// it, and fails if a write has failed, or is missing or doubled on a pod that ran at the start.
func (c *cluster) startClient() (finish func()) {
	program, container := filepath.Join(c.dir, "client"), c.network+"-client"
	build := exec.Command("go", "-C", "../..", "build", "-o", program, "./e2e/compose")
	build.Env, build.Stderr = append(os.Environ(), "CGO_ENABLED=0"), c.t.Output()
	must(c.t, build.Run())
	c.lastAddress = c.lastAddress.Next()
	args := []string{
		"run", "--detach", "--name", container, "--network", c.network, "--ip", c.lastAddress.String(), "--no-healthcheck",
		"--volume", c.hostsFile() + ":/etc/hosts:ro", "--volume", program + ":/client:ro", "--entrypoint", "/client",
		"--env", "RUSTKISS_API_KEY=" + string(find[*core.Secret](c.t, c.release, "kissvdb-api-key").Data["api-key"]), *image,
	}
	for p := range maps.Values(c.pods) {
		args = append(args, fmt.Sprintf("http://%s:9917", p.host()))
	}
	c.docker(args...)
	return func() {
		c.docker("stop", "-t", "180", container)
		c.t.Log(c.docker("logs", container))
		expect(c.t, "exit code of the client", c.docker("wait", container), "0")
	}
}
