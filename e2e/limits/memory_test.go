package limits

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// TestReadsLeaveMemoryToWrites sends concurrent finds and searches to a follower whose memory is too small
// for all the indexes that they need. The reads must be answered, writes must continue, and indexes must be
// evicted to make room for more data.
func TestReadsLeaveMemoryToWrites(t *testing.T) {
	t.Parallel()
	const items, fields, values = 50, 6, 1000 // each distinct value takes 100 bytes of an index
	const memory = 48 << 20
	c := harness.NewProcesses(t, 3)
	for _, p := range c.Nodes() {
		p.SetWrapper("env", fmt.Sprint("GOMEMLIMIT=", memory))
	}
	c.Start()
	leader, followers := c.Roles()
	follower := followers[0]
	var offset uint64
	write := func(method, path string, body any) {
		t.Helper()
		var err error
		if offset, err = leader.Do(harness.RequestContext(t), method, path, body, nil); err != nil {
			t.Fatal(err)
		}
	}
	write(http.MethodPost, "/v1/vector/c", map[string]any{"dim": 1, "metric": "dot"})
	for i := range items {
		doc := map[string][]int{}
		for n := range fields * values {
			field := fmt.Sprint("f", n%fields)
			doc[field] = append(doc[field], i*values+n/fields)
		}
		write(http.MethodPut, fmt.Sprint("/v1/doc/c/", i), doc)
		write(http.MethodPost, "/v1/vector/c/upsert", map[string]any{"id": fmt.Sprint(i), "vector": []int{1}, "meta": doc})
	}

	var readers sync.WaitGroup
	for field := range fields {
		filter := map[string]any{fmt.Sprint("f", field): map[string]int{"$contains": 42 * values}}
		for path, body := range map[string]map[string]any{
			"/v1/doc/c/find":      {"filter": filter},
			"/v1/vector/c/search": {"filter": filter, "vector": []int{1}, "k": 5},
		} {
			readers.Go(func() {
				for range 6 {
					var found struct{ Documents, Hits []struct{ ID string } }
					_, err := follower.Do(harness.RequestContext(t), http.MethodPost, path+"?"+harness.AtLeast(offset), body, &found)
					if got := fmt.Sprint(append(found.Documents, found.Hits...)); err != nil || got != "[{42}]" {
						t.Errorf("%s %v: got %s, %v; want only item 42", path, filter, got, err)
					}
				}
			})
		}
	}
	readers.Wait()

	const indexes = `kissvdb_cache_bytes{cache="indexes"}`
	full := harness.MetricValue(t, follower, indexes)
	if refused := harness.MetricValue(t, follower, "kissvdb_index_cache_refusals_total"); full == 0 || full > 0.65*memory || refused == 0 {
		t.Fatalf("the indexes take %.0f bytes, and %.0f were refused", full, refused)
	}
	for i := 0; harness.MetricValue(t, follower, indexes) > full*3/4; i++ {
		write(http.MethodPut, fmt.Sprint("/v1/state/k", i), map[string]any{"value": strings.Repeat("x", 100_000)})
	}
	write(http.MethodPut, "/v1/state/k", map[string]any{"value": 1})
}
