package main

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"

	"github.com/kissvdb/kissvdb/e2e/check"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

// txOperations returns the operations of a transaction. Consecutive upserts of vectors form a batch.
func txOperations(writes []check.Write) (operations []map[string]any) {
	var items []map[string]any
	for _, w := range writes {
		o := operation(w)
		if o["op"] != "vector.upsert" {
			operations, items = append(operations, o), nil
			continue
		}
		if items == nil {
			operations = append(operations, map[string]any{"op": "vector.upsert_batch", "collection": points})
		}
		delete(o, "op")
		delete(o, "collection")
		items = append(items, o)
		operations[len(operations)-1]["items"] = items
	}
	return operations
}

// readPoints reads vectors into r.Saw. It uses a find if r selects a group, and otherwise a hybrid search
// that returns all vectors.
func readPoints(ctx context.Context, c *harness.Client, r *check.Read, query url.Values) (uint64, error) {
	route, body := "/search?", map[string]any{
		"vector": []int{1, 2, 3, 4}, "k": 256, "include_meta": true, "exact": true,
		"text": "-1", "syntax": "plain", "text_weight": 0.7,
	}
	if r.Contains != "" {
		route, body = "/find?", map[string]any{"filter": group(r.Contains), "limit": 100}
	}
	var out struct {
		Hits, Points []struct {
			ID   string
			Meta json.RawMessage
		}
	}
	offset, err := c.Do(ctx, http.MethodPost, "/v1/vector/"+points+route+query.Encode(), body, &out)
	for _, p := range slices.Concat(out.Hits, out.Points) {
		r.Saw[check.VectorName(points, p.ID)] = check.Item{Value: string(p.Meta)}
	}
	return offset, err
}
