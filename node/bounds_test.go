package node

import (
	"fmt"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/idempotency"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// smallNode is a node with a clock that can be advanced and with simulated memory. Its memory use is a
// given amount of data plus its tombstones and idempotency keys.
type smallNode struct {
	*Node
	t           *testing.T
	data, limit atomic.Uint64
	skipped     atomic.Int64 // how far the clock was advanced, as a time.Duration
}

func openSmall(t *testing.T, limit uint64, change func(*settings)) *smallNode {
	s, start := &smallNode{t: t}, time.Now()
	s.limit.Store(limit)
	var running atomic.Pointer[Node]
	s.Node = open(t, func(c *settings) {
		c.Memory = func() (uint64, uint64) { return s.data.Load() + tableBytes(running.Load()), s.limit.Load() }
		c.Boot, c.Steady = "boot", func() time.Duration { return time.Since(start) + time.Duration(s.skipped.Load()) }
		c.Wall = func() time.Time { return time.Now().Add(time.Duration(s.skipped.Load())) }
		change(c)
	})
	running.Store(s.Node)
	return s
}

func tableBytes(n *Node) (bytes uint64) {
	if n != nil {
		n.fsm.View(func(v *fsm.View) { bytes = uint64(v.State.Size().Deleted) + uint64(v.Idempotency.Bytes) })
	}
	return bytes
}

func (s *smallNode) keyed(principal, key string) *Write {
	w := &Write{}
	if err := w.SetIdempotencyKey([]byte(principal), key); err != nil {
		s.t.Fatal(err)
	}
	return w
}

// patch stores a document of about size bytes, and patches it the given number of times. principal identifies
// the client that sends the patches. Each patch is tiny, but its result is the whole document, which is stored
// under a new idempotency key.
func (s *smallNode) patch(principal string, times, size int) {
	s.t.Helper()
	ctx := timeout(s.t)
	_, err := s.State.Put(ctx, put("doc:c:1", fmt.Sprintf(`{"a":%q}`, strings.Repeat("x", size))), nil)
	for i := 0; i < times && err == nil; i++ {
		patch := record.DocPatch{Key: []byte("doc:c:1"), Patch: []byte(`{"b":1}`), MaxBytes: 2 << 20}
		_, err = s.write(ctx, &patch, s.keyed(principal, fmt.Sprint(i)))
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

// add increments a counter, always with the same idempotency key, and reports whether the stored result was
// returned.
func (s *smallNode) add() bool {
	s.t.Helper()
	w := s.keyed("ann", "add")
	if _, err := s.write(timeout(s.t), &record.StateAdd{Key: []byte("n"), By: 1, Max: 9}, w); err != nil {
		s.t.Fatal(err)
	}
	return w.Replayed
}

func (s *smallNode) waitForBounds(want record.Bounds) {
	s.t.Helper()
	testenv.WaitFor(s.t, func() error {
		if got, _, _ := s.bounds.state(); worthChanging(got, want) {
			return fmt.Errorf("the bounds are %+v, want %+v", got, want)
		}
		return nil
	})
}

func (s *smallNode) waitForTables(atMost uint64) {
	s.t.Helper()
	testenv.WaitFor(s.t, func() error {
		if bytes := tableBytes(s.Node); bytes > atMost {
			return fmt.Errorf("the tables have %d bytes, want at most %d", bytes, atMost)
		}
		return nil
	})
}

func TestLargeAnswersOfOthersRepeatNoWrite(t *testing.T) {
	t.Parallel()
	s := openSmall(t, 0, func(*settings) {})
	s.add()
	s.patch("bob", 140, 1_000_000)
	if !s.add() {
		t.Error("the add ran twice")
	}
}

// TestTablesStayWithinMemory checks that no write is refused, although tombstones and stored responses
// would each be enough to fill the node's memory.
func TestTablesStayWithinMemory(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	const limit, room = 10_000_000, 6_000_000
	s, ctx := openSmall(t, limit, func(*settings) {}), timeout(t)
	s.waitForBounds(boundsFor(room))
	s.add()
	for i := range 200 {
		p := put(fmt.Sprint(i, strings.Repeat("k", 50_000)), "1")
		p.TTL = record.Some(0)
		if _, err := s.State.Put(ctx, p, nil); err != nil {
			t.Fatal(err)
		}
	}
	s.patch("bob", 100, 100_000)
	s.waitForTables(room)
	if !s.add() {
		t.Error("the add ran twice")
	}
	s.limit.Store(1 << 40)
	s.waitForBounds(boundsFor(math.MaxUint64))
}

// TestTablesShrinkWhileWritesAreRefused checks that eviction continues although no client write advances
// the store's time.
func TestTablesShrinkWhileWritesAreRefused(t *testing.T) {
	t.Parallel()
	s, ctx := openSmall(t, 0, func(*settings) {}), timeout(t)
	for i := range 1000 {
		if _, err := s.State.Put(ctx, put("k", "1"), s.keyed("bob", fmt.Sprint(i))); err != nil {
			t.Fatal(err)
		}
	}
	write := func() error { _, err := s.State.Put(ctx, put("k", "1"), nil); return err }
	s.limit.Store(tableBytes(s.Node))
	testenv.WaitFor(t, func() error {
		err := write()
		if !fault.Is(err, fault.InsufficientStorage) || !strings.Contains(err.Error(), "wait until idempotency keys") {
			return fmt.Errorf("a write answers %v", err)
		}
		return nil
	})
	if rows := s.Idempotency().Rows; rows != 1000 {
		t.Errorf("%d keys are left, though clients may still retry", rows)
	}
	s.skipped.Add(int64(2 * idempotency.MinLife))
	testenv.WaitFor(t, write)
}

// TestNoRecordsBelowFloor checks that a member below the floor stops both the writes of clients and the node's own
// records. That member would understand neither the records nor later snapshots.
func TestNoRecordsBelowFloor(t *testing.T) {
	t.Parallel()
	s := openSmall(t, 10<<20, func(c *settings) { c.Format = record.FormatFloor - 1 })
	if _, err := s.State.Put(timeout(t), put("k", "1"), s.keyed("ann", "put")); !fault.Is(err, fault.Overloaded) {
		t.Errorf("the write returns %v, want a refusal", err)
	}
	s.bounds.adjust(timeout(t), boundsFor(1<<20))
	s.stamper.raiseFormat(timeout(t))
	s.stamper.stamp(timeout(t), stampTimeout)
	if format := usedFormat(s.fsm); format != 0 {
		t.Errorf("the log has a record of format %d", format)
	}
}
