package node

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/admission"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// readerPatience is how long a reader of relayReaders waits for a write, and then for its successor.
const readerPatience = 200 * time.Millisecond

// relayReaders keeps readers overlapping until ctx is done. Each reader ends when its successor has begun, or when it
// has waited too long for that. The function begin starts a reader, and next paces the readers.
func relayReaders(ctx context.Context, next <-chan struct{}, begin func() (end func())) {
	end := sync.OnceFunc(begin())
	for {
		select {
		case <-next:
		case <-time.After(readerPatience):
		case <-ctx.Done():
			end()
			return
		}
		previous, patience := end, time.AfterFunc(readerPatience, end)
		end = sync.OnceFunc(begin())
		patience.Stop()
		previous()
	}
}

// heldQuery is a Meter that prolongs the wait of a query for its turn until release is closed.
type heldQuery struct {
	Meter
	release chan struct{}
	ended   <-chan struct{}
}

func (heldQuery) BeginScan(context.Context) error { return nil }

func (q heldQuery) Waited(time.Duration) {
	select {
	case <-q.release:
	case <-q.ended:
		runtime.Goexit() // The query must not begin on a node that is closing.
	}
}

// queuedQueries returns a function that begins the oldest query of a long queue, which it keeps filled.
func queuedQueries() func(context.Context, *Node) (end func(), err error) {
	const length = 100
	var once sync.Once
	var sent atomic.Uint64
	queue := make(chan func() (*Rows, error), length)
	add := func(ctx context.Context, n *Node) {
		var rows *Rows
		var err error
		held, done := heldQuery{release: make(chan struct{}), ended: ctx.Done()}, make(chan struct{})
		go func() {
			defer close(done)
			rows, err = n.SQL.rows(ctx, admission.Kind(sent.Add(1)), Read{Meter: held})
		}()
		begin := func() (*Rows, error) {
			close(held.release)
			<-done
			return rows, err
		}
		queue <- begin
	}
	return func(ctx context.Context, n *Node) (func(), error) {
		once.Do(func() {
			n.gates.reads = admission.NewCores("a test", 2*length)
			for range length {
				add(ctx, n)
			}
		})
		begin := <-queue
		add(ctx, n)
		rows, err := begin()
		return func() { rows.Close() }, err
	}
}

// TestOverlappingReadersLetWALRestart checks that SQLite's WAL restarts although a new reader is always ready to begin
// before the last one ends.
func TestOverlappingReadersLetWALRestart(t *testing.T) {
	testenv.Long(t)
	for name, begin := range map[string]func(context.Context, *Node) (end func(), err error){
		"queries": func(ctx context.Context, n *Node) (func(), error) {
			rows, err := n.SQL.Rows(ctx, nil, Read{})
			return func() { rows.Close() }, err
		},
		"queued queries": queuedQueries(),
		"transactions": func(ctx context.Context, n *Node) (func(), error) {
			tx, _, err := n.SQL.Begin(ctx, nil, record.SQLReadOnly, time.Minute, nil)
			return func() { tx.abort(ctx) }, err
		},
	} {
		t.Run(name, func(t *testing.T) {
			// The writes run within apply, so that they never wait for the readers.
			n := open(t, func(s *settings) { s.SQL.Open, s.SQL.RehearsalTime = true, time.Minute })
			ctx := timeout(t)
			exec := func(sql string) {
				x := record.NewSQLExec(record.SQLStatement{SQL: []byte(sql)})
				if _, err := n.SQL.Exec(ctx, x, nil); err != nil {
					t.Fatal(err)
				}
			}
			exec("CREATE TABLE t AS SELECT 0 n, zeroblob(3900) b FROM generate_series(1, 750)")
			reading, stop := context.WithCancel(ctx)
			var wg sync.WaitGroup
			defer wg.Wait()
			defer stop()
			// Three relays take turns, so that each reader outlasts several writes.
			next := make(chan struct{})
			for range 3 {
				wg.Go(func() {
					relayReaders(reading, next, func() func() {
						end, err := begin(ctx, n)
						if err != nil {
							t.Error(err)
							return func() {}
						}
						return end
					})
				})
			}
			for range 45 { // Each write adds 3 MiB to the WAL.
				exec("UPDATE t SET n = n + 1")
				next <- struct{}{}
				if size := n.SQL.FileBytes() >> 20; size > 120 {
					t.Fatalf("the database and its WAL have %d MiB", size)
				}
			}
		})
	}
}
