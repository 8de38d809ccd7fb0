package node

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// TestLowMemory checks that once the store has grown close to the limit, only writes that free space are
// accepted until the usage is clearly lower.
func TestLowMemory(t *testing.T) {
	t.Parallel()
	var live atomic.Uint64
	n := open(t, func(c *settings) { c.Memory = func() (uint64, uint64) { return live.Load(), 100 << 20 } })
	ctx := timeout(t)
	write := func() error { _, err := n.State.Put(ctx, put("k", "1"), nil); return err }
	if err := write(); err != nil {
		t.Fatal(err)
	}
	setLive := func(bytes uint64) {
		live.Store(bytes)
		testenv.WaitFor(t, func() error {
			if parts := n.Reserves.MemoryParts(); parts["other"]+int64(parts.InUse()) != int64(bytes) {
				return fmt.Errorf("measured %v", parts)
			}
			return nil
		})
	}
	testenv.WaitFor(t, func() error {
		if n.Reserves.Resources().MemoryLive == 0 {
			return errors.New("the parts do not count before a garbage collection")
		}
		return nil
	})
	setLive(95 << 20)
	if shortage := n.Health.memory.Shortage(); shortage != "" {
		t.Errorf("although nothing was stored, the node%s", shortage)
	}
	setLive(71 << 20)
	if _, err := n.State.Put(ctx, put("large", strings.Repeat("1", 3<<20)), nil); err != nil {
		t.Fatal(err)
	}
	testenv.WaitFor(t, func() error {
		if err := write(); !fault.Is(err, fault.InsufficientStorage) || !strings.Contains(err.Error(), "71 of its 100 MiB") {
			return fmt.Errorf("a write answers %v", err)
		}
		return nil
	})
	if err := write(); !strings.Contains(err.Error(), "the largest parts are other ") {
		t.Errorf("the refusal does not name the parts: %v", err)
	}
	if _, err := n.State.Delete(ctx, record.StateDelete{Key: []byte("k")}, nil); err != nil {
		t.Errorf("delete: %v", err)
	}
	if err := firstError(n.Health.Ready(ctx)); err != nil {
		t.Errorf("not ready: %v", err)
	}
	setLive(66 << 20)
	if err := write(); !fault.Is(err, fault.InsufficientStorage) {
		t.Errorf("a little less is no room: %v", err)
	}
	if view, err := n.Members.Cluster(ctx); err != nil || view.Members[0].Memory != 66<<20 || view.Members[0].MemoryLimit != 100<<20 {
		t.Errorf("the cluster is %+v: %v", view, err)
	}
	live.Store(60 << 20)
	testenv.WaitFor(t, write)
}

// TestCachesBeforeRefusals checks that growing data evicts cached indexes, events and idle SQL connections,
// and that writes are refused only when the data itself does not fit.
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
			r, err := n.fsm.SQL().Reader(ctx)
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
	// Fill 69 percent of the memory with data. Unless the cached indexes are evicted, the usage exceeds the 70
	// percent at which writes are refused.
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
