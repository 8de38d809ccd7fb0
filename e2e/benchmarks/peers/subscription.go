package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	livePath      = "/v1/sql/live"
	liveWriteRate = 20 // the writes per second to a table that many subscriptions read
	joinedRows    = 20
)

var errNoLiveQueries = errors.New("the program does not serve " + livePath)

// checkLiveQueries returns errNoLiveQueries if the node lacks the route.
func checkLiveQueries(ctx context.Context, n *node) error {
	status, err := subscribe(ctx, n, `{"sql":"SELECT 1"}`, func(io.Reader) error { return nil })
	if status == http.StatusNotFound {
		return errNoLiveQueries
	}
	return err
}

// subscribe sends a live query on a connection of its own, and passes the events to read.
func subscribe(ctx context.Context, to *node, query string, read func(io.Reader) error) (int, error) {
	return postTo(ctx, overHTTP1(), to, livePath, query, read)
}

// A versionTable is the name of an SQL table whose first row counts the writes to the table. A result that contains this
// version therefore shows which writes it includes.
type versionTable string

func (t versionTable) create() request {
	rows := series(joinedRows, func(i int) string { return fmt.Sprintf("(%d, 0)", i) })
	return post("/v1/sql/exec", `{"statements":[{"sql":"CREATE TABLE %s (id INTEGER PRIMARY KEY, version INTEGER)"},`+
		`{"sql":"INSERT INTO %[1]s VALUES %s"}]}`, t, strings.Join(rows, ","))
}

// increment returns the body of a write.
func (t versionTable) increment() string {
	return fmt.Sprintf(`{"sql":"UPDATE %s SET version = version + 1 WHERE id = 0 RETURNING version"}`, t)
}

// join returns the body of a query that joins t with the rows of createTable after the i-th. Every write changes its result.
func (t versionTable) join(i int) string {
	return fmt.Sprintf(`{"sql":%q,"params":[%d,%d]}`, t.joinText("?", "?"), i, i+joinedRows)
}

// joinText returns the SQL of join, given the expressions for the bounds of the ids.
func (t versionTable) joinText(after, last string) string {
	return fmt.Sprintf("SELECT version, i.id, name FROM items i JOIN %s v ON v.id = i.id %% %d "+
		"WHERE i.id > %s AND i.id <= %s ORDER BY v.id", t, joinedRows, after, last)
}

// versionIn returns the version in the first row of a result. Decoding all of the JSON would take the processors
// from the node.
func versionIn(result []byte) (int, error) {
	_, rest, _ := bytes.Cut(result, []byte(`"version":`))
	end := bytes.IndexAny(rest, ",}")
	if end < 0 {
		return 0, fmt.Errorf("expected a result with a version: %s", result)
	}
	return strconv.Atoi(string(rest[:end]))
}

// A versionWrite is a write together with the version that it has produced.
type versionWrite struct {
	call
	version int
}

// writeSteadily sends rate writes per second from start until end, however many are still waiting.
// The function body returns the request body for the write with index i.
func writeSteadily(ctx context.Context, to *node, body func(i int) string, rate int, start, end time.Time) []versionWrite {
	transport := &http.Transport{}
	defer transport.CloseIdleConnections()
	interval := time.Second / time.Duration(rate)
	writes := make([]versionWrite, writesIn(end.Sub(start), rate))
	var writers callers
	for i := range writes {
		due := start.Add(time.Duration(i) * interval)
		time.Sleep(time.Until(due))
		w := &writes[i]
		writers.running.Go(func() {
			w.call = writers.record(due, func() (int, error) {
				return postTo(ctx, transport, to, "/v1/sql/exec", body(i), w.readVersion)
			})
		})
	}
	writers.wait()
	return writes
}

// writesIn returns the number of writes that writeSteadily sends in the time d.
func writesIn(d time.Duration, rate int) int { return int(d * time.Duration(rate) / time.Second) }

func (w *versionWrite) readVersion(body io.Reader) error {
	reply, err := io.ReadAll(body)
	if err == nil {
		w.version, err = versionIn(reply)
	}
	return err
}

// readVersions passes the version of each result to more, until more returns false or the events end.
func readVersions(events io.Reader, more func(version int) bool) error {
	lines := bufio.NewScanner(events)
	for lines.Scan() {
		if !bytes.HasPrefix(lines.Bytes(), []byte("data:")) {
			continue
		}
		version, err := versionIn(lines.Bytes())
		if err != nil || !more(version) {
			return err
		}
	}
	return cmp.Or(lines.Err(), io.ErrUnexpectedEOF)
}

// A subscription records when the results of a live query arrive.
type subscription struct {
	// changed is signaled after each result, and closed when the connection has ended.
	changed chan struct{}

	mu       sync.Mutex
	versions []int
	arrivals []time.Time
	ending   call // the live query, once it has ended
}

// newSubscription starts a live query that lasts until ctx ends.
func newSubscription(ctx context.Context, to *node, query string) *subscription {
	s := &subscription{changed: make(chan struct{}, 1)}
	go func() {
		defer close(s.changed)
		ending := new(callers).record(time.Now(), func() (int, error) {
			return subscribe(ctx, to, query, func(events io.Reader) error { return readVersions(events, s.add) })
		})
		s.mu.Lock()
		defer s.mu.Unlock()
		s.ending = ending
	}()
	return s
}

func (s *subscription) add(version int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.versions = append(s.versions, version)
	s.arrivals = append(s.arrivals, time.Now())
	select {
	case s.changed <- struct{}{}:
	default:
	}
	return true
}

// await waits for the first result that includes w, and returns a call that lasts from the write until that result.
// If the connection ends without such a result, the call has the outcome of the connection. Only one goroutine may wait.
func (s *subscription) await(w versionWrite) call {
	if w.outcome != succeeded {
		return w.call
	}
	for {
		if c, ok := s.delivery(w); ok {
			return c
		}
		<-s.changed
	}
}

func (s *subscription) delivery(w versionWrite) (c call, decided bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i, _ := slices.BinarySearch(s.versions, w.version); i < len(s.versions) {
		return call{sent: w.sent, ended: s.arrivals[i]}, true
	}
	return call{sent: w.sent, ended: time.Now(), outcome: s.ending.outcome, err: s.ending.err}, s.ending.err != nil
}

// resultsIn returns the number of results that have arrived from start until end.
func (s *subscription) resultsIn(start, end time.Time) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	first, _ := slices.BinarySearchFunc(s.arrivals, start, time.Time.Compare)
	last, _ := slices.BinarySearchFunc(s.arrivals, end, time.Time.Compare)
	return last - first
}
