package web

import (
	"context"
	"fmt"
	"iter"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

// testProxiedLiveQuery follows a live query through the proxy. Results must pass at once, and must go on after each
// node has been killed.
func testProxiedLiveQuery(t *testing.T, c *harness.Processes, p *harness.Client) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	db, err := client.Open(client.Config{Endpoints: c.URLs(), HTTP: p.HTTP})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.Script(ctx, "DROP TABLE IF EXISTS followed; CREATE TABLE followed (n)", nil); err != nil {
		t.Fatal(err)
	}
	next, stop := iter.Pull2(db.At(p.URL+"/kiss").LiveQuery(ctx, "SELECT count(*) n FROM followed"))
	defer stop()
	rows, offset := 0, uint64(0)
	// insert adds a row, and returns how long the live query then takes to count it.
	insert := func() time.Duration {
		t.Helper()
		if _, err := db.Exec(ctx, "INSERT INTO followed VALUES (1)"); err != nil {
			t.Fatal(err)
		}
		rows++
		for start := time.Now(); ; {
			live, err, _ := next()
			if err != nil || live.Offset < offset {
				t.Fatalf("after offset %d: %+v, %v", offset, live, err)
			}
			offset = live.Offset
			if string(live.Rows.Rows[0]) == fmt.Sprintf(`{"n":%d}`, rows) {
				return time.Since(start)
			}
		}
	}

	insert()
	soonest := time.Hour
	for range 20 {
		soonest = min(soonest, insert())
	}
	// Buffering delays every result, whereas a busy machine delays only some.
	if soonest > 150*time.Millisecond {
		t.Errorf("results are held back for %s", soonest)
	}
	for _, node := range c.Nodes() {
		node.Kill()
		insert()
		node.Start()
		c.WaitReady()
	}
	stop() // HAProxy avoids the node that has an open connection.
	waitUsesNodes(t, p, c.Nodes()...)
}
