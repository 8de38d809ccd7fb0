package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
)

// stalledClient is a ResponseWriter that accepts a number of writes of stored events. It then calls stall, and
// fails.
type stalledClient struct {
	*httptest.ResponseRecorder
	accepts int
	stall   func()
}

func (c *stalledClient) Write(b []byte) (int, error) {
	if c.accepts < 0 {
		return 0, errors.New("the client has gone")
	}
	if strings.Contains(string(b[:min(len(b), 200)]), "state_updated") {
		c.accepts--
	}
	if c.accepts >= 0 {
		return c.ResponseRecorder.Write(b)
	}
	c.stall()
	runtime.KeepAlive(b)
	return 0, errors.New("the client has stalled")
}

// serveStalled serves a stream to c, and checks that the stream drops the connection when its write fails.
func (f *fixture) serveStalled(path string, c *stalledClient) {
	defer func() {
		if cause, _ := recover().(error); !errors.Is(cause, http.ErrAbortHandler) {
			f.t.Errorf("%s did not drop its connection, but ended with %v", path, cause)
		}
	}()
	c.ResponseRecorder = httptest.NewRecorder()
	f.server.ServeHTTP(c, httptest.NewRequestWithContext(f.t.Context(), "GET", path, nil))
}

func liveHeap() int64 {
	runtime.GC()
	runtime.GC() // The second collection empties the pools.
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// TestStalledStreamsHoldLittle blocks streams in a write, each at another place in the history, and measures the
// memory that is freed when they end. It is not parallel, because it measures the heap of the process.
func TestStalledStreamsHoldLittle(t *testing.T) {
	const streams, maxBytes = 20, 64 << 10
	n := openNodeWith(t, node.Config{Dir: t.TempDir(), Events: event.Config{Ring: 8, SegmentBytes: 8 << 20, Retention: 8}})
	f := newFixtureOn(t, n, func(c *Config) { c.Keepalive = time.Hour })
	f.putDocuments("", 6000, `{"text":"`+strings.Repeat("x", 300)+`"}`)
	f.putDocuments("-", 100, `{"text":"`+strings.Repeat("x", 10000)+`"}`)
	for query, limit := range map[string]int64{
		"progress=1&since=AT":                    maxBytes,
		"collection=c&filter={}&since=AT":        maxBytes,
		"snapshot=1&collection=c&lastEventId=AT": maxBytes,
		// A snapshot also holds a page of references to items, and a view with a limit a row for each document.
		"snapshot=1&collection=c":           2 * maxBytes,
		"snapshot=1&collection=c&limit=100": 2 * maxBytes,
	} {
		var stalled, ended sync.WaitGroup
		release := make(chan struct{})
		for i := range streams {
			stalled.Add(1)
			c := &stalledClient{stall: func() {
				stalled.Done()
				<-release
			}}
			path := "/v1/stream?" + strings.ReplaceAll(query, "AT", strconv.Itoa(i*250))
			ended.Go(func() { f.serveStalled(path, c) })
		}
		stalled.Wait()
		measure := func() int64 {
			n.Events().SetCacheLimit(0)
			return liveHeap()
		}
		held := measure()
		close(release)
		ended.Wait()
		if each := (held - measure()) / streams; each > limit {
			t.Errorf("a stalled stream with %s holds %d KiB, want at most %d", query, each>>10, limit>>10)
		}
	}
}

// TestStreamResumesAfterFailedWrite lets every third write of a stream fail, and resumes it from the last id. The
// client must get each event once, also inside transactions and around events that exceed the stream's buffer.
func TestStreamResumesAfterFailedWrite(t *testing.T) {
	t.Parallel()
	n := openNodeWith(t, node.Config{Dir: t.TempDir(), Events: event.Config{Ring: 300, SegmentBytes: 1 << 20, Retention: 8}})
	f := newFixtureOn(t, n, nil)
	f.putDocuments("a", 500, `{"text":"`+strings.Repeat("x", 300)+`"}`)
	f.putDocuments("b", 5, `{"text":"`+strings.Repeat("x", 40000)+`"}`)
	f.putDocuments("c", 1000, `{"text":"`+strings.Repeat("x", 300)+`"}`)
	ids := regexp.MustCompile(`event: state_updated\nid: (\d+)\n.*\n\n`)
	for last := 0; last < 1200; {
		c := &stalledClient{accepts: 2, stall: func() {}}
		f.serveStalled(fmt.Sprint("/v1/stream?progress=1&lastEventId=", last), c)
		for _, match := range ids.FindAllStringSubmatch(c.Body.String(), -1) {
			if last++; match[1] != strconv.Itoa(last) {
				t.Fatalf("the client got offset %s where %d belongs", match[1], last)
			}
		}
	}
}

// TestCatchingUpTakesTurns occupies all of the node's turns for catching up. The stream of another bearer must wait
// for them while it is behind, but a stream that is up to date must not.
func TestCatchingUpTakesTurns(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(c *Config) { c.APIKey, c.Keepalive = signingKey, 5*time.Millisecond })
	f.putDocuments("", 1000, `{}`)
	occupied, release := context.WithCancel(t.Context())
	defer release()
	for i := range max(runtime.GOMAXPROCS(0)/2, 1) {
		token := f.verify(tokenOf(t, fmt.Sprint(i), access.Rate{}))
		leave, err := f.server.router.limiter.Enter(t.Context(), token, access.CatchUps)
		if err != nil {
			t.Fatal(err)
		}
		context.AfterFunc(occupied, leave)
	}
	all := headers{"X-API-Key": signingKey}
	behind, live := f.listen("/v1/stream?since=0", all), f.listen("/v1/stream?since=1000", all)
	f.putDocuments("new", 1, `{}`)
	for !strings.Contains(live.frame(), "id: 1001") {
	}
	for range 10 {
		behind.wantFrames(": keepalive")
	}
	release()
	for !strings.Contains(behind.frame(), "id: 1001") {
	}
}

// TestStalledWindowIsCharged checks that the memory budget counts the documents that a blocked live view with a limit
// has yet to send.
func TestStalledWindowIsCharged(t *testing.T) {
	t.Parallel()
	const documents, size = 100, 10000
	f := newFixture(t, nil)
	f.putDocuments("", documents, `{"text":"`+strings.Repeat("x", size)+`"}`)
	f.serveStalled("/v1/stream?snapshot=1&collection=c&limit=100", &stalledClient{stall: func() {
		testenv.Eventually(t, "the budget counts the documents", func() bool {
			return f.server.router.budget.Stats().Used >= documents*size
		})
	}})
}
