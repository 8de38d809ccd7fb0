package limits

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// filler fills one data model. Each call of write adds about 60 KB.
type filler struct {
	name  string
	write func(ctx context.Context, c *harness.Client, i int) error
	clear func(ctx context.Context, c *harness.Client, i int) error // deletes what write has written
}

// incompressible returns text that hardly compresses, so that little of it fills a disk.
func incompressible(size int) string {
	b := make([]byte, size/4*3)
	_, _ = rand.Read(b) // never fails
	return base64.StdEncoding.EncodeToString(b)
}

func fillers() []filler {
	do := func(ctx context.Context, c *harness.Client, method, path string, body any) error {
		_, err := c.Do(ctx, method, path, body, nil)
		return err
	}
	key := func(i int) string { return fmt.Sprint("/v1/state/fill", i) }
	doc := func(i int) string { return fmt.Sprint("/v1/doc/fill/", i) }
	return []filler{
		{"keys",
			func(ctx context.Context, c *harness.Client, i int) error {
				return do(ctx, c, http.MethodPut, key(i), map[string]any{"value": incompressible(60_000)})
			},
			func(ctx context.Context, c *harness.Client, i int) error {
				return do(ctx, c, http.MethodDelete, key(i), nil)
			}},
		{"documents",
			func(ctx context.Context, c *harness.Client, i int) error {
				return do(ctx, c, http.MethodPut, doc(i), map[string]any{"number": i, "text": incompressible(60_000)})
			},
			func(ctx context.Context, c *harness.Client, i int) error {
				return do(ctx, c, http.MethodDelete, doc(i), nil)
			}},
		{"vectors",
			func(ctx context.Context, c *harness.Client, i int) error {
				var items []any
				for j := range 30 {
					vector := make([]int, 512)
					for k := range vector {
						vector[k] = (i*31 + j*17 + k*7) % 101
					}
					items = append(items, map[string]any{"id": fmt.Sprint(i, "-", j), "vector": vector})
				}
				return do(ctx, c, http.MethodPost, "/v1/vector/fill/upsert_batch", map[string]any{"items": items})
			},
			func(ctx context.Context, c *harness.Client, i int) error {
				var ids []string
				for j := range 30 {
					ids = append(ids, fmt.Sprint(i, "-", j))
				}
				return do(ctx, c, http.MethodPost, "/v1/vector/fill/delete_batch", map[string]any{"ids": ids})
			}},
		{"rows",
			func(ctx context.Context, c *harness.Client, i int) error {
				return do(ctx, c, http.MethodPost, "/v1/sql/exec", map[string]any{"sql": "INSERT INTO fill VALUES (?, ?)", "params": []any{i, incompressible(60_000)}})
			},
			func(ctx context.Context, c *harness.Client, i int) error {
				return do(ctx, c, http.MethodPost, "/v1/sql/exec", map[string]any{"sql": "DELETE FROM fill WHERE id = ?", "params": []any{i}})
			}},
	}
}

