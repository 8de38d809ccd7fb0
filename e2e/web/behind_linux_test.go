package web

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/ncruces/go-sqlite3"
	"golang.org/x/sys/unix"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/wan"
	"github.com/kissvdb/kissvdb/internal/ports"
)

const (
	// catchUpLimit is the time within which every cell must be current again.
	catchUpLimit = 20 * time.Second
	// frozenStreamLimit applies to a stream on a frozen node behind a proxy. It is the read timeout of the
	// manual's configurations, plus the time that a browser takes to reconnect.
	frozenStreamLimit = 60*time.Second + 10*time.Second
	// startLimit allows for two browsers that start on a busy machine.
	startLimit = 3 * time.Minute
)

// behindRow is a way in which a node stops following the cluster.
type behindRow struct {
	name string
	// smallDisks gives each node a disk of its own.
	smallDisks bool
	// prepare runs before the columns start.
	prepare func(*behindCluster)
	// missed runs while the columns can reach only the bad node. Their time starts afterwards.
	missed func(*behindCluster)
	// fail runs while the columns can reach all nodes. When it returns, the bad node applies no more writes.
	fail func(*behindCluster)
	// frozen is set if the bad node answers nothing.
	frozen bool
}

var behindRows = []behindRow{
	{name: "cut off", fail: func(c *behindCluster) { c.peers.Cut(c.bad.ID) }},
	{name: "full", smallDisks: true, fail: (*behindCluster).fillDisk},
	{name: "frozen", frozen: true, fail: func(c *behindCluster) { c.bad.Signal(syscall.SIGSTOP) }},
	{name: "replaying", prepare: (*behindCluster).alterRow, missed: (*behindCluster).runLongStatement},
	{name: "halted", prepare: (*behindCluster).alterRow, fail: (*behindCluster).halt},
	{name: "removed", fail: (*behindCluster).remove},
}

// TestBehind checks that nobody stays on a node that has stopped following. Each row starts a cluster in which a
// key counts up, and runs all columns at once: the three clients, and plain HTTP and two browsers behind each proxy
// of the manual. They all start on the bad node. They must be current again in time, and no stream may skip or
// repeat an event.
func TestBehind(t *testing.T) {
	if !*withProxies {
		t.Skip("needs -proxies")
	}
	for _, row := range behindRows {
		t.Run(row.name, row.run)
	}
}

func (row behindRow) run(t *testing.T) {
	c := startBehindCluster(t, row.smallDisks)
	if row.prepare != nil {
		row.prepare(c)
	}
	stopTicks := c.startTicks()
	table := startColumns(t, c)
	table.waitFor(t, "the cells to start", startLimit, func(cell *cell) error { return cell.checkCurrent(0) })
	if t.Failed() {
		return
	}
	if row.missed != nil {
		row.missed(c)
	}

	start := time.Now()
	c.openGoodNodes()
	if row.fail != nil {
		for _, p := range table.proxies {
			waitUsesNodes(t, p, c.Nodes()[1:]...)
		}
		start = time.Now()
		row.fail(c)
	}
	stuck := c.tick.Load() + 1 // The bad node may have the write that is in flight, but no later one.
	table.waitFor(t, "the cells to be current", frozenStreamLimit+catchUpLimit, func(cell *cell) error { return cell.checkCurrent(stuck) })
	if !row.frozen {
		// This also shows that the cells are not current merely because the node has recovered.
		c.waitStale()
	}
	stopTicks()
	table.waitFor(t, "the last tick", catchUpLimit, func(cell *cell) error { return cell.checkReached(c.tick.Load()) })
	row.judge(t, table.snapshot(), start, stuck)
}

// judge reports the result of each cell as a subtest.
func (row behindRow) judge(t *testing.T, cells map[string]*cell, start time.Time, stuck int64) {
	for _, name := range slices.Sorted(maps.Keys(cells)) {
		t.Run(name, func(t *testing.T) {
			cell, limit := cells[name], catchUpLimit
			if row.frozen && cell.kind == proxiedStream {
				limit = frozenStreamLimit
			}
			if err := errors.Join(cell.checkCurrent(stuck), cell.checkErrorsAndOrder()); err != nil {
				t.Fatal(err)
			}
			took := cell.currentSince(stuck)[0].at.Sub(start).Round(100 * time.Millisecond)
			t.Logf("%s is current after %s", name, took)
			if took > limit {
				t.Errorf("the limit is %s", limit)
			}
		})
	}
}

// behindCluster is a cluster with one follower that will fail. Clients reach the other nodes over slower links,
// so they prefer the bad node, and cannot reach them at all until openGoodNodes is called.
type behindCluster struct {
	*harness.Processes
	bad   *harness.Process
	good  *harness.Process // the leader
	peers *wan.Network     // the links between the nodes
	// advertised holds the URLs at which clients reach the nodes.
	advertised []string
	tick       atomic.Int64 // the last acknowledged value of the key "tick"
}

