package web

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

const (
	// tickInterval is the pause between two ticks, and between two requests of a cell.
	tickInterval = 100 * time.Millisecond
	// steadyReports is the number of current values in a row after which a cell counts as current.
	steadyReports = 50
	// plainTimeout is how long plain HTTP waits for a response.
	plainTimeout = 5 * time.Second
)

type cellKind int

const (
	clientReader   cellKind = iota // must never fail
	clientStream                   // must report every tick once
	proxiedRequest                 // may fail until it is current again
	proxiedStream                  // must report every tick once
)

// cell holds what one reader, writer or stream has reported.
type cell struct {
	kind    cellKind
	reports []tickReport
}

// tickReport is a value of the key "tick", or a failure.
type tickReport struct {
	at      time.Time
	tick    int64
	failure string
}

// currentSince returns the reports after the last one that has failed or is not above stuck.
func (c *cell) currentSince(stuck int64) []tickReport {
	for i, r := range slices.Backward(c.reports) {
		if r.tick <= stuck {
			return c.reports[i+1:]
		}
	}
	return c.reports
}

func (c *cell) checkCurrent(stuck int64) error {
	if current := c.currentSince(stuck); len(current) < steadyReports {
		return fmt.Errorf("only the last %d reports are above %d; before them: %s", len(current), stuck, c.describe(len(current)))
	}
	return nil
}

func (c *cell) checkReached(tick int64) error {
	if len(c.currentSince(tick-1)) == 0 {
		return fmt.Errorf("want %d, got %s", tick, c.describe(0))
	}
	return nil
}

// describe returns the report that precedes the last n.
func (c *cell) describe(n int) string {
	if len(c.reports) <= n {
		return "nothing"
	}
	r := c.reports[len(c.reports)-n-1]
	return fmt.Sprintf("%d %s at %s", r.tick, r.failure, r.at.Format(time.TimeOnly))
}

func (c *cell) checkErrorsAndOrder() error {
	for i, r := range c.reports {
		if r.failure != "" && c.kind != proxiedRequest {
			return errors.New(r.failure)
		}
		if (c.kind == clientStream || c.kind == proxiedStream) && r.tick != int64(i+1) {
			return fmt.Errorf("event %d follows event %d", r.tick, i)
		}
	}
	return nil
}

// columns holds the cells of one row.
type columns struct {
	proxies []*harness.Client

	mu    sync.Mutex
	cells map[string]*cell
}

