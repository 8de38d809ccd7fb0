package node

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/idempotency"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// TestLowMemory checks that only writes that free space are accepted while the data is close to the limit, however
// full the heap is.
func TestLowMemory(t *testing.T) {
	t.Parallel()
	const limit = 10 << 20
	var live atomic.Uint64
	n := open(t, func(c *settings) { c.Memory = func() (uint64, uint64) { return live.Load(), limit } })
	ctx := timeout(t)
	write := func() error { _, err := n.State.Put(ctx, put("k", "1"), nil); return err }
	if err := write(); err != nil {
		t.Fatal(err)
	}
	testenv.WaitFor(t, func() error {
		if n.Reserves.Resources().MemoryLive == 0 {
			return errors.New("the parts do not count before a garbage collection")
		}
		return nil
	})
	batch := record.StateBatch{Puts: []record.StatePut{
		put("large", strings.Repeat("1", 6<<20)), put("excess", strings.Repeat("1", 1<<19)),
	}}
	if _, err := n.State.Batch(ctx, batch, nil); err != nil {
		t.Fatal(err)
	}
	testenv.WaitFor(t, func() error {
		err := write()
		if !fault.Is(err, fault.InsufficientStorage) || !strings.Contains(err.Error(), "7 of its 10 MiB") ||
			!strings.Contains(err.Error(), "keys 6 MiB") {
			return fmt.Errorf("a write answers %v", err)
		}
		return nil
	})
	if err := firstError(n.Health.Ready(ctx)); err != nil {
		t.Errorf("not ready: %v", err)
	}
	live.Store(3 * limit)
	if _, err := n.State.Delete(ctx, record.StateDelete{Key: []byte("excess")}, nil); err != nil {
		t.Errorf("delete: %v", err)
	}
	testenv.WaitFor(t, write)
	testenv.WaitFor(t, func() error {
		view, err := n.Members.Cluster(ctx)
		if err != nil || view.Members[0].Memory != 3*limit || view.Members[0].MemoryLimit != limit {
			return fmt.Errorf("the cluster is %+v: %v", view, err)
		}
		return nil
	})
}

// TestFullHeapEvictsNoKey checks that memory which is not data does not shorten the life of idempotency keys.
func TestFullHeapEvictsNoKey(t *testing.T) {
	t.Parallel()
	const limit = 10 << 20
	s := openSmall(t, limit, func(*settings) {})
	s.waitForBounds(boundsFor(limit / 100 * 60))
	s.add()
	s.patch("ann", 1000, 100)
	s.skipped.Add(int64(2 * idempotency.MinLife))
	s.data.Store(limit)
	testenv.WaitFor(t, func() error {
		if live := s.Reserves.Resources().MemoryLive; live < limit {
			return fmt.Errorf("only %d bytes are in use", live)
		}
		return nil
	})
	s.bounds.adjust(timeout(t), boundsFor(s.Health.memory.ForTables()))
	if !s.add() {
		t.Error("the add ran twice")
	}
}

// TestCachesBeforeRefusals checks that a growing heap evicts cached indexes, events and idle SQL connections
// while writes are accepted.
func TestCachesBeforeRefusals(t *testing.T) {
	t.Parallel()
	const limit = 100 << 20
	var data atomic.Uint64
	var opened atomic.Pointer[Node]
	n := open(t, func(c *settings) {
		c.SQL.Open = true
		c.Memory = func() (uint64, uint64) {
			if n := opened.Load(); n != nil {
				return data.Load() + uint64(n.Reserves.Caches().Indexes.Bytes), limit
			}
			return 0, limit
		}
	})
	opened.Store(n)
	ctx := timeout(t)
	write := func(i int) error {
		_, err := n.State.Put(ctx, put(fmt.Sprint("doc:c:", i), fmt.Sprintf(`{"a":"%d%s"}`, i, strings.Repeat("x", 200_000))), nil)
		return err
	}
	for i := range 20 {
		if err := write(i); err != nil {
			t.Fatal(err)
		}
	}
	f, _ := filter.Parse([]byte(`{"a":{"$gt":"9"}}`))
	find := func() {
		if found, err := n.Docs.Find(ctx, "c", &doc.Query{Filter: f, Limit: 10}, false, Read{}); err != nil || len(found.Items) != 1 {
			t.Fatalf("found %d documents: %v", len(found.Items), err)
		}
	}
	find()
	// A new node replaces its SQL file once, which closes the connections. The pool is then filled again.
	testenv.WaitFor(t, func() error {
		var readers []*sqlite.Reader
		for range 16 {
			r, err := n.fsm.SQLQueries().Reader(ctx)
			if err != nil {
				t.Fatal(err)
			}
			readers = append(readers, r)
		}
		for _, r := range readers {
			r.Close()
		}
		if c := n.Reserves.Caches(); min(c.Indexes.Bytes, c.EventBytes, c.SQLBytes) <= 2<<20 {
			return fmt.Errorf("the caches are too small for the test: %+v", c)
		}
		return nil
	})
	data.Store(limit / 100 * 69)
	testenv.WaitFor(t, func() error {
		if err := write(0); err != nil {
			t.Fatal(err)
		}
		if c := n.Reserves.Caches(); c.Indexes.Bytes > 0 || max(c.EventBytes, c.SQLBytes) > 2<<20 {
			return fmt.Errorf("%+v", c)
		}
		return nil
	})
	find()
}
