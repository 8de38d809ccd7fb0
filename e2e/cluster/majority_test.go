package cluster

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"sync"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

// TestLostMajority loses two of three nodes permanently. The third must still serve its data, and a new
// cluster restored from its data directory must contain every acknowledged write.
func TestLostMajority(t *testing.T) {
	t.Parallel()
	c := harness.StartProcesses(t, 3, "--sqlite-enabled")
	survivor := c.Followers()[0]
	all := writeAllModels(t, c)
	all.check(t, survivor)
	for _, p := range c.Up() {
		p.Kill()
		if p != survivor {
			if err := os.RemoveAll(p.Dir); err != nil {
				t.Fatal(err)
			}
		}
	}

	survivor.Start()
	clienttest.WaitFor(t, "the survivor to serve what it has", func() error {
		_, err := survivor.Do(harness.RequestContext(t), http.MethodGet, "/v1/state?limit=1", nil, nil)
		return err
	})
	all.check(t, survivor)
	harness.WaitReadyz(t, survivor.Client, false, "kissvdb restore")
	if at := backup(t, survivor); at != all.offset {
		t.Errorf("a backup of the survivor has offset %d, want %d", at, all.offset)
	}
	survivor.Kill()

	restore(t, survivor)
	for _, p := range c.Nodes() {
		p.Start()
	}
	c.WaitReady()
	for _, p := range c.Nodes() {
		all.check(t, p)
	}
	item, offset, err := c.Nodes()[0].Set(harness.RequestContext(t), all.names[0], "again")
	if err != nil || item.Revision <= all.offset || offset <= all.offset {
		t.Errorf("the first write after offset %d: %+v at %d, %v", all.offset, item, offset, err)
	}
	stream, err := c.Nodes()[1].Stream(harness.RequestContext(t), all.offset)
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	if e, err := stream.Next(); err != nil || e.Type != "gap" || !bytes.Contains(e.Data, []byte(`"reason":"restored"`)) {
		t.Errorf("a stream that goes on begins with %+v, %v", e, err)
	}
}

// written records the names under which a test has written to every data model, and the offset that these
// writes reached.
type written struct {
	names  []string
	offset uint64
}

// writeAllModels writes to every data model, through all nodes concurrently.
func writeAllModels(t *testing.T, c *harness.Processes) *written {
	t.Helper()
	if _, err := c.Nodes()[0].Exec(t, "CREATE TABLE t (name TEXT)"); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Nodes()[0].Do(harness.RequestContext(t), http.MethodPost, "/v1/vector/v", map[string]any{"dim": 1, "metric": "dot"}, nil); err != nil {
		t.Fatal(err)
	}
	var w written
	var mu sync.Mutex
	var clients sync.WaitGroup
	for i, p := range c.Nodes() {
		clients.Go(func() {
			for j := range 10 {
				name := fmt.Sprintf("%d-%d", i, j)
				offset, err := transact(harness.RequestContext(t), p.Client,
					operation{"op": "state.put", "key": name, "value": name},
					operation{"op": "doc.put", "collection": "d", "id": name, "doc": map[string]any{"name": name}},
					operation{"op": "vector.upsert", "collection": "v", "id": name, "vector": []int{j}},
					operation{"op": "sql.exec", "sql": "INSERT INTO t VALUES (?)", "params": []string{name}})
				if err != nil {
					t.Error(err)
					return
				}
				mu.Lock()
				w.names, w.offset = append(w.names, name), max(w.offset, offset)
				mu.Unlock()
			}
		})
	}
	clients.Wait()
	return &w
}

// check verifies that p returns everything that was written, once it has applied w.offset.
func (w *written) check(t *testing.T, p *harness.Process) {
	t.Helper()
	for _, name := range w.names {
		for _, path := range []string{"/v1/state/" + name + "?", "/v1/doc/d/" + name + "?", "/v1/vector/v/get?id=" + name + "&"} {
			if _, err := p.Do(harness.RequestContext(t), http.MethodGet, path+harness.AtLeast(w.offset), nil, nil); err != nil {
				t.Fatalf("%s: %s: %v", p.ID, path, err)
			}
		}
	}
	var out struct{ Rows []struct{ N int } }
	path := "/v1/sql/query?" + harness.AtLeast(w.offset)
	_, err := p.Do(harness.RequestContext(t), http.MethodPost, path, map[string]any{"sql": "SELECT count(DISTINCT name) AS n FROM t"}, &out)
	if err != nil || len(out.Rows) != 1 || out.Rows[0].N != len(w.names) {
		t.Fatalf("%s has rows %+v, want %d: %v", p.ID, out.Rows, len(w.names), err)
	}
}

// backup takes a backup of a node and returns its offset.
func backup(t *testing.T, p *harness.Process) uint64 {
	t.Helper()
	req, err := http.NewRequestWithContext(harness.RequestContext(t), http.MethodGet, p.URL+"/v1/backup", nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	offset, err := harness.HeaderOffset(resp.Header)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("status %d, offset %d, %v", resp.StatusCode, offset, err)
	}
	return offset
}

// restore turns the data directory of the stopped node p into the first node of a new cluster.
func restore(t *testing.T, p *harness.Process) {
	t.Helper()
	old := p.Dir + ".old"
	if err := os.Rename(p.Dir, old); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(p.Program(), "restore", old, "--data-dir", p.Dir).CombinedOutput(); err != nil {
		t.Fatalf("restore: %v\n%s", err, out)
	}
}
