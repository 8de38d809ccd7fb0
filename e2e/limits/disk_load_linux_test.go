package limits

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

const (
	bulkItemBytes = 16 << 10 // Items are large, so that they fill a disk with little processor time.
	bulkBatch     = 128      // A request writes this many items.
	bulkDim       = bulkItemBytes / 4

	// resumeLimit is the time within which writes must be accepted again after data has been deleted.
	resumeLimit = 2 * time.Minute
)

// bulkRequest is a write that may be repeated if its outcome is unknown.
type bulkRequest struct {
	method, path string
	body         any
	header       http.Header
}

func bulkPost(path string, body map[string]any) bulkRequest {
	return bulkRequest{method: http.MethodPost, path: path, body: body}
}

func bulkSQL(sql string, params ...any) bulkRequest {
	return bulkPost("/v1/sql/exec", map[string]any{"sql": sql, "params": params})
}

// bulkSet is a range of keys, a table or a vector collection with random contents. Its items are numbered from zero.
type bulkSet struct {
	name      string
	count     int
	itemBytes int // This size includes the item's share of the indexes.
	create    []bulkRequest
	put       func(ids []int) bulkRequest
}

// items returns the number of items that take the given number of MiB.
func (s *bulkSet) items(mib int) int { return mib << 20 / s.itemBytes }

func (s *bulkSet) mib() int { return s.count * s.itemBytes >> 20 }

func bulkKeys(name string) *bulkSet {
	return &bulkSet{name: name, itemBytes: bulkItemBytes, put: func(ids []int) bulkRequest {
		var puts []any
		for _, id := range ids {
			puts = append(puts, map[string]any{"key": fmt.Sprint(name, id), "value": incompressible(bulkItemBytes - 64)})
		}
		return bulkPost("/v1/state/batch_put", map[string]any{"operations": puts})
	}}
}

// bulkRows returns a table in which each row takes four pages.
func bulkRows(name string) *bulkSet {
	return &bulkSet{
		name: name, itemBytes: bulkItemBytes,
		create: []bulkRequest{bulkSQL("CREATE TABLE IF NOT EXISTS " + name + "(id INTEGER PRIMARY KEY, b BLOB)")},
		put: func(ids []int) bulkRequest {
			list, _ := json.Marshal(ids)
			return bulkSQL("INSERT INTO "+name+` SELECT value, randomblob(16300) FROM json_each(?) WHERE true
				ON CONFLICT DO UPDATE SET b = excluded.b`, string(list))
		},
	}
}

// bulkVectors returns a collection whose vectors lie in a space of four dimensions. Their bytes hardly compress, but
// their graph is much cheaper to build than that of independent values.
func bulkVectors(name string) *bulkSet {
	const indexBytes = bulkDim + 250 // docs/VECTORS.md gives this size for each vector.
	random := func() [4]float32 {
		return [4]float32{rand.Float32() - .5, rand.Float32() - .5, rand.Float32() - .5, rand.Float32() - .5}
	}
	basis := make([][4]float32, bulkDim)
	for i := range basis {
		basis[i] = random()
	}
	return &bulkSet{
		name: name, itemBytes: bulkItemBytes + indexBytes,
		create: []bulkRequest{bulkPost("/v1/vector/"+name, map[string]any{"dim": bulkDim, "metric": "cosine"})},
		put: func(ids []int) bulkRequest {
			var items []any
			for _, id := range ids {
				w, vector := random(), make([]byte, 0, bulkItemBytes)
				for _, b := range basis {
					value := w[0]*b[0] + w[1]*b[1] + w[2]*b[2] + w[3]*b[3]
					vector = binary.LittleEndian.AppendUint32(vector, math.Float32bits(value))
				}
				items = append(items, map[string]any{"id": fmt.Sprint(id), "vector_b64": vector})
			}
			return bulkPost("/v1/vector/"+name+"/upsert_batch", map[string]any{"items": items})
		},
	}
}

// send sends a write to the leader, and repeats it while the cluster is unavailable, as during an election. It returns
// an error only if the write is refused for lack of space. Any other error fails the test.
func (c *diskCluster) send(r bulkRequest) (refusal error) {
	c.T().Helper()
	began := time.Now()
	c.within(c.patience, "an answer to "+r.path, func() error {
		if c.target == nil || !c.target.Up() {
			c.target = c.Leader()
		}
		client := *c.target.Client
		client.Header = r.header
		_, err := client.Do(harness.RequestContext(c.T()), r.method, r.path, r.body, nil)
		var f *harness.Failure
		switch {
		case err == nil || checkInsufficientStorage(err, "") == nil:
			refusal = err
			return nil
		case errors.As(err, &f) && f.Status != http.StatusServiceUnavailable && f.Status != http.StatusGatewayTimeout:
			c.T().Fatalf("%s %s has failed: %v", r.method, r.path, err)
		}
		c.target = nil
		c.retries++
		return err
	})
	c.slowest = max(c.slowest, time.Since(began))
	return refusal
}

