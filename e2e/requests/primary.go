package main

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/api"
	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/e2e/requests/grammar"
	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/embedding/embeddingtest"
	"github.com/kissvdb/kissvdb/replication"
)

// patience is the timeout of a request. It is so long that the watchdog reports a hang first.
const patience = time.Hour

// primary is the node under test, with its API and the default limits. Its clock moves only when advance is
// called.
type primary struct {
	node     *node.Node
	api      *api.Server
	provider *httptest.Server // the provider of embeddings
	tap      *tap
	database string // the path of the SQL database
	elapsed  atomic.Int64
	log      errorLog
}

// maxFind is the size of the largest page of a find.
const maxFind = 100

func eventConfig() event.Config {
	return event.Config{SegmentBytes: 1 << 20, Retention: 1 << 10, Ring: 4096, BufferSize: 64}
}

func openPrimary(dir string) (*primary, error) {
	p := &primary{database: filepath.Join(dir, "sqlite", "rustkiss.db")}
	start := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	steady := func() time.Duration { return time.Duration(p.elapsed.Load()) }
	hooks := node.Hooks{
		Boot: "boot", Steady: steady,
		Wall:   func() time.Time { return start.Add(steady()) },
		Memory: func() (live, limit uint64) { return 0, 0 },
		Machine: func(store *fsm.FSM) replication.StateMachine {
			p.tap = &tap{FSM: store}
			return p.tap
		},
	}
	var err error
	p.node, err = node.OpenWithHooks(node.Config{
		ID: "n1", Dir: dir, Keyed: true,
		RequestTimeout: patience, LogBytes: 16 << 20, ChecksumInterval: 1000 * time.Hour,
		Events: eventConfig(), SQL: sqlite.Config{Open: true}, Logger: p.log.logger(),
	}, hooks)
	if err != nil {
		return nil, err
	}
	p.provider = httptest.NewServer(embeddingtest.New(3))
	p.api = api.New(api.Config{
		APIKey: grammar.APIKey, RequestTimeout: patience, Logger: p.log.logger(), EmbedURL: p.provider.URL,
		MaxBodyBytes: 16 << 20, MaxJSONBytes: 1 << 20, MaxKeyLen: 512, MaxCollectionLen: 64, MaxIDLen: 128,
		MaxVectorDim: 4096, MaxK: 256, MaxStateBatch: 256, MaxVectorBatch: 256, MaxDocFind: maxFind,
		Public:           &api.Public{Set: "app", Rate: access.Rate{Streams: 1000}},
		GatedCollections: gatedCollections, PublicQuestions: 1e6,
	}, p.node)
	return p, nil
}

func (p *primary) close() {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	p.api.Shutdown(ctx)
	p.node.Close(ctx)
	p.provider.Close()
}

// readDatabase calls read with the path of the node's SQLite file, and holds the store's read lock meanwhile.
// Without the lock, the file could be missing, because a new node replaces its empty database in the
// background; see sqlite.Store.FollowFormat.
func (p *primary) readDatabase(read func(path string) error) (err error) {
	p.tap.View(func(*fsm.View) { err = read(p.database) })
	return err
}

func (p *primary) advance(d time.Duration) { p.elapsed.Add(int64(d)) }

// response records an HTTP response. A stream is recorded up to its caught_up event, and a live query up to its
// first result.
type response struct {
	*httptest.ResponseRecorder
	cancel context.CancelFunc
}

func (r *response) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte("event: caught_up\n")) || bytes.HasPrefix(b, []byte("event: result\n")) {
		r.cancel()
	}
	return r.ResponseRecorder.Write(b)
}

func (r *response) SetWriteDeadline(time.Time) error { return nil }
func (r *response) SetReadDeadline(time.Time) error  { return nil }

func (r *response) String() string {
	return fmt.Sprintf("%d %.300s", r.Code, strings.TrimSpace(r.Body.String()))
}

// serve passes a request to the API.
func (p *primary) serve(ctx context.Context, r *grammar.Request) (*response, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	token, err := grammar.Token(r.Bearer, access.Rate{})
	if err != nil {
		return nil, err
	}
	res := &response{httptest.NewRecorder(), cancel}
	req, err := r.HTTP(ctx, "http://n1", token)
	if err != nil {
		// A real server would respond to a malformed URL with this status.
		res.Code = http.StatusBadRequest
		return res, nil
	}
	req.RequestURI = req.URL.RequestURI()
	p.api.ServeHTTP(res, req)
	return res, nil
}

// entry is a log entry and the outcome of applying it on the primary.
type entry struct {
	index, term uint64
	data        []byte
	outcome
}

// outcome is what must be equal on all state machines after an entry.
type outcome struct {
	results       [][]byte
	offset, chain uint64 // the last offset and the hash chain of the event log
}

// apply applies an entry to store, and converts a panic into an error.
func apply(store *fsm.FSM, index, term uint64, data []byte) (o outcome, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("panic: %v\n%s", cause, debug.Stack())
		}
	}()
	results, err := store.Apply(index, term, data)
	return outcome{results, store.Offset(), store.Events().Chain()}, err
}

// tap is a state machine that records the entries that it applies.
type tap struct {
	*fsm.FSM

	mu      sync.Mutex // guards the fields below
	entries []entry
	err     error
}

// Apply implements replication.StateMachine.
func (t *tap) Apply(index, term uint64, data []byte) ([][]byte, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	o, err := apply(t.FSM, index, term, data)
	if err != nil {
		t.err = failWith("the node stops", err)
		return nil, err
	}
	t.entries = append(t.entries, entry{index, term, bytes.Clone(data), o})
	return o.results, nil
}

// take returns the entries applied since the last call, and the error that stopped the node, if any.
func (t *tap) take() ([]entry, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	entries := t.entries
	t.entries = nil
	return entries, t.err
}

// errorLog keeps the latest error that was logged, which explains a 500.
type errorLog struct{ latest atomic.Value }

func (l *errorLog) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelError}))
}

func (l *errorLog) Write(line []byte) (int, error) {
	l.latest.Store(string(line))
	return len(line), nil
}
