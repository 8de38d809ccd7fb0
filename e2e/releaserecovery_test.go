package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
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
	before, now := buildCommit(t, stalePlansRelease), tree{bin: buildDir()}
	for name, test := range map[string]func(t *testing.T, before, now tree){
		"log that does not replay": rebuildPastSpoiledLog,
		"both followers halted":    restoreWithoutQuorum,
		"snapshot of every node":   snapshotAfterUpgrade,
		"exact restore":            restoreWithRehearsals,
	} {
		t.Run(name, func(t *testing.T) { test(t, before, now) })
	}
}

// rebuildPastSpoiledLog upgrades a cluster whose halted member would halt again if it replayed the leader's log.
func rebuildPastSpoiledLog(t *testing.T, before, now tree) {
	q := startJobQueue(t, 3, before)
	leader, other, halted := q.nodes[0], q.nodes[1], q.nodes[2]
	q.forgetPlan(leader, other)
	waitReadyz(t, halted.Client, false, "has halted")
	q.skipTo(now)
	waitReadyz(t, leader.Client, true, "")
	waitReadyz(t, other.Client, true, "")
	waitReadyz(t, halted.Client, false, "has halted")
	leader.command("cluster", "rebuild", halted.ID, "--endpoints", leader.URL)
	waitReadyz(t, halted.Client, true, "")
	q.expectCopied("1,2")
	q.work()
}

// restoreWithoutQuorum follows the manual after both followers have halted: a backup of the old leader becomes a
// cluster of this version.
func restoreWithoutQuorum(t *testing.T, before, _ tree) {
	q := startJobQueue(t, 3, before)
	defer q.end()
	leader := q.nodes[0]
	q.forgetPlan(leader)
	for _, p := range q.nodes[1:] {
		waitReadyz(t, p.Client, false, "has halted")
	}
	file := filepath.Join(t.TempDir(), "backup")
	leader.command("backup", file, "--endpoints", leader.URL)
	restoreProcesses(t, file).expectCopied("1,2")
}

// snapshotAfterUpgrade checks that every node of an idle cluster takes a snapshot once the last node is upgraded.
// Until then, the upgraded nodes must refuse writes, and must be able to return to the old version.
func snapshotAfterUpgrade(t *testing.T, before, now tree) {
	q := startJobQueue(t, 3, before)
	q.createTasks()
	first := q.nodes[0]
	q.replace(first, now)
	q.replace(q.nodes[1], now)
	first.command("cluster", "lead", first.ID, "--endpoints", first.URL)
	for _, p := range q.nodes[:2] {
		_, err := p.exec(t, "DELETE FROM tasks")
		if err == nil || !strings.Contains(err.Error(), "update "+q.nodes[2].ID+" (version ") {
			t.Fatalf("a write through %s returns %v, want a refusal that names the old member", p.ID, err)
		}
	}
	q.replace(first, before)
	q.replace(first, now)
	if _, err := q.nodes[2].exec(t, "DELETE FROM tasks"); err != nil {
		t.Fatal(err)
	}
	older := map[string]bool{}
	for _, p := range q.nodes {
		for _, name := range p.snapshotDirs() {
			older[name] = true
		}
	}
	q.replace(q.nodes[2], now)
	for _, p := range q.nodes {
		clienttest.WaitFor(t, "a new snapshot of "+p.ID, func() error {
			for _, name := range p.snapshotDirs() {
				if !older[name] {
					return nil
				}
			}
			return errNotYet
		})
	}
}

// restoreWithRehearsals restores a log in which a statement ran with the plan that the rehearsal of a later
// statement had left behind.
func restoreWithRehearsals(t *testing.T, before, _ tree) {
	q := startJobQueue(t, 1, before)
	q.createTasks()
	done := client.Statement{SQL: copyTasks, Params: []any{0, "done"}}
	archived := client.Statement{SQL: copyTasks, Params: []any{1, "done"}} // This forces a new plan.
	open := client.Statement{SQL: copyTasks, Params: []any{0, "open"}}
	if _, err := q.db.ExecAll(requestContext(t), done, archived, open); err != nil {
		t.Fatal(err)
	}
	q.expectCopied("1")
	q.nodes[0].stop()
	restoreProcesses(t, q.backup).expectCopied("1")
}

func (q *jobQueue) createTasks() {
	q.t.Helper()
	if _, err := q.db.Script(requestContext(q.t), createTasks, nil); err != nil {
		q.t.Fatal(err)
	}
}

// forgetPlan restarts the given nodes between two runs of copyTasks, and makes the first of them the leader. Only
// these nodes copy both tasks. The other nodes, and every replay of the log, miss the second task.
func (q *jobQueue) forgetPlan(nodes ...*Process) {
	q.t.Helper()
	leader := nodes[0]
	q.createTasks()
	if _, err := leader.exec(q.t, copyTasks, 0, "open"); err != nil {
		q.t.Fatal(err)
	}
	q.expectCopied("1")
	for _, p := range nodes {
		p.stop()
		p.Start()
		q.WaitReady()
	}
	leader.command("cluster", "lead", leader.ID, "--endpoints", leader.URL)
	if _, err := leader.exec(q.t, copyTasks, 0, "done"); err != nil {
		q.t.Fatal(err)
	}
}

// expectCopied checks the ids in the table copied on every node.
func (c *Processes) expectCopied(ids string) {
	c.t.Helper()
	for _, p := range c.nodes {
		if got := p.query(c.t, "SELECT group_concat(id) ids FROM copied", 0); got != `[{"ids":"`+ids+`"}]` {
			c.t.Fatalf("%s has copied %s, want %s", p.ID, got, ids)
		}
	}
}

// restoreProcesses starts three nodes from a backup.
func restoreProcesses(t *testing.T, backup string) *Processes {
	t.Helper()
	c := newProcesses(t, 3, "--sqlite-enabled")
	c.nodes[0].command("restore", backup, "--data-dir", c.nodes[0].Dir)
	c.start()
	return c
}

// snapshotDirs returns the directories of the node's complete snapshots.
func (p *Process) snapshotDirs() []string {
	names, _ := filepath.Glob(filepath.Join(p.Dir, "raft", "snapshots", "*[0-9]"))
	return names
}
