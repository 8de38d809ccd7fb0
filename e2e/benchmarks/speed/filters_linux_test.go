package speed

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// This file contains the workloads of BenchmarkBeside that use expensive filters.

// heavyFilter returns a filter with 100 conditions, each of which searches the array that putArray writes.
func heavyFilter() string {
	conditions := make([]string, 100)
	for i := range conditions {
		conditions[i] = fmt.Sprintf(`{"a":{"$contains":%d}}`, 10+i)
	}
	return `{"$or":[` + strings.Join(conditions, ",") + `]}`
}

// putArray writes a document with an array of 400,000 numbers.
func (s *slowRequests) putArray() {
	if _, err := s.leader.Do(s.b.Context(), http.MethodPut, "/v1/doc/arrays/1", map[string]any{"a": make([]int, 400_000)}, nil); err != nil {
		s.b.Fatal(err)
	}
}

// buildIndex sends the same filtered update twice, which makes the nodes build an index for that update. Each
// call of buildIndex sorts by a different field, and therefore needs a new index.
func (s *slowRequests) buildIndex(collection string) {
	update := map[string]any{"filter": map[string]any{"n": 7}, "unset": "digit", "sort": fmt.Sprint("f", s.puts.Load())}
	for range 2 {
		s.post("/v1/doc/"+collection+"/update", update, nil)
	}
}

// manyUpdates sends a transaction with the maximum number of updates, each of which scans a collection.
func (s *slowRequests) manyUpdates() {
	operations := make([]map[string]any, record.MaxTx)
	for i := range operations {
		filter := map[string]any{"members": map[string]any{"$contains": i}}
		operations[i] = map[string]any{"op": "doc.update", "collection": "teams", "filter": filter, "unset": "digit"}
	}
	s.post("/v1/tx", map[string]any{"operations": operations}, nil)
}

// heavyUpdate sends an update whose filter takes more work to evaluate than a node allows. The node must
// refuse the update.
func (s *slowRequests) heavyUpdate() {
	update := map[string]any{"filter": json.RawMessage(heavyFilter()), "unset": "a"}
	_, err := s.leader.Do(s.b.Context(), http.MethodPost, "/v1/doc/arrays/update", update, nil)
	if f := (*harness.Failure)(nil); !errors.As(err, &f) || f.Code != "invalid_argument" {
		s.b.Fatalf("the update was not refused: %v", err)
	}
}

// openHeavyStreams opens four streams with the expensive heavyFilter, and a fifth stream that follows the
// benchmark's puts. From then on, the measured latency of a put to the leader includes the time until its
// event arrives on the fifth stream.
func (s *slowRequests) openHeavyStreams() {
	since := fmt.Sprint(s.put(s.leader) + s.puts.Load())
	for range 4 {
		s.stream(url.Values{"since": {since}, "collection": {"arrays"}, "filter": {heavyFilter()}})
	}
	lines := bufio.NewScanner(s.stream(url.Values{"since": {since}, "key_prefix": {"probe"}}))
	s.await = func(offset uint64) {
		for lines.Scan() {
			if lines.Text() == fmt.Sprint("id: ", offset) {
				return
			}
		}
		s.b.Errorf("the stream has ended: %v", lines.Err())
	}
}

// stream opens a stream on the leader, which stays open until the benchmark run ends.
func (s *slowRequests) stream(query url.Values) io.Reader {
	req, err := http.NewRequestWithContext(s.b.Context(), http.MethodGet, s.leader.URL+"/v1/stream?"+query.Encode(), nil)
	if err != nil {
		s.b.Fatal(err)
	}
	res, err := s.leader.HTTP.Do(req)
	if err != nil || res.StatusCode != http.StatusOK {
		s.b.Fatalf("a stream: %v %v", res, err)
	}
	s.b.Cleanup(func() { _ = res.Body.Close() })
	return res.Body
}
