package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
)

const (
	metric = "cosine"
	// maxExactSearch is the collection size below which a node may search by brute force and never build a
	// graph index. The benchmark does not wait for such a collection to be indexed.
	maxExactSearch = 5000
	// A collection counts as fully indexed once at most 1/maxUnindexedShare of its vectors are missing from
	// the index.
	maxUnindexedShare = 100
	pollInterval      = 100 * time.Millisecond
)

// collectionPath returns the path of a collection's routes.
func collectionPath(name string) string { return "/v1/vector/" + url.PathEscape(name) }

// collectionInfo is the API's description of a vector collection.
type collectionInfo struct {
	Dim       int
	Metric    string
	Count     uint64
	Unindexed uint64
	Scanned   uint64
}

// createCollection creates the named vector collection. If the collection exists, it must have the expected
// dimension and metric.
func createCollection(to target, name string, dim int) error {
	c := newConn(to, requestTimeout)
	defer c.close()
	body := fmt.Appendf(nil, `{"dim":%d,"metric":%q}`, dim, metric)
	status, response, err := c.do("POST", collectionPath(name), body)
	if err == nil && status != 200 && status != 409 {
		err = fmt.Errorf("%d %.200s", status, response)
	}
	if err != nil {
		return fmt.Errorf("create collection %s: %w", name, err)
	}
	info, err := describeCollection(c, name)
	if err == nil && (info.Dim != dim || info.Metric != metric) {
		err = fmt.Errorf(
			"collection %s already exists with dimension %d and metric %s, but the benchmark needs %d and %s",
			name, info.Dim, info.Metric, dim, metric)
	}
	return err
}

func describeCollection(c *conn, name string) (info collectionInfo, err error) {
	status, response, err := c.do("GET", collectionPath(name), nil)
	if err == nil && status != 200 {
		err = fmt.Errorf("%d %.200s", status, response)
	}
	if err == nil {
		err = json.Unmarshal(response, &info)
	}
	if err != nil {
		return info, fmt.Errorf("collection %s on %s: %w", name, c.target.address, err)
	}
	return info, nil
}

// waitIndexed waits until the named collection on the given node holds at least as many vectors as were
// loaded, and nearly all of them are indexed. If the timeout expires while vectors are missing, it returns an
// error. If only the index is incomplete by then, it succeeds.
func waitIndexed(
	ctx context.Context, to target, name string, loaded uint64, timeout time.Duration,
) (info collectionInfo, err error) {
	c := newConn(to, requestTimeout)
	defer c.close()
	end := time.Now().Add(timeout)
	for {
		if info, err = describeCollection(c, name); err != nil || ctx.Err() != nil {
			return info, err
		}
		graphs := info.Unindexed*maxUnindexedShare <= info.Count || info.Count < maxExactSearch
		late := time.Now().After(end)
		switch {
		case info.Count >= loaded && (graphs || late):
			return info, nil
		case late:
			return info, fmt.Errorf("collection %s on %s has only %d of %d vectors",
				name, to.address, info.Count, loaded)
		}
		task.Sleep(ctx, pollInterval)
	}
}