// add adds a cell, and returns the function that reports a tick or a failure to it.
func (c *columns) add(name string, kind cellKind) (report func(text string)) {
	added := &cell{kind: kind}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cells[name] = added
	return func(text string) {
		r := tickReport{at: time.Now()}
		var err error
		if r.tick, err = strconv.ParseInt(text, 10, 64); err != nil {
			r.failure = text
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		added.reports = append(added.reports, r)
	}
}

func (c *columns) snapshot() map[string]*cell {
	c.mu.Lock()
	defer c.mu.Unlock()
	cells := map[string]*cell{}
	for name, original := range c.cells {
		cells[name] = &cell{original.kind, original.reports}
	}
	return cells
}

// waitFor waits until all cells pass check. After the limit it marks t as failed and returns, so that the other
// cells are still judged.
func (c *columns) waitFor(t *testing.T, what string, limit time.Duration, check func(*cell) error) {
	t.Helper()
	for deadline := time.Now().Add(limit); ; time.Sleep(tickInterval) {
		var failures []error
		for name, cell := range c.snapshot() {
			if err := check(cell); err != nil {
				failures = append(failures, fmt.Errorf("%s: %w", name, err))
			}
		}
		if len(failures) == 0 {
			return
		}
		if time.Now().After(deadline) {
			t.Errorf("waiting for %s:\n%v", what, errors.Join(failures...))
			return
		}
	}
}

// repeat calls step every tickInterval until stop is called or t ends.
func repeat(t testing.TB, step func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(tickInterval) {
			step(ctx)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// startColumns starts all readers, writers and streams of a row.
func startColumns(t *testing.T, cluster *behindCluster) *columns {
	c := &columns{cells: map[string]*cell{}}
	urls := map[string]string{}
	for _, kind := range proxyKinds {
		p := startProxy(t, kind.name, cluster.advertised)
		c.proxies = append(c.proxies, p)
		urls[kind.name] = p.URL
		c.startPlain(t, kind.name, p, cluster)
	}
	for browser := range browsers {
		c.startBrowser(t, browser, urls)
	}
	c.startGo(t, cluster.bad.URL)
	c.startScript(t, "python", "python3", "testdata/streams/ticks.py", cluster.bad.URL)
	c.startScript(t, "javascript", "node", "testdata/streams/ticks.mjs", cluster.bad.URL)
	return c
}

// valueOrError formats a report.
func valueOrError(value json.RawMessage, err error) string {
	if err != nil {
		return err.Error()
	}
	return string(value)
}

// startGo starts a reader and a stream. Each has its own client, so that the reader learns nothing from the stream.
func (c *columns) startGo(t *testing.T, url string) {
	open := func() *client.Client {
		db, err := client.Open(client.Config{Endpoints: []string{url}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { db.Close() })
		return db
	}
	reader, read := open(), c.add("go/reader", clientReader)
	repeat(t, func(ctx context.Context) {
		item, err := reader.Get(ctx, "tick")
		read(valueOrError(item.Value, err))
	})
	follower, followed := open(), c.add("go/stream", clientStream)
	repeat(t, func(ctx context.Context) {
		for event, err := range follower.Stream(ctx, client.Events{KeyPrefix: "tick"}) {
			followed(valueOrError(event.Value, err))
		}
	})
}

// startScript starts a program that prints lines with "reader" or "stream" and a report.
func (c *columns) startScript(t *testing.T, name, interpreter string, args ...string) {
	reports := map[string]func(string){"reader": c.add(name+"/reader", clientReader), "stream": c.add(name+"/stream", clientStream)}
	cmd := scriptCommand(t, interpreter, args...)
	cmd.Stderr = harness.NewLog(t)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	startForTest(t, cmd)
	go func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			dispatch(t, reports, lines.Text())
		}
	}()
}

// dispatch passes the rest of a line to the function that its first word names.
func dispatch(t *testing.T, reports map[string]func(string), line string) {
	name, text, _ := strings.Cut(line, " ")
	if reports[name] == nil {
		t.Errorf("unexpected output: %s", line)
		return
	}
	reports[name](text)
}

// startPlain starts a reader, a writer and a stream that use a proxy without a client library.
func (c *columns) startPlain(t *testing.T, proxy string, p *harness.Client, cluster *behindCluster) {
	read := c.add(proxy+"/reader", proxiedRequest)
	repeat(t, func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, plainTimeout)
		defer cancel()
		item, _, err := p.Get(ctx, "tick", "")
		read(valueOrError(item.Value, err))
	})
	written := c.add(proxy+"/writer", proxiedRequest)
	repeat(t, func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, plainTimeout)
		defer cancel()
		tick := fmt.Append(nil, cluster.tick.Load())
		_, _, err := p.Put(ctx, proxy, harness.Put{Value: tick})
		written(valueOrError(tick, err))
	})
	followed := c.add(proxy+"/stream", proxiedStream)
	var position uint64
	repeat(t, func(ctx context.Context) {
		stream, err := p.Stream(ctx, position)
		if err != nil {
			return
		}
		defer stream.Close()
		for event, err := stream.Next(); err == nil; event, err = stream.Next() {
			position = max(position, event.ID)
			var change struct{ Data harness.Item }
			if json.Unmarshal(event.Data, &change) == nil && change.Data.Key == "tick" {
				followed(string(change.Data.Value))
			}
		}
	})
}

// startBrowser opens a page with a plain EventSource for each proxy.
func (c *columns) startBrowser(t *testing.T, browser string, proxies map[string]string) {
	reports := map[string]func(string){}
	var script string
	var urls []string
	for proxy, url := range proxies {
		reports[proxy] = c.add(proxy+"/"+browser, proxiedStream)
		urls = append(urls, url)
		script += fmt.Sprintf(`{
			const source = new EventSource('%[2]s/v1/stream?since=0&key_prefix=tick');
			source.addEventListener('state_updated', event => report('%[1]s ' + JSON.parse(event.data).data.value));
			source.onerror = () => { if (source.readyState === EventSource.CLOSED) report('%[1]s the EventSource is closed'); };
		}`, proxy, url)
	}
	page := servePage(t, script, func(line string) { dispatch(t, reports, line) })
	browsers[browser](t, page, urls...)
}
