package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"sync"
	"testing"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/offline"
)

const vectorDim = 16

// point is a vector with its id, as sent in a write request.
type point struct {
	ID     string         `json:"id"`
	Vector []float32      `json:"vector"`
	Meta   map[string]int `json:"meta"`
}

// hit is one result of a vector search.
type hit struct {
	ID    string          `json:"id"`
	Score json.Number     `json:"score"`
	Meta  json.RawMessage `json:"meta"`
}

// collection is the API's description of a collection.
type collection struct {
	Dim       int    `json:"dim"`
	Count     uint64 `json:"count"`
	Segments  int    `json:"segments"`
	Deleted   uint64 `json:"deleted"`
	Unindexed uint64 `json:"unindexed"`
}

func newPoints(rnd *rand.Rand, from, n int) []point {
	points := make([]point, n)
	for i := range points {
		points[i] = point{ID: fmt.Sprintf("p%06d", from+i), Vector: newVector(rnd), Meta: map[string]int{"group": (from + i) % 10}}
	}
	return points
}

func newVector(rnd *rand.Rand) []float32 {
	v := make([]float32, vectorDim)
	for i := range v {
		v[i] = float32(rnd.NormFloat64())
	}
	return v
}

func (m *Member) createCollection(name string) uint64 {
	m.cluster.t.Helper()
	offset, err := m.Client.Do(requestContext(m.cluster.t), http.MethodPost, "/v1/vector/"+name, map[string]any{"dim": vectorDim, "metric": "cosine"}, nil)
	if err != nil {
		m.cluster.t.Fatal(err)
	}
	return offset
}

// upsert writes points and returns the offset of the last of them.
func (m *Member) upsert(ctx context.Context, name string, points []point) (uint64, error) {
	var answer struct {
		Results []struct{ Status, ID string }
	}
	offset, err := m.Client.Do(ctx, http.MethodPost, "/v1/vector/"+name+"/upsert_batch", map[string]any{"items": points}, &answer)
	if err != nil {
		return offset, err
	}
	for _, r := range answer.Results {
		if r.Status != "upserted" {
			return offset, fmt.Errorf("%s: %s", r.ID, r.Status)
		}
	}
	return offset, nil
}

func (m *Member) describe(name string) (c collection) {
	m.cluster.t.Helper()
	if _, err := m.Client.Do(requestContext(m.cluster.t), http.MethodGet, "/v1/vector/"+name, nil, &c); err != nil {
		m.cluster.t.Fatal(err)
	}
	return c
}

// search runs a vector search on m, once m has applied offset, and returns the hits.
func (m *Member) search(name string, offset uint64, query map[string]any) []hit {
	m.cluster.t.Helper()
	var answer struct{ Hits []hit }
	path := fmt.Sprintf("/v1/vector/%s/search?%s", name, atLeast(offset))
	if _, err := m.Client.Do(requestContext(m.cluster.t), http.MethodPost, path, query, &answer); err != nil {
		m.cluster.t.Fatal(err)
	}
	return answer.Hits
}

// checkSameSearches checks that exact searches return identical hits and scores on all nodes.
func (c *Cluster) checkSameSearches(name string, offset uint64, rnd *rand.Rand) {
	c.t.Helper()
	for i := range 10 {
		query := map[string]any{"vector": newVector(rnd), "k": 20, "exact": true, "include_meta": true}
		if i%2 == 1 {
			query["filters"] = map[string]any{"group": map[string]any{"$lt": i}}
		}
		var first []hit
		for j, m := range c.Running() {
			hits := m.search(name, offset, query)
			if j == 0 {
				first = hits
			}
			if len(hits) != 20 || fmt.Sprint(hits) != fmt.Sprint(first) {
				c.t.Errorf("%s answers %v, another %v", m.ID, hits, first)
			}
		}
	}
}

