package kubernetes

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	core "k8s.io/api/core/v1"
)

// values holds the Helm values that the tests share. The backup goes to a volume. The pause between pod
// restarts is five seconds, because pods cache host names for that long.
const values = "{drainSeconds: 0, minReadySeconds: 5, backup: {to: /backup, claim: backups}}"

// TestScaleAndUpdate scales a release up and down and changes its settings while a client writes. It checks
// that the cluster has the expected members after each step, and that no write fails or is lost.
func TestScaleAndUpdate(t *testing.T) {
	c := newCluster(t)
	c.upgrade(values, "replicaCount: 3")
	c.expectMembers("0 1 2")
	finish := c.startClient()

	c.upgrade(values, "{replicaCount: 5, readReplicas: 1}")
	c.expectMembers("0 1 2 3 4 read-0(no vote)")

	// Scale down from five pods to three while one of these three is down. The two running pods are not a
	// majority of five, so they become ready only if the cluster has removed the other two members.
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
}

// TestBackup uses the backup to undo an accidental drop, and to restore the data into a new Helm release.
func TestBackup(t *testing.T) {
	const books = "SELECT group_concat(title) FROM books"
	c := newCluster(t)
	c.upgrade(values, "replicaCount: 3")
	c.kissvdb("sql", "CREATE TABLE books(title); INSERT INTO books VALUES ('Ficciones')")
	c.kissvdb("sql", "DROP TABLE books")
	c.undoDrop("sql/books")
	expect(t, "rows after the undo", c.query(books), "Ficciones")

	c.upgrade(values, "replicaCount: 0")
	c.deleteClaims("*")
	c.release = nil
	c.upgrade(values, "restore: {from: /backup}")
	c.expectMembers("0 1 2")
	expect(t, "restored rows", c.query(books), "Ficciones")
}

// undoDrop restores a dropped table or collection, which the argument names. It runs the chart's Job to find
// the point in the backup just before the drop, and runs the Job again to restore the data from that point.
func (c *cluster) undoDrop(part string) {
	c.t.Helper()
	var moment []string
	c.eventually("the backup has the drop", func() bool {
		log, err := c.runJob("backup", "log", "/backup", "--drops")
		// The command fails until the first backup exists.
		if err != nil {
			c.t.Log(err)
		}
		moment = regexp.MustCompile(`--to (\d+)\s.*DROPPED ` + part).FindStringSubmatch(log)
		return moment != nil
	})
	// A restore without --into must fail. Otherwise it would report success for a data directory that
	// disappears with the pod.
	if _, err := c.runJob("restore", "/backup"); err == nil || !strings.Contains(err.Error(), "is required") {
		c.t.Errorf("a whole restore in a Job: %v", err)
	}
	_, err := c.runJob("restore", "/backup", "--to", moment[1], "--only", part, "--into", "http://kissvdb:9917")
	must(c.t, err)
}

// query returns the only value of a query.
func (c *cluster) query(sql string) string {
	c.t.Helper()
	rows, err := csv.NewReader(strings.NewReader(c.kissvdb("sql", "-o", "csv", sql))).ReadAll()
	must(c.t, err)
	return rows[len(rows)-1][0]
}

// kissvdb runs a command in the first pod.
func (c *cluster) kissvdb(args ...string) string {
	c.t.Helper()
	return c.docker(slices.Concat([]string{"exec", c.pods["kissvdb-0"].container, "/kissvdb"}, args)...)
}

// expectMembers waits until the cluster has the members in want, whose names omit the release's prefix.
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

// startClient starts the program e2e/compose, which writes to all data models and follows the stream. The
// returned function stops the program, and fails the test if any write has failed, is missing, or was applied
// twice. Only the pods that were running when startClient was called are checked.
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
		args = append(args, fmt.Sprintf("http://%s:9917", p.host))
	}
	c.docker(args...)
	return func() {
		c.docker("stop", "-t", "180", container)
		c.t.Log(c.docker("logs", container))
		expect(c.t, "exit code of the client", c.docker("wait", container), "0")
	}
}
