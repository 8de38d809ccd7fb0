package node

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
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

// TestOverlappingReadersLetWALRestart checks that SQLite's WAL restarts although a new reader is always ready to begin
// before the last one ends.
func TestOverlappingReadersLetWALRestart(t *testing.T) {
	for name, begin := range map[string]func(context.Context, *Node) (end func(), err error){
		"queries": func(ctx context.Context, n *Node) (func(), error) {
			rows, err := n.SQL.Rows(ctx, nil, Read{})
			return func() { rows.Close() }, err
		},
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
				x := record.SQLExec{Statements: []record.SQLStatement{{SQL: []byte(sql)}}}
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
