package upgrade

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/release"
)

// stalePlansRelease is version 0.5.0, in which a write can run with the query plan of earlier parameters. The
// statement takeJob then chooses other rows in a replay than on the leader.
const stalePlansRelease = "3d27cda"

const (
	createJobs = `CREATE TABLE jobs(id INTEGER PRIMARY KEY, queue INT, status TEXT, priority INT, due INT);
		CREATE INDEX by_status ON jobs(queue, status, due); CREATE INDEX by_priority ON jobs(priority);
		INSERT INTO jobs(queue, status, priority, due) SELECT 7+abs(random())%2, iif(value%50=0, 'retry', 'new'),
			abs(random())%5, abs(random())%9999 FROM generate_series(1, 20000);
		ANALYZE`
	takeJob = "UPDATE jobs SET status='taken' WHERE id=" +
		"(SELECT id FROM jobs WHERE queue=? AND status=? ORDER BY priority LIMIT 1) RETURNING id"
)

// jobQueue is a cluster with a continuous backup, from which workers take jobs.
type jobQueue struct {
	*harness.Processes
	db     *client.Client
	backup string

	mu    sync.Mutex
	taken map[string]bool
}

func startJobQueue(t *testing.T, nodes int, v release.Tree) *jobQueue {
	q := &jobQueue{backup: t.TempDir() + "/", taken: map[string]bool{}}
	q.Processes = harness.NewProcesses(t, nodes, "--sqlite-enabled", "--backup-to", q.backup)
	for _, p := range q.Nodes() {
		p.SetProgram(v.Program())
	}
	q.Start()
	harness.WaitFullBackup(t, q.backup)
	var err error
	if q.db, err = client.Open(client.Config{Endpoints: []string{q.Leader().URL}}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(q.db.Close)
	if _, err := q.db.Script(harness.RequestContext(t), createJobs, nil); err != nil {
		t.Fatal(err)
	}
	return q
}

// work lets six workers take jobs through all nodes, and checks that no job is handed out twice.
func (q *jobQueue) work() {
	q.T().Helper()
	workers, ctx := errgroup.WithContext(harness.RequestContext(q.T()))
	for i := range 6 {
		node := q.db.At(q.Nodes()[i%len(q.Nodes())].URL)
		workers.Go(func() (err error) {
			for n := 0; n < 100 && err == nil; n++ {
				err = q.take(ctx, node)
			}
			return err
		})
	}
	if err := workers.Wait(); err != nil {
		q.T().Fatal(err)
	}
}

func (q *jobQueue) take(ctx context.Context, node *client.Client) error {
	res, err := node.Exec(ctx, takeJob, 7+rand.IntN(2), []string{"new", "new", "new", "retry"}[rand.IntN(4)])
	if err != nil {
		return err
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, job := range res.Rows.Rows {
		if q.taken[string(job)] {
			return fmt.Errorf("the job %s was handed out twice", job)
		}
		q.taken[string(job)] = true
	}
	return nil
}

// expectRestore restores the continuous backup, checks the number of taken jobs, and returns the command's output.
func (q *jobQueue) expectRestore(t *testing.T, flags ...string) string {
	t.Helper()
	restored := harness.NewProcesses(t, 1, "--sqlite-enabled")
	p := restored.Nodes()[0]
	out := harness.Output(t, exec.Command(p.Program(), append([]string{"restore", q.backup, "--data-dir", p.Dir}, flags...)...))
	restored.Start()
	got := p.Query(t, "SELECT count(*) n FROM jobs WHERE status='taken'", 0)
	if want := fmt.Sprintf(`[{"n":%d}]`, len(q.taken)); got != want {
		t.Errorf("the restored backup has %s taken jobs, want %s", got, want)
	}
	return out
}

// TestReleaseJobQueue upgrades a single node whose log cannot be replayed. Afterwards, its continuous backup must
// restore exactly.
func TestReleaseJobQueue(t *testing.T) {
	before, now := release.BuildCommit(t, stalePlansRelease), release.Current(t)
	q := startJobQueue(t, 1, before)
	p := q.Nodes()[0]
	replay := func() ([]byte, error) {
		return exec.Command(now.Program(), "backup", "verify", q.backup, "--replay").CombinedOutput()
	}
	q.work()
	q.forgetPlan(p)
	p.Stop()
	if out, err := replay(); err == nil || !strings.Contains(string(out), "--accept-differences") {
		t.Fatalf("the replay of the spoiled backup: %v: %s", err, out)
	}
	if out := q.expectRestore(t, "--accept-differences"); !strings.Contains(out, "Check these tables: copied") {
		t.Errorf("the restore prints: %s", out)
	}

	p.SetProgram(now.Program())
	p.Start()
	clienttest.WaitFor(t, "the full backup that follows the upgrade", func() error {
		_, err := replay()
		return err
	})
	q.work()
	q.Verify(q.backup)
	q.expectRestore(t)
}

// TestReleaseHalted follows the upgrade notes with a cluster in which one member has halted.
func TestReleaseHalted(t *testing.T) {
	before, now := release.BuildCommit(t, stalePlansRelease), release.Current(t)
	q := startJobQueue(t, 3, before)
	leader, followers := q.Roles()
	halted := followers[0]
	halted.Query(t, "SELECT 1", q.db.Offset())
	halted.Stop()
	harness.Tamper(t, filepath.Join(halted.Dir, "sqlite", "rustkiss.db"), "UPDATE jobs SET due = -1 WHERE id = 1")
	halted.Start()
	if _, err := q.db.Exec(harness.RequestContext(t), "UPDATE jobs SET due = due + 1 WHERE id = 1"); err != nil {
		t.Fatal(err)
	}
	harness.WaitReadyz(t, halted.Client, false, "has halted")

	for _, p := range q.Nodes() {
		p.Run("backup", filepath.Join(t.TempDir(), "backup"), "--endpoints", p.URL)
	}
	q.SkipTo(now.Program())
	harness.WaitReadyz(t, leader.Client, true, "")
	harness.WaitReadyz(t, followers[1].Client, true, "")
	harness.WaitReadyz(t, halted.Client, false, "has halted")
	leader.Run("cluster", "rebuild", halted.ID, "--endpoints", leader.URL)
	harness.WaitReadyz(t, halted.Client, true, "")
	q.work()
	q.Verify(q.backup)
	q.expectRestore(t)
}
