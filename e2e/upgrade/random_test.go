package upgrade

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/release"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

const createLinks = `CREATE TABLE links (name TEXT PRIMARY KEY,
	view_link DEFAULT (lower(hex(randomblob(16)))), edit_link DEFAULT (lower(hex(randomblob(16)))))`

// linkRow is a row of the table links.
type linkRow struct {
	Name string `json:"name"`
	View string `json:"view_link"`
	Edit string `json:"edit_link"`
}

// predictable reports whether the edit link continues the view link as SplitMix64 would.
func (l linkRow) predictable() bool { return continues(l.View[16:], l.Edit[:16]) }

// continues reports whether SplitMix64 returns the 8 bytes of next after those of first. Both are in hexadecimal.
func continues(first, next string) bool {
	both, _ := hex.DecodeString(first + next)
	return testenv.FollowsInSplitMix(binary.LittleEndian.Uint64(both), binary.LittleEndian.Uint64(both[8:]))
}

// predictableRelease is version 0.8.0, the last release whose random values can be predicted.
const predictableRelease = "bac8371"

// TestReleaseRandomness upgrades, kills and restores a cluster, while clients store random values and a transaction is
// open. All nodes must keep the values that the clients have seen, and the upgrade must make them unpredictable.
func TestReleaseRandomness(t *testing.T) {
	t.Run("last release", func(t *testing.T) { upgradeWithRandomValues(t, release.BuildLast(t), false) })
	t.Run("predictable release", func(t *testing.T) {
		upgradeWithRandomValues(t, release.BuildCommit(t, predictableRelease), true)
	})
}

// upgradeWithRandomValues upgrades a cluster from the version before. predictable says whether the values can be
// predicted while a member has that version.
func upgradeWithRandomValues(t *testing.T, before release.Tree, predictable bool) {
	now := release.Current(t)
	c := &mixedCluster{Processes: harness.NewProcesses(t, 3, "--sqlite-enabled")}
	for _, p := range c.Nodes() {
		p.SetProgram(before.Program())
		p.Key = mixedKey
		p.AddEnv("RUSTKISS_API_KEY="+mixedKey, "REQUEST_TIMEOUT_SECS=60")
	}
	c.Start()
	for _, sql := range []string{createDrafted, createLinks} {
		c.exchange(t, exchange{request: fmt.Sprintf(`POST /v1/sql/exec {"sql":%q}`, sql)})
	}
	w := startLinkWriters(t, c.Nodes(), map[int]linkRow{})
	first, second, last := c.Nodes()[0], c.Nodes()[1], c.Nodes()[2]
	// The first node is rolled back once, and leads while the last node is still old.
	for _, step := range []struct {
		p *harness.Process
		v release.Tree
	}{{first, now}, {first, before}, {first, now}, {second, now}} {
		c.duringTransaction(t, last, step.p, func() { c.Replace(step.p, step.v.Program()) })
		c.command(t, step.v, first, "cluster", "lead", first.ID)
		w.expect(t, predictable)
	}
	c.duringTransaction(t, first, last, func() {
		c.Replace(last, now.Program())
		c.awaitFormat(t, last, before)
	})
	w.expect(t, false)
	c.duringTransaction(t, first, second, c.killAndStart)
	w.expect(t, false)
	want := w.stop()
	expectLinks(t, c.Processes, want)
	c.command(t, now, first, "verify")

	t.Run("every route", func(t *testing.T) { checkRoutes(t, c.Followers()[0]) })

	file := filepath.Join(t.TempDir(), "backup")
	c.duringTransaction(t, first, second, func() { c.command(t, now, last, "backup", file) })
	c.CheckNeverRebuilt(t)
	for _, p := range c.Nodes() {
		p.Kill()
	}
	restored := restoreProcesses(t, file)
	expectLinks(t, restored, want)
	w = startLinkWriters(t, restored.Nodes(), want)
	w.expect(t, false)
	expectLinks(t, restored, w.stop())
}

// duringTransaction calls f while a transaction has a draft on one node. It then commits the transaction on another
// node, and checks its random values on all nodes.
func (c *mixedCluster) duringTransaction(t *testing.T, from, to *harness.Process, f func()) {
	t.Helper()
	tx := c.beginDrafted(t, from)
	f()
	tx.moveTo(t, to)
	tx.commit(t, to)
}

// killAndStart kills all nodes, and then starts them again.
func (c *mixedCluster) killAndStart() {
	for _, p := range c.Nodes() {
		p.Kill()
	}
	for _, p := range c.Nodes() {
		p.Start()
	}
	c.WaitReady()
}

// linkWriters insert rows into the table links, through all nodes.
type linkWriters struct {
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu       sync.Mutex
	sent     int
	answered map[int]linkRow // the rows that the nodes have returned, by the number of their request
}

// startLinkWriters starts a writer for each node. stored holds the rows that the table already has.
func startLinkWriters(t *testing.T, nodes []*harness.Process, stored map[int]linkRow) *linkWriters {
	ctx, cancel := context.WithCancel(t.Context())
	w := &linkWriters{cancel: cancel, sent: len(stored), answered: stored}
	t.Cleanup(func() { w.stop() })
	for range nodes {
		w.running.Go(func() {
			for ctx.Err() == nil {
				w.insert(t, nodes, w.next())
			}
		})
	}
	return w
}

// next returns the number of the next request.
func (w *linkWriters) next() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sent++
	return w.sent
}

