package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// document is a document in the response to a find request.
type document struct {
	ID       string          `json:"id"`
	Doc      json.RawMessage `json:"doc"`
	Revision uint64          `json:"revision"`
}

// findAll pages through all documents that match filter, once m has applied offset.
func findAll(m *harness.Member, collection string, offset uint64, filter any) []document {
	m.T().Helper()
	var all []document
	for query := map[string]any{"filter": filter, "limit": 7}; ; {
		var page struct {
			Documents []document
			Next      string
		}
		path := fmt.Sprintf("/v1/doc/%s/find?%s", collection, harness.AtLeast(offset))
		if _, err := m.Client.Do(harness.RequestContext(m.T()), http.MethodPost, path, query, &page); err != nil {
			m.T().Fatal(err)
		}
		all = append(all, page.Documents...)
		if page.Next == "" {
			return all
		}
		query["after"] = page.Next
	}
}

// sendUntilAnswered retries a write until it is answered. The write must be safe to apply twice.
func sendUntilAnswered(ctx context.Context, c *harness.Client, method, path string, body any) error {
	for {
		_, err := c.Do(ctx, method, path, body, nil)
		var refused *harness.Failure
		if err == nil || !errors.As(err, &refused) || refused.Status != http.StatusServiceUnavailable && refused.Status != http.StatusGatewayTimeout {
			return err
		}
	}
}

// TestDocumentsThroughFailover writes documents in every way that the API offers while the leader is
// killed. Afterwards every node must find exactly what was written, even after restoring a snapshot.
func TestDocumentsThroughFailover(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3, harness.SmallLogs())
	leader, followers := c.Roles()
	const writers, rounds = 3, 80
	// written[w] maps the id of each document of writer w to its field n.
	written := make([]map[string]int, writers)
	half := make(chan struct{}, writers)
	var wg sync.WaitGroup
	for w := range writers {
		written[w] = map[string]int{}
		client := followers[w%len(followers)].Client
		wg.Go(func() {
			for i := range rounds {
				id := fmt.Sprintf("%d-%02d", w, i%25)
				path, key := "/v1/doc/c/"+id, "doc:c:"+id
				doc := map[string]any{"n": i, "writer": fmt.Sprint(w)}
				var err error
				switch i % 5 {
				case 0:
					err = sendUntilAnswered(c.Context(), client, http.MethodDelete, path, nil)
					delete(written[w], id)
				case 1:
					err = sendUntilAnswered(c.Context(), client, http.MethodPut, "/v1/state/"+key, map[string]any{"value": doc})
					written[w][id] = i
				case 2:
					batch := map[string]any{"atomic": true, "operations": []any{map[string]any{"key": key, "value": doc}}}
					err = sendUntilAnswered(c.Context(), client, http.MethodPost, "/v1/state/batch_put", batch)
					written[w][id] = i
				default:
					err = sendUntilAnswered(c.Context(), client, http.MethodPut, path, doc)
					written[w][id] = i
				}
				if err != nil {
					t.Errorf("%s: %v", id, err)
				}
				if i == rounds/2 {
					half <- struct{}{}
				}
			}
		})
	}
	<-half
	leader.Kill()
	wg.Wait()
	leader.Restart()
	offset := followers[0].MustSet("last", "1")
	c.WaitApplied(offset)
	for _, m := range c.Running() {
		for w := range writers {
			checkFound(t, m, offset, fmt.Sprint(w), written[w])
		}
		if got, want := searchWriters(m, offset), searchWriters(leader, offset); got != want || !strings.Contains(got, "highlights") {
			t.Errorf("%s finds\n%s, but %s finds\n%s", m.ID, got, leader.ID, want)
		}
	}
}

// searchWriters returns the response to a ranked search, once m has applied offset.
func searchWriters(m *harness.Member, offset uint64) string {
	m.T().Helper()
	var answer json.RawMessage
	query := map[string]any{"text": "0 2", "facets": []string{"n", "writer"}, "highlight": true}
	if _, err := m.Client.Do(harness.RequestContext(m.T()), http.MethodPost, "/v1/doc/c/search?"+harness.AtLeast(offset), query, &answer); err != nil {
		m.T().Fatal(err)
	}
	return string(answer)
}

// checkFound checks that m returns exactly the documents of the given writer, both from a find with a
// filter and in the "docidx:" key that indexes the field "writer".
func checkFound(t *testing.T, m *harness.Member, offset uint64, writer string, written map[string]int) {
	t.Helper()
	ids := slices.Sorted(maps.Keys(written))
	var want, got []string
	for _, id := range ids {
		want = append(want, fmt.Sprintf(`%s {"n":%d,"writer":"%s"}`, id, written[id], writer))
	}
	for _, d := range findAll(m, "c", offset, map[string]any{"writer": writer, "n": map[string]any{"$gte": 0}}) {
		got = append(got, d.ID+" "+string(d.Doc))
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s finds\n%s, want\n%s", m.ID, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	var item struct {
		Value    struct{ IDs []string }
		Revision uint64
	}
	if _, err := m.Client.Do(harness.RequestContext(t), http.MethodGet, "/v1/state/docidx:c:writer:"+writer, nil, &item); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(item.Value.IDs, ids) || item.Revision != 1 {
		t.Errorf("%s: the index has %+v, want %s", m.ID, item, ids)
	}
}
