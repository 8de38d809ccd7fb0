package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// Both the node and the sqlite3 program run these scripts. rebuildSQL rebuilds a table as docs/SQL.md
// describes.
const (
	loadSQL = `CREATE TABLE visits (id INTEGER PRIMARY KEY, visitor INTEGER, page TEXT);
		INSERT INTO visits SELECT value, value * 2654435761 %% 1000003, 'page-' || (value %% 1000)
		FROM generate_series(1, %d);`
	indexSQL   = `CREATE INDEX by_visitor ON visits (visitor);`
	rebuildSQL = `PRAGMA foreign_keys=OFF;
		CREATE TABLE new_visits (id INTEGER PRIMARY KEY, visitor INTEGER NOT NULL, page TEXT NOT NULL);
		INSERT INTO new_visits SELECT id, visitor, page FROM visits;
		DROP TABLE visits;
		ALTER TABLE new_visits RENAME TO visits;` + indexSQL + `PRAGMA foreign_keys=ON;`
)

// sqlRun is one measurement of a large table.
type sqlRun struct {
	*plan
	node *node
	// dir holds the database file of sqlite3, the backup, and the data of the restored node.
	dir string
}

// runSQL measures a large table. It writes a line for each step.
func (p *plan) runSQL(ctx context.Context, out io.Writer) (err error) {
	r := &sqlRun{plan: p}
	if r.dir, err = os.MkdirTemp("", "kissvdb-large-"); err != nil {
		return err
	}
	defer os.RemoveAll(r.dir)
	if r.node, err = r.start(ctx, p.port); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.node.remove()) }()
	for _, step := range []struct {
		name, sql string
		do        func(context.Context) error
	}{
		{name: "load", sql: fmt.Sprintf(loadSQL, p.rows)},
		{name: "index", sql: indexSQL},
		{name: "rebuild", sql: rebuildSQL},
		{name: "backup", do: r.backUp},
		{name: "restore", do: r.restore},
		{name: "copy", do: r.copyToReplica},
	} {
		r.node.peak.Store(0)
		stop, began := r.putMeanwhile(ctx), time.Now()
		if step.sql == "" {
			err = step.do(ctx)
		} else {
			err = post(ctx, r.node, "/v1/sql/exec", map[string]any{"sql": step.sql, "script": true}, nil)
		}
		line := fmt.Sprintf("%-8s %6.1f s", step.name, time.Since(began).Seconds())
		if step.sql != "" && err == nil {
			r.node.waitIdle(ctx)
		}
		longest, putErr := stop()
		if err := errors.Join(err, putErr); err != nil {
			return fmt.Errorf("%s: %w", step.name, r.node.withLog(err))
		}
		line += fmt.Sprintf(", longest put %5d ms, memory at most %4d MiB, disk %5d MiB",
			longest.Milliseconds(), r.node.peak.Load()>>20, r.node.disk()>>20)
		if step.sql != "" {
			took, err := r.inSQLite(ctx, step.sql)
			if err != nil {
				return err
			}
			line += fmt.Sprintf(", sqlite3 %.1f s", took.Seconds())
		}
		fmt.Fprintln(out, line)
	}
	return nil
}

func peerAddress(port int) string { return fmt.Sprint("127.0.0.1:", port+1) }

// start starts a node with SQL enabled. The options are passed to docker run.
func (r *sqlRun) start(ctx context.Context, port int, options ...string) (*node, error) {
	p := *r.plan
	p.port = port
	p.options = append(options, "--env", "SQLITE_ENABLED=1", "--env", "CLUSTER_ADDR="+peerAddress(port))
	p.options = append(p.options, r.options...)
	return startNode(ctx, &p)
}

// post sends an SQL request to n, with a statement timeout of one hour.
func post(ctx context.Context, n *node, path string, body, out any) error {
	c := harness.NewClient(n.url)
	defer c.Close()
	c.Header = http.Header{"Kiss-Statement-Timeout": {"3600000"}}
	_, err := c.Do(ctx, http.MethodPost, path, body, out)
	return err
}