// insert sends the request with number n to one node after another, until it succeeds or the test ends. Every third
// request is slow.
func (w *linkWriters) insert(t *testing.T, nodes []*harness.Process, n int) {
	const retryPause = 10 * time.Millisecond
	const sql = "INSERT INTO links (name) SELECT ? FROM (SELECT sum(value) FROM generate_series(1, ?)) RETURNING *"
	body := map[string]any{"sql": sql, "params": []any{fmt.Sprint(n), []int{1, 1, 60_000}[n%3]}}
	var out struct{ Rows [1]linkRow }
	for attempt := n; t.Context().Err() == nil; attempt++ {
		sender := *nodes[attempt%len(nodes)].Client
		sender.Header = http.Header{"Idempotency-Key": {fmt.Sprint("link", n)}}
		if _, err := sender.Do(t.Context(), http.MethodPost, "/v1/sql/exec", body, &out); err == nil {
			break
		}
		task.Sleep(t.Context(), retryPause)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.answered[n] = out.Rows[0]
}

// expect checks whether the links of the next 20 requests are predictable.
func (w *linkWriters) expect(t *testing.T, predictable bool) {
	t.Helper()
	w.mu.Lock()
	first := w.sent + 1
	w.mu.Unlock()
	for n := first; n < first+20; n++ {
		var l linkRow
		testenv.Eventually(t, "the next link", func() (ok bool) {
			w.mu.Lock()
			defer w.mu.Unlock()
			l, ok = w.answered[n]
			return ok
		})
		if l.predictable() != predictable {
			t.Fatalf("predictable is %t for %+v", !predictable, l)
		}
	}
}

// stop waits for the running requests, and returns all rows that the nodes have returned.
func (w *linkWriters) stop() map[int]linkRow {
	w.cancel()
	w.running.Wait()
	return w.answered
}

// expectLinks checks that every node has exactly the given rows.
func expectLinks(t *testing.T, c *harness.Processes, rows map[int]linkRow) {
	t.Helper()
	var want []linkRow
	for _, n := range slices.Sorted(maps.Keys(rows)) {
		want = append(want, rows[n])
	}
	query := map[string]string{"sql": "SELECT * FROM links ORDER BY name + 0"}
	for _, p := range c.Nodes() {
		var out struct{ Rows []linkRow }
		clienttest.WaitFor(t, "the links of "+p.ID, func() error {
			_, err := p.Do(t.Context(), http.MethodPost, "/v1/sql/query?consistency=linearizable", query, &out)
			return err
		})
		if !slices.Equal(out.Rows, want) {
			t.Errorf("the %d rows of %s differ from the %d that the clients have seen", len(out.Rows), p.ID, len(want))
		}
	}
}

// sqlRoutes returns the ways to send a write to p, by name. Each returns the body of the response.
func sqlRoutes(t *testing.T, p *harness.Process) map[string]func(sql string) []byte {
	post := func(path, body string) (out json.RawMessage) {
		sender := *p.Client
		if strings.HasPrefix(path, "/v1/") { // libSQL has no idempotency keys.
			sender.Header = http.Header{"Idempotency-Key": {rand.Text()}}
		}
		if _, err := sender.Do(t.Context(), http.MethodPost, path, json.RawMessage(body), &out); err != nil {
			t.Fatalf("%s %s: %v", path, body, err)
		}
		return out
	}
	return map[string]func(string) []byte{
		"exec":   func(sql string) []byte { return post("/v1/sql/exec", fmt.Sprintf(`{"sql":%q}`, sql)) },
		"script": func(sql string) []byte { return post("/v1/sql/exec", fmt.Sprintf(`{"sql":%q,"script":true}`, sql)) },
		"/v1/tx": func(sql string) []byte {
			return post("/v1/tx", fmt.Sprintf(`{"operations":[{"op":"sql.exec","sql":%q}]}`, sql))
		},
		"libSQL": func(sql string) []byte {
			return post("/v2/pipeline", fmt.Sprintf(`{"requests":[{"type":"execute","stmt":{"sql":%q}},{"type":"close"}]}`, sql))
		},
		"transaction": func(sql string) []byte {
			var begun struct{ Transaction string }
			json.Unmarshal(post("/v1/sql/begin", `{"timeout_ms":60000}`), &begun)
			defer post("/v1/sql/commit", fmt.Sprintf(`{"transaction":%q}`, begun.Transaction))
			return post("/v1/sql/exec", fmt.Sprintf(`{"transaction":%q,"sql":%q}`, begun.Transaction, sql))
		},
	}
}

// checkRoutes lets each route return 100,000 random ids of the size of a UUID. The ids must be distinct and unpredictable.
func checkRoutes(t *testing.T, p *harness.Process) {
	const count = 100_000
	insert := fmt.Sprintf("INSERT INTO ids SELECT 0 FROM generate_series(1, %d) RETURNING hex(randomblob(16)) || '-end' AS id", count)
	id := regexp.MustCompile(`"(\w{16})(\w{16})-end"`)
	routes := sqlRoutes(t, p)
	routes["exec"]("CREATE TABLE ids (n)")
	seen := map[string]bool{}
	for name, send := range routes {
		before := len(seen)
		body := send(insert)
		for _, m := range id.FindAllStringSubmatch(string(body), -1) {
			seen[m[0]] = true
			if continues(m[1], m[2]) {
				t.Fatalf("%s: %s is predictable", name, m[0])
			}
		}
		if got := len(seen) - before; got != count {
			t.Errorf("%s returns %d new ids, want %d: %.300s", name, got, count, body)
		}
	}
	routes["exec"]("DROP TABLE ids")
}