// TestSmallMachines writes to all data models on nodes with small disks, a low file limit and little
// memory, until writes are refused. Reads and health checks must succeed throughout, even after a restart
// of the full nodes. Deletes must free space, so that writes are accepted again.
func TestSmallMachines(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := harness.NewProcesses(t, 3, "--sqlite-enabled")
	c.OnSmallMachines(harness.SmallDisk)
	c.Start()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	leader := c.Leader()
	_, offset, err := leader.Set(ctx, "k", "v")
	for _, setup := range []struct {
		path string
		body any
	}{
		{"/v1/vector/fill", map[string]any{"dim": 512, "metric": "dot"}},
		{"/v1/sql/exec", map[string]any{"sql": "CREATE TABLE fill (id INTEGER PRIMARY KEY, text TEXT)"}},
	} {
		if err == nil {
			offset, err = leader.Do(ctx, http.MethodPost, setup.path, setup.body, nil)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	watched := watch(ctx, c, offset)
	written := fill(ctx, c)
	watched()
	t.Logf("writes of each model until there was no space: %v", written)

	for _, p := range c.Nodes() {
		p.Kill()
	}
	for _, p := range c.Nodes() {
		p.Start()
	}
	c.WaitReady()
	watched = watch(ctx, c, offset)
	empty(ctx, c, written)
	watched()
}

// fill writes to all models, through all nodes, until they refuse it for lack of space. It
// returns the number of writes per model, including the refused one.
func fill(ctx context.Context, c *harness.Processes) []int {
	written := make([]int, len(fillers()))
	var writers sync.WaitGroup
	for i, f := range fillers() {
		writers.Go(func() {
			var err error
			for ; err == nil; written[i]++ {
				err = f.write(ctx, c.Nodes()[written[i]%len(c.Nodes())].Client, written[i])
			}
			if checkInsufficientStorage(err, "") != nil {
				c.T().Errorf("%s, write %d: %v", f.name, written[i], err)
			}
		})
	}
	writers.Wait()
	return written
}

// empty deletes what fill has written, and waits until all models accept writes again.
func empty(ctx context.Context, c *harness.Processes, written []int) {
	var writers sync.WaitGroup
	for i, f := range fillers() {
		writers.Go(func() {
			for j := range written[i] {
				if err := f.clear(ctx, c.Nodes()[j%len(c.Nodes())].Client, j); err != nil {
					c.T().Errorf("%s, delete %d: %v", f.name, j, err)
					return
				}
			}
		})
	}
	writers.Wait()
	for _, f := range fillers() {
		clienttest.WaitFor(c.T(), f.name+" to be accepted again", func() error { return f.write(ctx, c.Nodes()[0].Client, 0) })
	}
}

// watch reads a key, the stream and the health of every node until done is called. None
// of this may fail.
func watch(ctx context.Context, c *harness.Processes, offset uint64) (done func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watchers sync.WaitGroup
	for _, p := range c.Nodes() {
		watchers.Go(func() {
			tick := time.NewTicker(200 * time.Millisecond)
			defer tick.Stop()
			for ; ctx.Err() == nil; <-tick.C {
				item, _, err := p.Get(ctx, "k", harness.AtLeast(offset))
				if err == nil && !bytes.Equal(item.Value, []byte(`"v"`)) {
					err = fmt.Errorf("the value is %s", item.Value)
				}
				if err == nil {
					err = healthy(ctx, c, p)
				}
				if err != nil && ctx.Err() == nil {
					c.T().Errorf("%s: %v", p.ID, err)
					return
				}
			}
		})
		watchers.Go(func() {
			if err := followStream(ctx, p.Client, offset); err != nil && ctx.Err() == nil {
				c.T().Errorf("the stream of %s: %v", p.ID, err)
			}
		})
	}
	return func() {
		cancel()
		watchers.Wait()
	}
}

// healthy returns an error unless /livez responds with 200 and /readyz with 200 or 503. It accepts 503
// because a node that lags briefly is not ready.
func healthy(ctx context.Context, c *harness.Processes, p *harness.Process) error {
	for path, good := range map[string][]int{"/livez": {http.StatusOK}, "/readyz": {http.StatusOK, http.StatusServiceUnavailable}} {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, p.URL+path, nil)
		if err != nil {
			return err
		}
		resp, err := p.HTTP.Do(req)
		if err != nil {
			return err
		}
		if err := resp.Body.Close(); err != nil || !slices.Contains(good, resp.StatusCode) {
			return errors.Join(err, fmt.Errorf("%s answers %s", path, resp.Status))
		}
	}
	return nil
}

// followStream reads a stream until ctx is done. It returns an error if events are skipped without a gap
// event.
func followStream(ctx context.Context, c *harness.Client, since uint64) error {
	s, err := c.Stream(ctx, since)
	if err != nil {
		return err
	}
	defer s.Close()
	for {
		e, err := s.Next()
		if err != nil {
			return err
		}
		if e.Type != "gap" && e.ID != since+1 {
			return fmt.Errorf("event %d behind %d", e.ID, since)
		}
		since = e.ID
	}
}