// TestVectorsThroughFailover kills the leader during a bulk load through another node. No acknowledged
// write may be lost, and exact searches must return the same results on all nodes.
func TestVectorsThroughFailover(t *testing.T) {
	t.Parallel()
	c := Start(t, 3)
	leader, followers := c.Roles()
	through := followers[0]
	c.WaitApplied(leader.createCollection("docs"))
	const batches, size = 60, 50
	rnd := rand.New(rand.NewPCG(1, 1))
	loaded := make(chan int, batches)
	var wg sync.WaitGroup
	wg.Go(func() {
		defer close(loaded)
		for i := range batches {
			points := newPoints(rnd, i*size, size)
			// An upsert is safe to retry, whatever the outcome of the previous attempt.
			for {
				_, err := through.upsert(c.ctx(), "docs", points)
				if err == nil {
					break
				}
				var refused *Failure
				if !errors.As(err, &refused) || refused.Status != http.StatusServiceUnavailable && refused.Status != http.StatusGatewayTimeout {
					t.Errorf("batch %d: %v", i, err)
					return
				}
			}
			loaded <- i
		}
	})
	for i := range loaded {
		if i == batches/3 {
			leader.Kill()
		}
	}
	wg.Wait()
	leader.Restart()
	offset := through.Client.offset(t)
	c.WaitApplied(offset)
	for _, m := range c.Running() {
		if got := m.describe("docs").Count; got != batches*size {
			t.Errorf("%s has %d points, want %d", m.ID, got, batches*size)
		}
	}
	c.checkSameSearches("docs", offset, rnd)
}