func startBehindCluster(t *testing.T, smallDisks bool) *behindCluster {
	c := &behindCluster{Processes: harness.NewProcesses(t, 3, "--sqlite-enabled")}
	c.bad, c.good = c.Nodes()[0], c.Nodes()[1]
	c.peers = c.Separate(wan.Shape{})
	c.advertised = []string{c.bad.URL}
	for i, address := range ports.Addresses(t, 2) {
		c.advertised = append(c.advertised, "http://"+address)
		c.Nodes()[i+1].AddFlags("--advertise-url", "http://"+address)
	}
	if smallDisks {
		c.OnSmallMachines(harness.SmallDisk)
	}
	c.Start()
	t.Cleanup(c.KillAll) // The nodes cannot be compared.
	c.lead()
	return c
}

// lead makes the good node the leader.
func (c *behindCluster) lead() {
	clienttest.WaitFor(c.T(), c.good.ID+" to lead", func() error {
		_, err := c.good.Do(harness.RequestContext(c.T()), http.MethodPost, "/v1/cluster/leader", map[string]string{"id": c.good.ID}, nil)
		return err
	})
}

func (c *behindCluster) must(err error) {
	c.T().Helper()
	if err != nil {
		c.T().Fatal(err)
	}
}

func (c *behindCluster) openGoodNodes() {
	links := wan.New(wan.Shape{RoundTrip: 40 * time.Millisecond})
	c.T().Cleanup(links.Close)
	for i, p := range c.Nodes() {
		if p != c.bad {
			c.must(links.Add(p.ID, strings.TrimPrefix(c.advertised[i], "http://"), strings.TrimPrefix(p.URL, "http://")))
		}
	}
}

// startTicks counts the key "tick" up from 1 until stop is called or the test ends.
func (c *behindCluster) startTicks() (stop func()) {
	return repeat(c.T(), func(ctx context.Context) {
		// A write is not canceled, because its outcome would be unknown.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), harness.RequestTimeout)
		defer cancel()
		next := c.tick.Load() + 1
		if _, _, err := c.good.Put(ctx, "tick", harness.Put{Value: fmt.Append(nil, next)}); err != nil {
			c.T().Errorf("tick %d: %v", next, err)
			return
		}
		c.tick.Store(next)
	})
}

// waitUnready waits until /readyz of the bad node fails with the given text.
func (c *behindCluster) waitUnready(text string) {
	c.T().Helper()
	clienttest.WaitFor(c.T(), "the bad node to report: "+text, func() error {
		if ready, why := c.bad.Ready(context.Background()); ready || !strings.Contains(why, text) {
			return errors.New(why)
		}
		return nil
	})
}

// fillDisk leaves the bad node too little space to accept entries.
func (c *behindCluster) fillDisk() {
	var disk unix.Statfs_t
	c.must(unix.Statfs(c.bad.Dir, &disk))
	file, err := os.Create(filepath.Join(c.bad.Dir, "filler"))
	c.must(err)
	defer file.Close()
	c.must(unix.Fallocate(int(file.Fd()), 0, 0, int64(disk.Bavail)*disk.Bsize-1<<20))
	c.waitUnready("has not applied")
}

func (c *behindCluster) exec(sql string) {
	c.T().Helper()
	patient := &harness.Client{URL: c.good.URL, HTTP: c.good.HTTP, Header: http.Header{"Kiss-Statement-Timeout": {"600000"}}}
	_, err := patient.Do(c.T().Context(), http.MethodPost, "/v1/sql/exec", map[string]string{"sql": sql}, nil)
	c.must(err)
}

// runLongStatement commits a statement that outlasts the test on the bad node, because its length depends on the row that
// alterRow has changed. If it took that long on the leader too, the leader would send a snapshot instead.
func (c *behindCluster) runLongStatement() {
	c.exec(`CREATE TABLE long AS WITH RECURSIVE r(i) AS
		(SELECT 1 UNION ALL SELECT i + 1 FROM r WHERE i < (SELECT 1e6 + 1e8 * n FROM planted)) SELECT min(i) FROM r`)
	c.waitStale()
}

func (c *behindCluster) waitStale() {
	c.T().Helper()
	clienttest.WaitFor(c.T(), "the bad node to be stale", func() error { return checkStale(harness.RequestContext(c.T()), c.bad) })
}

// alterRow changes a row in the database file of the bad node.
func (c *behindCluster) alterRow() {
	c.exec("CREATE TABLE planted AS SELECT 0 AS n")
	_, _, err := c.bad.List(harness.RequestContext(c.T()), map[string][]string{"consistency": {"linearizable"}})
	c.must(err)
	c.bad.Stop()
	db, err := sqlite3.OpenFlags(filepath.Join(c.bad.Dir, "sqlite", "rustkiss.db"), sqlite3.OPEN_READWRITE)
	c.must(err)
	c.must(errors.Join(db.Exec("UPDATE planted SET n = 1000"), db.Close()))
	c.bad.Start()
	c.WaitReady()
}

// halt makes a write depend on the row that alterRow has changed.
func (c *behindCluster) halt() {
	c.exec("UPDATE planted SET n = n + 1")
	c.waitUnready("has halted")
}

func (c *behindCluster) remove() {
	_, err := c.good.Do(harness.RequestContext(c.T()), http.MethodDelete, "/v1/cluster/members/"+c.bad.ID, nil, nil)
	c.must(err)
	c.waitUnready("")
}
