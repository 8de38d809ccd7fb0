package sqlite

import (
	"errors"
	"fmt"
	"os/exec"
	"testing"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

const (
	createWork = `CREATE TABLE queues(id INTEGER PRIMARY KEY, name TEXT);
		CREATE TABLE jobs(id INTEGER PRIMARY KEY, queue INT, status TEXT, priority INT, due INT);
		INSERT INTO queues VALUES(1, 'mail'), (2, 'sms');
		INSERT INTO jobs(queue, status, priority, due)
			SELECT 1+value%2, 'new', value*7%5, value*37%101 FROM generate_series(1, 200);
		CREATE VIEW work AS SELECT j.*, q.name FROM jobs j JOIN queues q ON q.id = j.queue;
		CREATE TRIGGER u INSTEAD OF UPDATE ON work BEGIN UPDATE jobs SET status = new.status WHERE id = old.id; END;
		CREATE TABLE reports(name, status);
		ANALYZE`
	reportWork = "SELECT q.name, w.status FROM queues q LEFT JOIN work w ON w.queue = q.id AND w.id = 5"
	takeWork   = "UPDATE work SET status = 'taken' WHERE id = " +
		"(SELECT id FROM jobs WHERE queue = work.queue AND due < 50 ORDER BY priority LIMIT 1) RETURNING id"

	createAddresses = `CREATE TABLE places(zip INTEGER); INSERT INTO places VALUES(1);
		CREATE VIEW addresses AS SELECT * FROM places;
		CREATE TRIGGER u INSTEAD OF UPDATE ON addresses BEGIN UPDATE places SET zip = new.zip; END`
	retypeAddresses = `DROP TABLE places; CREATE TABLE places(zip TEXT); INSERT INTO places VALUES('');
		UPDATE addresses SET zip = '02134'`

	createPairs = `CREATE TABLE few AS SELECT value AS a FROM generate_series(1, 5);
		CREATE TABLE many AS SELECT value AS b FROM generate_series(1, 20);
		CREATE TABLE pairs(id INTEGER PRIMARY KEY, a, b);
		ANALYZE`
	insertPairs = "INSERT INTO pairs(a, b) SELECT a, b FROM few, many"
)

// compilingCluster is a cluster with a client of its leader.
type compilingCluster struct {
	*harness.Processes
	t  *testing.T
	db *client.Client
}

func (c compilingCluster) script(sql string) {
	c.t.Helper()
	if _, err := c.db.Script(harness.RequestContext(c.t), sql, nil); err != nil {
		c.t.Fatalf("%s: %v", sql, err)
	}
}

// queryAlone runs a query on the leader's writing connection, in a transaction that it then rolls back.
func (c compilingCluster) queryAlone(write, query string, want error) {
	c.t.Helper()
	ctx := harness.RequestContext(c.t)
	tx, err := c.db.Begin(ctx, client.SQLTxOptions{})
	if err != nil {
		c.t.Fatal(err)
	}
	_, written := tx.Exec(ctx, write)
	if _, err := tx.Query(ctx, query); !errors.Is(err, want) {
		c.t.Errorf("%s returns the error %v, want %v", query, err, want)
	}
	if err := errors.Join(written, tx.Rollback(ctx)); err != nil {
		c.t.Fatal(err)
	}
}

func (c compilingCluster) restartFollower() {
	p := c.Nodes()[0]
	if p == c.Leader() {
		p = c.Nodes()[1]
	}
	p.Stop()
	p.Start()
	c.WaitReady()
}

// TestCompilingChangesNoWrite lets some nodes compile a statement that changes SQLite's in-memory schema, and then sends
// a write that could depend on that. The nodes must stay equal, and the continuous backup must replay.
func TestCompilingChangesNoWrite(t *testing.T) {
	indexAlone := func(query string, want error) func(compilingCluster) {
		return func(c compilingCluster) {
			c.script(createPairs)
			c.queryAlone("INSERT INTO pairs DEFAULT VALUES", query, want)
			c.script(insertPairs)
		}
	}
	for name, history := range map[string]func(compilingCluster){
		"estimate after a query": func(c compilingCluster) {
			c.script(createWork)
			c.queryAlone("INSERT INTO reports DEFAULT VALUES", reportWork, nil)
			c.script(takeWork)
		},
		"estimate after a restart": func(c compilingCluster) {
			c.script(createWork)
			c.script("INSERT INTO reports " + reportWork)
			c.restartFollower()
			c.script(takeWork)
		},
		"column types": func(c compilingCluster) {
			c.script(createAddresses)
			c.script("UPDATE addresses SET zip = 2")
			c.script(retypeAddresses)
			if got := c.Leader().Query(c.t, "SELECT zip FROM places", c.db.Offset()); got != `[{"zip":"02134"}]` {
				c.t.Errorf("the table holds %s", got)
			}
		},
		"explained index":  indexAlone("EXPLAIN CREATE INDEX i ON few(a)", nil),
		"index as a query": indexAlone("CREATE INDEX i ON few(a)", client.ErrInvalidArgument),
		"refused index": func(c compilingCluster) {
			c.script(createPairs)
			if _, err := c.db.Script(harness.RequestContext(c.t), "SELECT 1; CREATE INDEX i ON few(raise(IGNORE))", nil); err == nil {
				c.t.Error("an invalid index was created")
			}
			c.restartFollower()
			c.script(insertPairs)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			backup := t.TempDir() + "/"
			c := compilingCluster{Processes: harness.StartProcesses(t, 3, "--sqlite-enabled", "--backup-to", backup), t: t}
			harness.WaitFullBackup(t, backup)
			var err error
			if c.db, err = client.Open(client.Config{Endpoints: []string{c.Leader().URL}}); err != nil {
				t.Fatal(err)
			}
			defer c.db.Close()
			history(c)
			leader := c.Leader()
			harness.Output(t, exec.Command(leader.Program(), "verify", "--endpoints", leader.URL))
			c.CheckNeverRebuilt(t)
			leader.Stop() // The leader completes the backup when it stops.
			harness.Output(t, exec.Command(leader.Program(), "restore", backup, "--to", fmt.Sprint(c.db.Offset()), "--data-dir", t.TempDir()))
		})
	}
}
