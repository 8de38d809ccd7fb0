package clients_test

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api"
	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
)

// TestVectorBatches checks that every client splits a batch to fit a node with low limits.
func TestVectorBatches(t *testing.T) {
	t.Parallel()
	nodes := startGateways(t, 1, func(cfg *api.Config) { cfg.MaxVectorBatch, cfg.MaxBodyBytes = 100, 30_000 })
	type object = map[string]any
	items, want := make([]any, 300), make([]any, 300)
	for i := range items {
		// The points grow, so the first requests of a batch fit within MaxBodyBytes, and later requests
		// with as many points exceed it.
		items[i] = object{"id": fmt.Sprint(i), "vector": []int{i}, "meta": strings.Repeat("é", i)}
	}
	items[270], want[270] = object{"id": "bad", "vector": []int{1, 2}}, "dim_mismatch"
	huge := object{"id": "huge", "vector": []int{1}, "meta": strings.Repeat("x", 30_000)}
	for _, d := range drivers {
		t.Run(d.name, func(t *testing.T) {
			s := &suite{t: t, nodes: nodes}
			s.start(d)
			name := strings.ReplaceAll(d.name, " ", "-")
			keyed := object{"collection": name, "items": items, "idempotency_key": name}
			s.run(t, []step{
				{Call: "vector.create", Args: object{"collection": name, "dim": 1, "metric": "dot"}},
				{Call: "vector.upsert_batch", Args: keyed, Want: want},
				{Call: "vector.find", Args: object{"collection": name}, Length: new(299)},
				{Call: "vector.delete_matching", Args: object{"collection": name, "filter": object{"$id": object{"$ne": ""}}}},
				// A retry with the same idempotency key gets the stored response for every part, and writes
				// nothing.
				{Call: "vector.upsert_batch", Args: keyed, Want: want},
				{Call: "vector.count", Args: object{"collection": name}, Want: 0.0},
				{Call: "vector.upsert_batch", Args: object{"collection": name, "items": []any{items[0], huge, items[1]}}, Error: "payload_too_large"},
				{Call: "vector.find", Args: object{"collection": name}, Want: []any{object{"id": "0"}}},
			})
		})
	}
}

// TestPartialVectorBatch checks that the Go client reports which points a failed batch has written.
func TestPartialVectorBatch(t *testing.T) {
	t.Parallel()
	c, err := client.Open(client.Config{Endpoints: []string{clienttest.Start(t, 1, clienttest.Options{}).Members()[0].URL}})
	must(t, err)
	defer c.Close()
	must(t, c.Vectors("v").Ensure(t.Context(), 1, client.Dot))
	points := make([]client.Point, 300)
	for i := range points {
		points[i] = client.Point{ID: fmt.Sprint(i), Vector: []float32{1}}
	}
	points[299].Meta = math.NaN()
	refused, err := c.Vectors("v").UpsertBatch(t.Context(), points)
	if err == nil || len(refused) != 300 || refused[255] != nil || !errors.Is(refused[256], err) {
		t.Errorf("got %v and %v, want the error for the points from 256 on", refused, err)
	}
}

// TestVectorsOnOldNode checks that no client reports a missing route as a missing collection, or
// returns the hits of a search whose options were ignored.
func TestVectorsOnOldNode(t *testing.T) {
	t.Parallel()
	nodes := startGateways(t, 1)
	oldNode := func(w http.ResponseWriter, r *http.Request, gateway http.Handler) {
		r.URL.Path = strings.Replace(r.URL.Path, "/find", "/unknown", 1)
		w.Header().Set("Kiss-Ignored", "syntax")
		gateway.ServeHTTP(w, r)
	}
	for _, d := range drivers {
		t.Run(d.name, func(t *testing.T) {
			nodes.locked(func() { nodes.intercept = oldNode })
			s := &suite{t: t, nodes: nodes}
			s.start(d)
			s.run(t, []step{
				{Call: "vector.create", Args: map[string]any{"collection": "v", "dim": 1, "metric": "dot", "exist_ok": true}},
				{Call: "vector.search_batch", Args: map[string]any{"collection": "v", "vector": []int{1}, "k": 1, "text": "a", "syntax": "plain"}, Error: "any"},
				{Call: "vector.find", Args: map[string]any{"collection": "v"}, Error: "method_not_allowed"},
				{Call: "vector.count", Args: map[string]any{"collection": "v"}, Error: "method_not_allowed"},
			})
		})
	}
}