// putMeanwhile writes a key 20 times a second, without retries, until stop is called.
func (r *sqlRun) putMeanwhile(ctx context.Context) (stop func() (longest time.Duration, err error)) {
	var longest time.Duration
	running, cancel := context.WithCancel(ctx)
	done := make(chan error, 1)
	go func() {
		c := harness.NewClient(r.node.url)
		defer c.Close()
		var err error
		for ; err == nil && running.Err() == nil; time.Sleep(50 * time.Millisecond) {
			began := time.Now()
			_, _, err = c.Set(ctx, "k", "1")
			longest = max(longest, time.Since(began))
		}
		done <- err
	}()
	return func() (time.Duration, error) {
		cancel()
		err := <-done
		return longest, err
	}
}

// waitIdle waits until the node has used little CPU time for a while. After a large SQL write, the node runs
// a checkpoint and a snapshot in the background. Waiting for this work lets the caller measure its effect on
// the latency of puts, and keeps it from slowing down the measurement of sqlite3 that follows.
func (n *node) waitIdle(ctx context.Context) {
	const period = 3 * time.Second
	for busy := true; busy && ctx.Err() == nil; {
		before := n.cpuTime()
		time.Sleep(period)
		busy = n.cpuTime()-before > period/10
	}
}

// inSQLite times a script as one transaction in the sqlite3 program, with the same journal mode and cache
// size as a node. The checkpoint is not timed, because a node runs it in the background.
func (r *sqlRun) inSQLite(ctx context.Context, sql string) (time.Duration, error) {
	const settings = `PRAGMA journal_mode=WAL; PRAGMA synchronous=NORMAL; PRAGMA wal_autocheckpoint=0;
		PRAGMA cache_size=-65536; PRAGMA secure_delete=OFF;`
	run := func(commands ...string) error {
		args := append([]string{"-bail", filepath.Join(r.dir, "plain.db")}, commands...)
		if output, err := exec.CommandContext(ctx, "sqlite3", args...).CombinedOutput(); err != nil {
			return fmt.Errorf("sqlite3: %w: %s", err, output)
		}
		return nil
	}
	began := time.Now()
	err := run(".dbconfig no_ckpt_on_close on", settings, "BEGIN;"+sql+"COMMIT;")
	took := time.Since(began)
	return took, errors.Join(err, run("PRAGMA wal_checkpoint(TRUNCATE)"))
}

// shareDir returns the options of docker run that mount r.dir as /work.
func (r *sqlRun) shareDir() []string {
	return []string{"--volume", r.dir + ":/work", "--user", fmt.Sprint(os.Getuid())}
}

// command runs kissvdb with args in a new container, which has the same memory limit as the node.
func (r *sqlRun) command(args ...string) error {
	run := append([]string{"run", "--rm", "--network", "host", "--memory", r.memory}, r.shareDir()...)
	run = append(run, r.image)
	_, err := docker(append(run, args...)...)
	return err
}

func (r *sqlRun) backUp(context.Context) error {
	return r.command("backup", "/work/large.backup", "--endpoints", r.node.url)
}

func (r *sqlRun) restore(ctx context.Context) error {
	if err := r.command("restore", "/work/large.backup", "--data-dir", "/work/restored"); err != nil {
		return err
	}
	return r.countOnNewNode(ctx, append(r.shareDir(), "--env", "DATA_DIR=/work/restored")...)
}

func (r *sqlRun) copyToReplica(ctx context.Context) error {
	return r.countOnNewNode(ctx,
		"--env", "NODE_ID=replica", "--env", "CLUSTER_NON_VOTER=1", "--env", "CLUSTER_JOIN="+peerAddress(r.port))
}

// countOnNewNode starts a second node, and requires that it has all rows.
func (r *sqlRun) countOnNewNode(ctx context.Context, options ...string) error {
	n, err := r.start(ctx, r.port+2, options...)
	if err != nil {
		return err
	}
	var res struct{ Rows []struct{ N int } }
	err = post(ctx, n, "/v1/sql/query", map[string]any{"sql": "SELECT count(*) AS n FROM visits"}, &res)
	if err == nil && res.Rows[0].N != r.rows {
		err = fmt.Errorf("the node has %d of %d rows", res.Rows[0].N, r.rows)
	}
	return errors.Join(err, n.remove())
}
