package bench

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"
)

// The metadata of each vector has a "slot" field with a number from 0 to slots-1. These numbers are evenly
// distributed and independent of the vectors, so a filter on the field matches a known fraction of the
// collection.
const (
	slotField = "slot"
	slots     = 1000
)

// slotOf returns the value of the "slot" metadata field for a row, taken from the high bits of a
// multiplicative hash.
func slotOf(row int) int {
	return int(uint64(uint32(row)*2654435769) * slots >> 32)
}

// runSearch loads the vectors, measures the recall, and then measures the speed of searches.
func runSearch(ctx context.Context, cfg Config, to targets) (*Report, error) {
	d, err := openDataset(cfg)
	if err != nil {
		return nil, err
	}
	if d.truth.rows > 0 && cfg.Vectors.K > d.truth.columns {
		return nil, fmt.Errorf("k is %d, but the data set has %d neighbors per query", cfg.Vectors.K, d.truth.columns)
	}
	searched := &SearchReport{K: cfg.Vectors.K}
	if err := prepareCollection(ctx, cfg, to, d, searched); err != nil {
		return nil, err
	}
	requests := make(map[string][][]byte)
	for _, node := range to.used {
		requests[node.address] = searchRequests(cfg.Vectors, node, &d.queries)
	}
	if d.truth.rows > 0 {
		if err := measureRecall(ctx, cfg.Vectors, to, d, requests, searched); err != nil {
			return nil, err
		}
	}
	workers := newWorkers(cfg, to, func(c *conn, number int) step {
		own := requests[c.target.address]
		next := number * len(own) / cfg.Clients
		return func() (int, error) {
			next = (next + 1) % len(own)
			_, err := search(c, own[next])
			return 1, err
		}
	})
	report, err := measure(ctx, cfg, workers)
	report.Search = searched
	return report, err
}

// prepareCollection loads the vectors if necessary, and waits until all nodes have
// them.
func prepareCollection(ctx context.Context, cfg Config, to targets, d *dataset, searched *SearchReport) error {
	v, loaded := cfg.Vectors, 0
	if !v.SkipLoad {
		if err := createCollection(to.leader, v.Collection, d.base.columns); err != nil {
			return err
		}
		var err error
		if searched.Load, err = load(ctx, cfg, to, newBatches(v, &d.base)); err != nil {
			return fmt.Errorf("load: %w", err)
		}
		loaded = d.base.rows
	}
	start := time.Now()
	for _, node := range to.used {
		info, err := waitIndexed(ctx, node, v.Collection, uint64(loaded), v.Settle)
		if err != nil {
			return err
		}
		if info.Count != uint64(d.base.rows) && (loaded > 0 || d.truth.rows > 0) {
			return fmt.Errorf("collection %s has %d vectors, the set has %d: choose a different --collection",
				v.Collection, info.Count, d.base.rows)
		}
		searched.Count, searched.Unindexed = info.Count, max(searched.Unindexed, info.Unindexed+info.Scanned)
	}
	searched.Settled = time.Since(start)
	return ctx.Err()
}

// searchRequests encodes the HTTP request for each query in advance, so that the clients use little CPU
// time during the measurement.
func searchRequests(cfg Vectors, to target, queries *matrix[float32]) [][]byte {
	path := collectionPath(cfg.Collection) + "/search"
	requests := make([][]byte, queries.rows)
	for i := range requests {
		body := appendVector([]byte{'{'}, queries.row(i), cfg.Base64)
		body = append(body, `,"k":`...)
		body = strconv.AppendInt(body, int64(cfg.K), 10)
		if cfg.Ef > 0 {
			body = append(body, `,"ef":`...)
			body = strconv.AppendInt(body, int64(cfg.Ef), 10)
		}
		if slotLimit := slotsOf(cfg.Selectivity); slotLimit < slots {
			body = append(body, `,"filters":{"`+slotField+`":{"$lt":`...)
			body = strconv.AppendInt(body, int64(slotLimit), 10)
			body = append(body, `}}`...)
		}
		requests[i] = to.appendRequest(nil, "POST", path, append(body, '}'))
	}
	return requests
}

