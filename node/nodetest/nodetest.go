// Package nodetest opens and fills single nodes for the tests of the packages under node.
package nodetest

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/ports"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/node/offline"
)

// Settings is what a test opens a node with.
type Settings struct {
	node.Config
	node.Hooks
}

// Open starts a single node and waits until it leads.
func Open(t testing.TB, change func(*Settings)) *node.Node {
	t.Helper()
	cfg := Settings{Config: node.Config{
		ID: "n1", URL: "http://n1", Version: "test", Dir: t.TempDir(), PeerAddress: ports.Addresses(t, 1)[0],
		// With the default limit, each node would preallocate 64 MiB for its log.
		LogBytes: 64 << 20,
		Events:   event.Config{SegmentBytes: 1 << 20, Retention: 4, Ring: 64, BufferSize: 64},
	}}
	if change != nil {
		change(&cfg)
	}
	n, err := node.OpenWithHooks(cfg.Config, cfg.Hooks)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Close(Timeout(t)); err != nil {
			t.Error(err)
		}
	})
	testenv.WaitFor(t, func() error { return FirstError(n.Health.Ready(Timeout(t))) })
	return n
}

// Timeout returns a context that ends after a minute, or with the test.
func Timeout(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// FirstError returns the error of the first check that has failed.
func FirstError(checks []node.Check) error {
	for _, c := range checks {
		if c.Err != nil {
			return fmt.Errorf("%s: %w", c.Name, c.Err)
		}
	}
	return nil
}

// Put returns the record that sets key to value.
func Put(key, value string) record.StatePut {
	return record.StatePut{Key: []byte(key), Value: []byte(value)}
}

// PutKeys writes count new keys, one after the other.
func PutKeys(t *testing.T, n *node.Node, count int) {
	t.Helper()
	for i := range count {
		if _, err := n.State.Put(t.Context(), Put(fmt.Sprint(n.Offset(), "-", i), "1"), nil); err != nil {
			t.Fatal(err)
		}
	}
}

// Written records the offset at which each key was written.
type Written struct {
	mu   sync.Mutex
	keys map[string]uint64
}

// Fill writes keys from many goroutines, so that log entries hold several records. Some of the writes are
// transactions.
func Fill(t *testing.T, n *node.Node) *Written {
	t.Helper()
	w := &Written{keys: map[string]uint64{}}
	var clients sync.WaitGroup
	for c := range 8 {
		clients.Go(func() {
			for i := range 25 {
				if i%5 == 0 {
					name := fmt.Sprintf("tx-%d-%d", c, i)
					a, b := Put(name+"a", "1"), Put(name+"b", "1")
					res, err := n.Transact(t.Context(), []node.Operation{&a, &b}, nil)
					w.add(t, res, err, name+"a", name+"b")
					continue
				}
				name := fmt.Sprintf("key-%d-%d", c, i)
				res, err := n.State.Put(t.Context(), Put(name, "1"), nil)
				w.add(t, res, err, name)
			}
		})
	}
	clients.Wait()
	return w
}

// add records all keys at the offset of the result, since a transaction is atomic.
func (w *Written) add(t *testing.T, res record.Result, err error, keys ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		t.Error(err)
	}
	for _, key := range keys {
		w.keys[key] = res.Offset
	}
}

// Verify compares the store with what was written up to offset.
func (w *Written) Verify(t *testing.T, n *node.Node, offset uint64) {
	t.Helper()
	for key, at := range w.keys {
		_, _, err := n.State.Get(t.Context(), key, node.Read{})
		if at <= offset && err != nil || at > offset && !fault.Is(err, fault.NotFound) {
			t.Errorf("restored to %d: reading %s, written at %d: %v", offset, key, at, err)
		}
	}
}

// Restore restores source and starts a node with another id on the result.
func Restore(t *testing.T, source string, to offline.RestorePoint) (*node.Node, *offline.Restored) {
	t.Helper()
	dir := t.TempDir()
	r, err := offline.Restore(t.Context(), offline.Config{Dir: dir}, archive.Target{Name: source}, to)
	if err != nil {
		t.Fatal(err)
	}
	return Open(t, func(cfg *Settings) { cfg.ID, cfg.Dir, cfg.SQL.Open = "other", dir, true }), r
}