// offset returns the last offset that the node has applied.
func (c *Client) offset(t *testing.T) uint64 {
	t.Helper()
	offset, err := c.Do(requestContext(t), http.MethodGet, "/v1/vector", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	return offset
}

// TestVectorInstall checks that a node that was down receives the vector collections with their graphs in a
// snapshot, and recovers them from its own disk after a crash.
func TestVectorInstall(t *testing.T) {
	t.Parallel()
	quiet := func(cfg *node.Config) {
		// Build the graph only when all 500 points are written. Otherwise the last few might stay
		// unindexed.
		cfg.Vectors.MinGraphRows = 500
		// Allow fewer open files than there are collections.
		cfg.Vectors.OpenFiles = 1
	}
	c := Start(t, 3, smallLogs(quiet))
	leader, followers := c.Roles()
	away := followers[0]
	c.WaitApplied(leader.createCollection("docs"))
	away.Stop()
	rnd := rand.New(rand.NewPCG(2, 1))
	for _, name := range []string{"another", "third"} {
		leader.createCollection(name)
	}
	var offset uint64
	for i := range 20 {
		var err error
		if offset, err = leader.upsert(c.ctx(), "docs", newPoints(rnd, i*25, 25)); err != nil {
			t.Fatal(err)
		}
	}
	c.wait("graphs on the leader", func() error {
		if d := leader.describe("docs"); d.Unindexed > 0 {
			return fmt.Errorf("%+v", d)
		}
		return nil
	})
	// Wait for two snapshots, because the first may have begun before the graph was built.
	for range 2 {
		last := leader.newestSnapshot()
		c.wait("a newer snapshot", func() error {
			offset = leader.set("k", "1")
			if leader.newestSnapshot() == last {
				return errNotYet
			}
			return nil
		})
	}
	away.Restart()
	c.WaitApplied(offset)
	c.wait("the log to report an installed snapshot", func() error {
		if !c.log.contains("Installed remote snapshot") {
			return errNotYet
		}
		return nil
	})
	c.checkSameSearches("docs", offset, rnd)
	away.Kill()
	away.Restart()
	c.WaitApplied(offset)
	if d := away.describe("docs"); d.Count != 500 || d.Unindexed > 0 {
		t.Errorf("after a restart: %+v", d)
	}
	c.checkSameSearches("docs", offset, rnd)
}

// newestSnapshot names the newest snapshot on the member's disk.
func (m *Member) newestSnapshot() string {
	m.cluster.t.Helper()
	found, err := filepath.Glob(filepath.Join(m.Config.Dir, "raft", "snapshots", "*", "meta.json"))
	m.cluster.must(err)
	newest, index := "", uint64(0)
	for _, path := range found {
		name := filepath.Base(filepath.Dir(path))
		var term, at uint64
		if _, err := fmt.Sscanf(name, "%d-%d-", &term, &at); err == nil && at >= index {
			newest, index = name, at
		}
	}
	return newest
}

// TestVectorVacuum checks that one request makes every node compact the collection, and that the responses
// are the same before and after.
func TestVectorVacuum(t *testing.T) {
	t.Parallel()
	c := Start(t, 3)
	leader := c.Leader()
	c.WaitApplied(leader.createCollection("docs"))
	rnd := rand.New(rand.NewPCG(3, 1))
	var offset uint64
	for range 3 {
		var err error
		if offset, err = leader.upsert(c.ctx(), "docs", newPoints(rnd, 0, 200)); err != nil {
			t.Fatal(err)
		}
	}
	c.WaitApplied(offset)
	query := map[string]any{"vector": newVector(rnd), "k": 50}
	before := fmt.Sprint(leader.search("docs", offset, query))
	var answer struct {
		OK        bool   `json:"ok"`
		Reclaimed uint64 `json:"reclaimed_bytes"`
	}
	asked := c.Followers()[0]
	if _, err := asked.Client.Do(c.ctx(), http.MethodPost, "/v1/vector/docs/vacuum", nil, &answer); err != nil {
		t.Fatal(err)
	}
	if !answer.OK || answer.Reclaimed < 400*4*vectorDim {
		t.Errorf("got %+v, want the space of at least 400 vectors reclaimed", answer)
	}
	c.wait("a vacuum on every node", func() error {
		for _, m := range c.Running() {
			if d := m.describe("docs"); d.Deleted > 0 || d.Count != 200 {
				return fmt.Errorf("%s: %+v", m.ID, d)
			}
		}
		return nil
	})
	for _, m := range c.Running() {
		if after := fmt.Sprint(m.search("docs", offset, query)); after != before {
			t.Errorf("%s answers %s, before it was %s", m.ID, after, before)
		}
	}
	c.checkSameSearches("docs", offset, rnd)
	asked.Kill()
	asked.Restart()
	c.WaitApplied(offset)
	c.checkSameSearches("docs", offset, rnd)
}

// TestVectorVacuumOffline compacts the data directory of a stopped node, which must restart with the same
// points.
func TestVectorVacuumOffline(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, smallLogs())
	leader := c.Leader()
	c.WaitApplied(leader.createCollection("docs"))
	rnd := rand.New(rand.NewPCG(4, 1))
	var offset uint64
	for range 20 {
		var err error
		if offset, err = leader.upsert(c.ctx(), "docs", newPoints(rnd, 0, 200)); err != nil {
			t.Fatal(err)
		}
	}
	// Write enough entries to trigger a snapshot that contains the points.
	for i := range 100 {
		offset = leader.set(fmt.Sprintf("k%d", i), "1")
	}
	c.WaitApplied(offset)
	stopped := c.Followers()[0]
	c.wait("a snapshot", func() error {
		found, err := filepath.Glob(filepath.Join(stopped.Config.Dir, "raft", "snapshots", "*", "meta.json"))
		if err == nil && len(found) == 0 {
			err = errNotYet
		}
		return err
	})
	if _, err := offline.Vacuum(c.ctx(), offline.Config{Dir: stopped.Config.Dir, Events: stopped.Config.Events}, "docs"); err == nil {
		t.Error("it vacuumed the folder of a running node")
	}
	stopped.Stop()
	if _, err := offline.Vacuum(c.ctx(), offline.Config{Dir: stopped.Config.Dir, Events: stopped.Config.Events}, "none"); !fault.Is(err, fault.NotFound) {
		t.Errorf("got %v", err)
	}
	reclaimed, err := offline.Vacuum(c.ctx(), offline.Config{Dir: stopped.Config.Dir, Events: stopped.Config.Events}, "docs")
	if err != nil || reclaimed <= 0 {
		t.Errorf("reclaimed %d bytes, %v", reclaimed, err)
	}
	stopped.Restart()
	c.WaitApplied(offset)
	if d := stopped.describe("docs"); d.Count != 200 {
		t.Errorf("got %+v, want 200 points", d)
	}
	c.checkSameSearches("docs", offset, rnd)
}