// slotsOf returns how many values of the metadata field "slot" a filter must accept in order to match the
// given fraction of all vectors. The result is at least 1.
func slotsOf(selectivity float64) int {
	return max(1, min(slots, int(selectivity*slots+.5)))
}

// search sends a prepared request.
func search(c *conn, request []byte) (response []byte, err error) {
	status, response, err := c.exchange(request)
	if err == nil && status != 200 {
		err = fmt.Errorf("search: %d %.200s", status, response)
	}
	return response, err
}

// measureRecall sends each query once, spreading the queries over the nodes, and stores their mean recall
// in searched.Recall.
func measureRecall(
	ctx context.Context, cfg Vectors, to targets, d *dataset, requests map[string][][]byte, searched *SearchReport,
) error {
	conns := make([]*conn, len(to.used))
	for i, node := range to.used {
		conns[i] = newConn(node, requestTimeout)
		defer conns[i].close()
	}
	var sum float64
	for query := range d.queries.rows {
		if err := ctx.Err(); err != nil {
			return err
		}
		c := conns[query%len(conns)]
		response, err := search(c, requests[c.target.address][query])
		if err != nil {
			return err
		}
		part, err := recallOf(response, d.nearest(query, cfg.K, slotsOf(cfg.Selectivity)))
		if err != nil {
			return fmt.Errorf("query %d: %w", query, err)
		}
		sum += part
	}
	searched.Queries = d.queries.rows
	searched.Recall = sum / float64(searched.Queries)
	return nil
}

// recallOf returns the fraction of the wanted rows that a response contains.
func recallOf(response []byte, want []uint32) (float64, error) {
	var found struct {
		Hits []struct{ ID string }
	}
	if err := json.Unmarshal(response, &found); err != nil {
		return 0, err
	}
	if len(found.Hits) > len(want) {
		return 0, fmt.Errorf("the search returned %d hits, expected at most %d", len(found.Hits), len(want))
	}
	right := 0
	seen := make(map[uint32]bool, len(found.Hits))
	for _, hit := range found.Hits {
		row, err := strconv.ParseUint(hit.ID, 10, 32)
		if err != nil || seen[uint32(row)] {
			return 0, errors.New("the search returned an id twice, or one that was not loaded")
		}
		seen[uint32(row)] = true
		if slices.Contains(want, uint32(row)) {
			right++
		}
	}
	return float64(right) / float64(max(1, len(want))), nil
}

// nearest returns the row numbers of the k vectors nearest to the given query. It considers only vectors
// whose "slot" metadata field is less than slotLimit. It uses the data set's precomputed neighbors (d.truth)
// if they include k such vectors, and otherwise searches by brute force.
func (d *dataset) nearest(query, k, slotLimit int) []uint32 {
	found := make([]uint32, 0, k)
	for _, row := range d.truth.row(query) {
		if len(found) < k && slotOf(int(row)) < slotLimit {
			found = append(found, row)
		}
	}
	if len(found) == k {
		return found
	}
	type scored struct {
		row   uint32
		score float64
	}
	var all []scored
	for row := range d.base.rows {
		if slotOf(row) < slotLimit {
			all = append(all, scored{uint32(row), dot(d.queries.row(query), d.base.row(row))})
		}
	}
	slices.SortFunc(all, func(a, b scored) int {
		return cmp.Or(cmp.Compare(b.score, a.score), cmp.Compare(a.row, b.row))
	})
	found = found[:0]
	for _, s := range all[:min(k, len(all))] {
		found = append(found, s.row)
	}
	return found
}

func dot(a, b []float32) (sum float64) {
	for i, x := range a {
		sum += float64(x) * float64(b[i])
	}
	return sum
}
