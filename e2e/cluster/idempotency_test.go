package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// putResult is the response to a write with an Idempotency-Key.
type putResult struct {
	revision uint64
	offset   string
	replayed bool
}

// putIdempotent sends one put to the node at url. The parameter name is both the Idempotency-Key and the
// value.
func putIdempotent(ctx context.Context, hc *http.Client, url, name string, timeout time.Duration) (putResult, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, url+"/v1/state/counter", strings.NewReader(`{"value":"`+name+`"}`))
	if err != nil {
		return putResult{}, err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Idempotency-Key", name)
	res, err := hc.Do(req)
	if err != nil {
		return putResult{}, err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		return putResult{}, err
	}
	if res.StatusCode != http.StatusOK {
		return putResult{}, fmt.Errorf("%d %s", res.StatusCode, body)
	}
	var item harness.Item
	err = json.Unmarshal(body, &item)
	return putResult{item.Revision, res.Header.Get("Kiss-Offset"), res.Header.Get("Idempotency-Replayed") == "true"}, err
}

// TestIdempotentWritesApplyOnce writes one key from several clients that time out early and
// retry on another node, while leaders crash. Each write takes effect once, and every node
// replays its response later.
func TestIdempotentWritesApplyOnce(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	const clients, writes = 4, 20
	hc := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: clients}}
	defer hc.CloseIdleConnections()
	var urls []string
	for _, m := range c.Members() {
		urls = append(urls, m.URL)
	}
	var mu sync.Mutex
	answers := map[string]putResult{}
	var running sync.WaitGroup
	for client := range clients {
		running.Go(func() {
			for i := range writes {
				name := fmt.Sprintf("write-%d-%d", client, i)
				answer, err := putWithRetries(c.Context(), hc, urls, name, client+i)
				if err != nil {
					t.Errorf("%s: %v", name, err)
					return
				}
				mu.Lock()
				answers[name] = answer
				mu.Unlock()
			}
		})
	}
	for range 2 {
		c.WaitFor("some writes", func() error {
			mu.Lock()
			defer mu.Unlock()
			if len(answers) < clients {
				return fmt.Errorf("%d writes", len(answers))
			}
			return nil
		})
		leader := c.Leader()
		leader.Kill()
		c.Leader()
		leader.Restart()
	}
	running.Wait()

	revisions := map[uint64]string{}
	for name, answer := range answers {
		if other, twice := revisions[answer.revision]; twice || answer.revision > clients*writes {
			t.Errorf("%s got revision %d, as did %q", name, answer.revision, other)
		}
		revisions[answer.revision] = name
		for _, url := range urls {
			again, err := putIdempotent(c.Context(), hc, url, name, harness.RequestTimeout)
			if answer.replayed = true; err != nil || again != answer {
				t.Errorf("%s again: %+v, %v; it was %+v", name, again, err, answer)
			}
		}
	}
	if item, offset, err := c.Leader().Get(c.Context(), "counter", "consistency=linearizable"); err != nil || item.Revision != clients*writes || offset != clients*writes {
		t.Errorf("revision %d at offset %d after %d writes: %v", item.Revision, offset, clients*writes, err)
	}
}

// putWithRetries sends a write to one node after the other until one responds. The timeout
// starts below the duration of a write, so that many attempts are abandoned in flight.
func putWithRetries(ctx context.Context, hc *http.Client, urls []string, name string, first int) (answer putResult, err error) {
	for try := 0; ; try++ {
		answer, err = putIdempotent(ctx, hc, urls[(first+try)%len(urls)], name, time.Millisecond<<min(try, 13))
		if err == nil || ctx.Err() != nil {
			return answer, err
		}
	}
}
