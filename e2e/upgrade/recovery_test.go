package upgrade

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/release"
)

// In stalePlansRelease, copyTasks misses the task that is done if it has the plan for open tasks.
const (
	createTasks = `CREATE TABLE tasks(id INTEGER PRIMARY KEY, archived, status, due);
		CREATE INDEX open_tasks ON tasks(due) WHERE archived=0 AND status='open';
		INSERT INTO tasks VALUES(1, 0, 'open', 1), (2, 0, 'done', 2);
		CREATE TABLE copied(id)`
	copyTasks = "INSERT INTO copied SELECT id FROM tasks WHERE archived=? AND status=? ORDER BY due"
)

// TestReleaseRecovery recovers clusters and backups that the stale plans of version 0.5.0 have spoiled.
func TestReleaseRecovery(t *testing.T) {
	before, now := release.BuildCommit(t, stalePlansRelease), release.Current(t)
	for name, test := range map[string]func(t *testing.T, before, now release.Tree){
		"log that does not replay": rebuildPastSpoiledLog,
		"both followers halted":    restoreWithoutQuorum,
		"snapshot of every node":   snapshotAfterUpgrade,
		"exact restore":            restoreWithRehearsals,
	} {
		t.Run(name, func(t *testing.T) { test(t, before, now) })
	}
}

// rebuildPastSpoiledLog upgrades a cluster whose halted member would halt again if it replayed the leader's log.
func rebuildPastSpoiledLog(t *testing.T, before, now release.Tree) {
	q := startJobQueue(t, 3, before)
	leader, other, halted := q.Nodes()[0], q.Nodes()[1], q.Nodes()[2]
	q.forgetPlan(leader, other)
	harness.WaitReadyz(t, halted.Client, false, "has halted")
	q.SkipTo(now.Program())
	harness.WaitReadyz(t, leader.Client, true, "")
	harness.WaitReadyz(t, other.Client, true, "")
	harness.WaitReadyz(t, halted.Client, false, "has halted")
	leader.Run("cluster", "rebuild", halted.ID, "--endpoints", leader.URL)
	harness.WaitReadyz(t, halted.Client, true, "")
	expectCopied(q.Processes, "1,2")
	q.work()
}

// restoreWithoutQuorum follows the manual after both followers have halted: a backup of the old leader becomes a
// cluster of this version.
func restoreWithoutQuorum(t *testing.T, before, _ release.Tree) {
	q := startJobQueue(t, 3, before)
	defer q.KillAll()
	leader := q.Nodes()[0]
	q.forgetPlan(leader)
	for _, p := range q.Nodes()[1:] {
		harness.WaitReadyz(t, p.Client, false, "has halted")
	}
	file := filepath.Join(t.TempDir(), "backup")
	leader.Run("backup", file, "--endpoints", leader.URL)
	expectCopied(restoreProcesses(t, file), "1,2")
}

// snapshotAfterUpgrade checks that every node of an idle cluster takes a snapshot once the last node is upgraded.
// Until then, the upgraded nodes must refuse writes, and must be able to return to the old version.
func snapshotAfterUpgrade(t *testing.T, before, now release.Tree) {
	q := startJobQueue(t, 3, before)
	q.createTasks()
	first := q.Nodes()[0]
	q.Replace(first, now.Program())
	q.Replace(q.Nodes()[1], now.Program())
	first.Run("cluster", "lead", first.ID, "--endpoints", first.URL)
	for _, p := range q.Nodes()[:2] {
		_, err := p.Exec(t, "DELETE FROM tasks")
		if err == nil || !strings.Contains(err.Error(), "update "+q.Nodes()[2].ID+" (version ") {
			t.Fatalf("a write through %s returns %v, want a refusal that names the old member", p.ID, err)
		}
	}
	q.Replace(first, before.Program())
	q.Replace(first, now.Program())
	if _, err := q.Nodes()[2].Exec(t, "DELETE FROM tasks"); err != nil {
		t.Fatal(err)
	}
	older := map[string]bool{}
	for _, p := range q.Nodes() {
		for _, name := range snapshotDirs(p) {
			older[name] = true
		}
	}
	q.Replace(q.Nodes()[2], now.Program())
	for _, p := range q.Nodes() {
		clienttest.WaitFor(t, "a new snapshot of "+p.ID, func() error {
			for _, name := range snapshotDirs(p) {
				if !older[name] {
					return nil
				}
			}
			return harness.ErrNotYet
		})
	}
}

// restoreWithRehearsals restores a log in which a statement ran with the plan that the rehearsal of a later
// statement had left behind.
func restoreWithRehearsals(t *testing.T, before, _ release.Tree) {
	q := startJobQueue(t, 1, before)
	q.createTasks()
	done := client.Statement{SQL: copyTasks, Params: []any{0, "done"}}
	archived := client.Statement{SQL: copyTasks, Params: []any{1, "done"}} // This forces a new plan.
	open := client.Statement{SQL: copyTasks, Params: []any{0, "open"}}
	if _, err := q.db.ExecAll(harness.RequestContext(t), done, archived, open); err != nil {
		t.Fatal(err)
	}
	expectCopied(q.Processes, "1")
	q.Nodes()[0].Stop()
	expectCopied(restoreProcesses(t, q.backup), "1")
}

func (q *jobQueue) createTasks() {
	q.T().Helper()
	if _, err := q.db.Script(harness.RequestContext(q.T()), createTasks, nil); err != nil {
		q.T().Fatal(err)
	}
}

// forgetPlan restarts the given nodes between two runs of copyTasks, and makes the first of them the leader. Only
// these nodes copy both tasks. The other nodes, and every replay of the log, miss the second task.
func (q *jobQueue) forgetPlan(nodes ...*harness.Process) {
	q.T().Helper()
	leader := nodes[0]
	q.createTasks()
	if _, err := leader.Exec(q.T(), copyTasks, 0, "open"); err != nil {
		q.T().Fatal(err)
	}
	expectCopied(q.Processes, "1")
	for _, p := range nodes {
		p.Stop()
		p.Start()
		q.WaitReady()
	}
	leader.Run("cluster", "lead", leader.ID, "--endpoints", leader.URL)
	if _, err := leader.Exec(q.T(), copyTasks, 0, "done"); err != nil {
		q.T().Fatal(err)
	}
}

// expectCopied checks the ids in the table copied on every node.
func expectCopied(c *harness.Processes, ids string) {
	c.T().Helper()
	for _, p := range c.Nodes() {
		if got := p.Query(c.T(), "SELECT group_concat(id) ids FROM copied", 0); got != `[{"ids":"`+ids+`"}]` {
			c.T().Fatalf("%s has copied %s, want %s", p.ID, got, ids)
		}
	}
}

// restoreProcesses starts three nodes from a backup.
func restoreProcesses(t *testing.T, backup string) *harness.Processes {
	t.Helper()
	c := harness.NewProcesses(t, 3, "--sqlite-enabled")
	c.Nodes()[0].Run("restore", backup, "--data-dir", c.Nodes()[0].Dir)
	c.Start()
	return c
}

// snapshotDirs returns the directories of the node's complete snapshots.
func snapshotDirs(p *harness.Process) []string {
	names, _ := filepath.Glob(filepath.Join(p.Dir, "raft", "snapshots", "*[0-9]"))
	return names
}