// write sends writes that must not be refused.
func (c *diskCluster) write(requests ...bulkRequest) {
	c.T().Helper()
	for _, r := range requests {
		if err := c.send(r); err != nil {
			c.T().Fatalf("%s %s was refused, although the disks should be large enough for it: %v", r.method, r.path, err)
		}
	}
}

// extend adds n items to s, unless the write is refused for lack of space.
func (c *diskCluster) extend(s *bulkSet, n int) (refusal error) {
	c.write(s.create...)
	s.create = nil
	ids := make([]int, n)
	for i := range ids {
		ids[i] = s.count + i
	}
	if refusal = c.send(s.put(ids)); refusal == nil {
		s.count += n
	}
	return refusal
}

// load extends s to the given number of MiB.
func (c *diskCluster) load(s *bulkSet, mib int) {
	c.T().Helper()
	for want := s.items(mib); s.count < want; {
		if err := c.extend(s, min(bulkBatch, want-s.count)); err != nil {
			c.T().Fatalf("a write was refused after %d of %d MiB: %v", s.mib(), mib, err)
		}
	}
}

// overwrite replaces n different items of s in random order.
func (c *diskCluster) overwrite(s *bulkSet, n int) {
	c.T().Helper()
	for ids := range slices.Chunk(rand.Perm(s.count)[:min(n, s.count)], bulkBatch) {
		c.write(s.put(ids))
	}
}

// turnLogOver overwrites a few keys until the log of each running node is too small to hold all these writes. A node
// that was down in the meantime then needs a snapshot. Keys are used because SQL statements hardly grow the log.
func (c *diskCluster) turnLogOver() {
	c.T().Helper()
	padding, written := bulkKeys("padding"), 0
	c.load(padding, 1)
	for _, p := range c.Up() {
		c.within(2*c.patience, p.ID+" to compact its log", func() error {
			if size := int(harness.MetricValue(c.T(), p, "kissvdb_raft_log_bytes")) >> 20; size >= written*9/10 {
				for range 8 {
					c.overwrite(padding, padding.count)
					written++
				}
				return fmt.Errorf("the log has %d MiB after writes of %d MiB", size, written)
			}
			return nil
		})
	}
}

// writeUntilFull calls write until it has been refused for c.fullAfter on end, because a node may still free space
// after the first refusal. The last refusal must contain the given advice.
func (c *diskCluster) writeUntilFull(advice string, write func() (refusal error)) {
	c.T().Helper()
	var refusal error
	accepted := time.Now()
	c.within(10*c.patience, "full disks", func() error {
		for refusal = write(); refusal == nil; refusal = write() {
			accepted = time.Now()
		}
		if time.Since(accepted) < c.fullAfter {
			return errors.New("writes are still accepted now and then")
		}
		return nil
	})
	c.T().Log(refusal)
	if checkInsufficientStorage(refusal, advice) != nil {
		c.T().Errorf("the refusal does not mention %q", advice)
	}
}

// fillWith extends s until the disks are full. The refusal must contain the given advice.
func (c *diskCluster) fillWith(s *bulkSet, advice string) {
	c.T().Helper()
	c.writeUntilFull(advice, func() error { return c.extend(s, bulkBatch) })
	c.T().Logf("the disks are full with %d MiB in %q", s.mib(), s.name)
}

// deleteQuarter deletes a random quarter of a set of keys.
func (c *diskCluster) deleteQuarter(s *bulkSet) {
	c.T().Helper()
	for ids := range slices.Chunk(rand.Perm(s.count)[:s.count/4], bulkBatch) {
		var deletes []any
		for _, id := range ids {
			deletes = append(deletes, map[string]any{"op": "state.delete", "key": fmt.Sprint(s.name, id)})
		}
		c.write(bulkPost("/v1/tx", map[string]any{"operations": deletes}))
	}
}

// awaitWrites waits until writes have been accepted for two seconds on end. A single write would prove little, because
// a new leader accepts writes until it has learned how much space the members have.
func (c *diskCluster) awaitWrites() {
	c.T().Helper()
	probe, refused := bulkKeys("probe"), time.Now()
	c.within(resumeLimit, "writes to resume", func() error {
		err := c.send(probe.put([]int{0}))
		if err != nil {
			refused = time.Now()
		} else if time.Since(refused) < 2*time.Second {
			return errors.New("writes are still refused now and then")
		}
		return err
	})
}
