package deploy

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
)

const (
	counter   = "CREATE TABLE counter AS SELECT 0 AS n;"
	increment = "UPDATE counter SET n = n + 1;"
)

func TestConcurrentRuns(t *testing.T) {
	db := start(t)
	db.run(counter)
	d, err := Read(writeFiles(t, files{first: increment, second: "ALTER TABLE counter ADD COLUMN note"}), "")
	must(t, err)
	var applied atomic.Int64
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			report, err := d.Deploy(t.Context(), db.c, Options{Timeout: time.Hour})
			if err != nil {
				t.Error(err)
				return
			}
			applied.Add(int64(len(report.Migrations)))
		})
		all.Go(func() {
			for range 25 {
				if _, err := db.c.Exec(t.Context(), increment); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
	db.expect("SELECT n FROM counter", "[101]")
	if n := applied.Load(); n != 2 {
		t.Errorf("the runs report %d migrations, want 2", n)
	}
}

// TestTimeout checks that an endless migration ends, and releases the write lock.
func TestTimeout(t *testing.T) {
	db := start(t)
	const endless = "WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT i FROM r) SELECT count(*) FROM r"
	_, err := db.try(files{first: counter + endless}, Options{Timeout: 200 * time.Millisecond})
	if err == nil || !strings.Contains(err.Error(), "within 200ms (--timeout)") {
		t.Errorf("got %v", err)
	}
	db.run(counter)
}

// TestWaitForLock checks that only the timeout ends the wait for the write lock, however soon the client gives up.
func TestWaitForLock(t *testing.T) {
	db := start(t)
	holder, err := db.c.Begin(t.Context(), client.SQLTxOptions{Timeout: time.Minute})
	must(t, err)
	defer holder.Rollback(t.Context())
	db.c = db.c.WithBusyTimeout(10 * time.Millisecond)
	_, err = db.try(files{first: counter}, Options{Timeout: 300 * time.Millisecond})
	if err == nil || !strings.Contains(err.Error(), "the write lock within 300ms") {
		t.Errorf("got %v", err)
	}
}

// lossyTransport loses the responses for which it returns true.
type lossyTransport func(*http.Request) bool

func (loses lossyTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := http.DefaultTransport.RoundTrip(r)
	if err == nil && loses(r) {
		response.Body.Close()
		return nil, errors.New("the response is lost")
	}
	return response, err
}

func openLossy(t *testing.T, cluster *clienttest.Cluster, retryFor time.Duration, loses lossyTransport) *client.Client {
	c, err := client.Open(client.Config{Endpoints: cluster.URLs(), RetryFor: retryFor, HTTP: &http.Client{Transport: loses}})
	must(t, err)
	t.Cleanup(func() { c.Close() })
	t.Cleanup(http.DefaultClient.CloseIdleConnections) // An unused connection would delay the stop of its node.
	return c
}

// TestKilledLeader kills the leader and loses the response at each request of a deployment in turn.
func TestKilledLeader(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t, 3)
	db := &database{t: t, c: cluster.Client()}
	db.run(counter)
	all := files{}
	for round := int64(1); ; round++ {
		leader := cluster.Leader()
		var requests atomic.Int64
		db.c = openLossy(t, cluster, time.Minute, func(r *http.Request) bool {
			hit := strings.HasPrefix(r.URL.Path, "/v1/sql/") && requests.Add(1) == round
			if hit {
				leader.Kill()
			}
			return hit
		})
		all[fmt.Sprintf("migrations/%03d.sql", round)] = keysOff + increment
		all[app] = fmt.Sprint("-- name: round\nSELECT ", round)
		_, err := db.try(all, Options{Timeout: time.Hour})
		must(t, err)
		db.expect("SELECT n, sql FROM counter, kissvdb_statements", fmt.Sprintf(`[%d,"SELECT %d"]`, round, round))
		if leader.Running() {
			return
		}
		leader.Restart()
		cluster.WaitReady()
	}
}

func TestUnknownOutcome(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t, 1)
	db := &database{t: t}
	db.c = openLossy(t, cluster, -1, func(r *http.Request) bool { return r.URL.Path == "/v1/sql/commit" })
	if _, err := db.try(files{first: counter}, Options{Timeout: time.Hour}); !errors.Is(err, client.ErrUnknownOutcome) {
		t.Errorf("got %v, want an unknown outcome", err)
	}
	if report := db.deploy(files{first: counter}); report != "[] []" {
		t.Errorf("the next run reports %s", report)
	}
}
