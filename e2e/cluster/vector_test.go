package cluster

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

	"github.com/kissvdb/kissvdb/e2e/harness"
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

func createCollection(m *harness.Member, name string) uint64 {
	m.T().Helper()
	offset, err := m.Client.Do(harness.RequestContext(m.T()), http.MethodPost, "/v1/vector/"+name, map[string]any{"dim": vectorDim, "metric": "cosine"}, nil)
	if err != nil {
		m.T().Fatal(err)
	}
	return offset
}

// upsert writes points and returns the offset of the last of them.
func upsert(ctx context.Context, m *harness.Member, name string, points []point) (uint64, error) {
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

// search runs a vector search on m, once m has applied offset, and returns the hits.
func search(m *harness.Member, name string, offset uint64, query map[string]any) []hit {
	m.T().Helper()
	var answer struct{ Hits []hit }
	path := fmt.Sprintf("/v1/vector/%s/search?%s", name, harness.AtLeast(offset))
	if _, err := m.Client.Do(harness.RequestContext(m.T()), http.MethodPost, path, query, &answer); err != nil {
		m.T().Fatal(err)
	}
	return answer.Hits
}

// checkSameSearches checks that exact searches return identical hits and scores on all nodes.
func checkSameSearches(c *harness.Cluster, name string, offset uint64, rnd *rand.Rand) {
	c.T().Helper()
	for i := range 10 {
		query := map[string]any{"vector": newVector(rnd), "k": 20, "exact": true, "include_meta": true}
		if i%2 == 1 {
			query["filters"] = map[string]any{"group": map[string]any{"$lt": i}}
		}
		var first []hit
		for j, m := range c.Running() {
			hits := search(m, name, offset, query)
			if j == 0 {
				first = hits
			}
			if len(hits) != 20 || fmt.Sprint(hits) != fmt.Sprint(first) {
				c.T().Errorf("%s answers %v, another %v", m.ID, hits, first)
			}
		}
	}
}

// TestVectorsThroughFailover kills the leader during a bulk load through another node. No acknowledged
// write may be lost, and exact searches must return the same results on all nodes.
func TestVectorsThroughFailover(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	leader, followers := c.Roles()
	through := followers[0]
	c.WaitApplied(createCollection(leader, "docs"))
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
				_, err := upsert(c.Context(), through, "docs", points)
				if err == nil {
					break
				}
				var refused *harness.Failure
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
	offset := through.Client.Offset(t)
	c.WaitApplied(offset)
	for _, m := range c.Running() {
		if got := m.Describe("docs").Count; got != batches*size {
			t.Errorf("%s has %d points, want %d", m.ID, got, batches*size)
		}
	}
	checkSameSearches(c, "docs", offset, rnd)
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
	c := harness.Start(t, 3, harness.SmallLogs(quiet))
	leader, followers := c.Roles()
	away := followers[0]
	c.WaitApplied(createCollection(leader, "docs"))
	away.Stop()
	rnd := rand.New(rand.NewPCG(2, 1))
	for _, name := range []string{"another", "third"} {
		createCollection(leader, name)
	}
	var offset uint64
	for i := range 20 {
		var err error
		if offset, err = upsert(c.Context(), leader, "docs", newPoints(rnd, i*25, 25)); err != nil {
			t.Fatal(err)
		}
	}
	c.WaitFor("graphs on the leader", func() error {
		if d := leader.Describe("docs"); d.Unindexed > 0 {
			return fmt.Errorf("%+v", d)
		}
		return nil
	})
	// Wait for two snapshots, because the first may have begun before the graph was built.
	for range 2 {
		last := newestSnapshot(leader)
		c.WaitFor("a newer snapshot", func() error {
			offset = leader.MustSet("k", "1")
			if newestSnapshot(leader) == last {
				return harness.ErrNotYet
			}
			return nil
		})
	}
	away.Restart()
	c.WaitApplied(offset)
	c.WaitFor("the log to report an installed snapshot", func() error {
		if !c.Log().Contains("Installed remote snapshot") {
			return harness.ErrNotYet
		}
		return nil
	})
	checkSameSearches(c, "docs", offset, rnd)
	away.Kill()
	away.Restart()
	c.WaitApplied(offset)
	if d := away.Describe("docs"); d.Count != 500 || d.Unindexed > 0 {
		t.Errorf("after a restart: %+v", d)
	}
	checkSameSearches(c, "docs", offset, rnd)
}

// newestSnapshot names the newest finished snapshot on the member's disk.
func newestSnapshot(m *harness.Member) string {
	m.T().Helper()
	found, err := filepath.Glob(filepath.Join(m.Config.Dir, "raft", "snapshots", "*[0-9]", "meta.json"))
	m.Must(err)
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
	c := harness.Start(t, 3)
	leader := c.Leader()
	c.WaitApplied(createCollection(leader, "docs"))
	rnd := rand.New(rand.NewPCG(3, 1))
	var offset uint64
	for range 3 {
		var err error
		if offset, err = upsert(c.Context(), leader, "docs", newPoints(rnd, 0, 200)); err != nil {
			t.Fatal(err)
		}
	}
	c.WaitApplied(offset)
	query := map[string]any{"vector": newVector(rnd), "k": 50}
	before := fmt.Sprint(search(leader, "docs", offset, query))
	var answer struct {
		OK        bool   `json:"ok"`
		Reclaimed uint64 `json:"reclaimed_bytes"`
	}
	asked := c.Followers()[0]
	if _, err := asked.Client.Do(c.Context(), http.MethodPost, "/v1/vector/docs/vacuum", nil, &answer); err != nil {
		t.Fatal(err)
	}
	if !answer.OK || answer.Reclaimed < 400*4*vectorDim {
		t.Errorf("got %+v, want the space of at least 400 vectors reclaimed", answer)
	}
	c.WaitFor("a vacuum on every node", func() error {
		for _, m := range c.Running() {
			if d := m.Describe("docs"); d.Deleted > 0 || d.Count != 200 {
				return fmt.Errorf("%s: %+v", m.ID, d)
			}
		}
		return nil
	})
	for _, m := range c.Running() {
		if after := fmt.Sprint(search(m, "docs", offset, query)); after != before {
			t.Errorf("%s answers %s, before it was %s", m.ID, after, before)
		}
	}
	checkSameSearches(c, "docs", offset, rnd)
	asked.Kill()
	asked.Restart()
	c.WaitApplied(offset)
	checkSameSearches(c, "docs", offset, rnd)
}

// TestVectorVacuumOffline compacts the data directory of a stopped node, which must restart with the same
// points.
func TestVectorVacuumOffline(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3, harness.SmallLogs())
	leader := c.Leader()
	c.WaitApplied(createCollection(leader, "docs"))
	rnd := rand.New(rand.NewPCG(4, 1))
	var offset uint64
	for range 20 {
		var err error
		if offset, err = upsert(c.Context(), leader, "docs", newPoints(rnd, 0, 200)); err != nil {
			t.Fatal(err)
		}
	}
	// Write enough entries to trigger a snapshot that contains the points.
	for i := range 100 {
		offset = leader.MustSet(fmt.Sprintf("k%d", i), "1")
	}
	c.WaitApplied(offset)
	stopped := c.Followers()[0]
	c.WaitFor("a snapshot", func() error {
		if newestSnapshot(stopped) == "" {
			return harness.ErrNotYet
		}
		return nil
	})
	if _, err := offline.Vacuum(c.Context(), offline.Config{Dir: stopped.Config.Dir, Events: stopped.Config.Events}, "docs"); err == nil {
		t.Error("it vacuumed the folder of a running node")
	}
	stopped.Stop()
	if _, err := offline.Vacuum(c.Context(), offline.Config{Dir: stopped.Config.Dir, Events: stopped.Config.Events}, "none"); !fault.Is(err, fault.NotFound) {
		t.Errorf("got %v", err)
	}
	reclaimed, err := offline.Vacuum(c.Context(), offline.Config{Dir: stopped.Config.Dir, Events: stopped.Config.Events}, "docs")
	if err != nil || reclaimed <= 0 {
		t.Errorf("reclaimed %d bytes, %v", reclaimed, err)
	}
	stopped.Restart()
	c.WaitApplied(offset)
	if d := stopped.Describe("docs"); d.Count != 200 {
		t.Errorf("got %+v, want 200 points", d)
	}
	checkSameSearches(c, "docs", offset, rnd)
}
