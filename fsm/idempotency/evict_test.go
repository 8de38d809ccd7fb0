package idempotency

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// bench is a test fixture for a Table. Each call of send applies an entry with one record.
type bench struct {
	t     *testing.T
	table *Table
	now   int64
	value []byte
}

// newBench returns a fixture whose table never exceeds the given number of bytes, and starts evicting at
// the limits in bounds.
func newBench(t *testing.T, bytes int, bounds record.Bounds) *bench {
	l := defaultLimits()
	l.bytes = bytes
	b := &bench{t: t, table: newTable(l), now: storeTime, value: make([]byte, 32<<10)}
	b.table.SetBounds(&bounds)
	return b
}

// send applies a record, and returns its outcome as classified by outcomeOf. The parameter answer is the
// approximate size of the record's result in bytes.
func (b *bench) send(principal, key string, answer int) string {
	b.t.Helper()
	b.table.Expire(b.now)
	ran := false
	rec := record.Idempotent{Principal: []byte(principal), Key: []byte(key), Record: []byte{1}}
	res, err := b.table.Do(&record.Change{Time: b.now}, &rec, func() (record.Result, error) {
		ran = true
		return record.Result{Kind: record.KindDocPatch, Value: b.value[:answer]}, nil
	})
	if err != nil {
		b.t.Fatal(err)
	}
	b.table.Trim(b.now)
	if res.Replayed && res.Fault != nil {
		return "known"
	}
	return outcomeOf(res, ran)
}

func (b *bench) flood(principal string, n, answer int) {
	for i := range n {
		b.send(principal, fmt.Sprint("flood", i), answer)
	}
}

func (b *bench) expect(principal, key, want string) {
	b.t.Helper()
	if got := b.send(principal, key, 0); got != want {
		b.t.Errorf("%s of %s: %s, want %s", key, principal, got, want)
	}
}

func (b *bench) expectAtMost(bytes int) {
	b.t.Helper()
	if s := b.table.Stats(); s.Bytes > bytes {
		b.t.Errorf("the table has %d bytes, want at most %d", s.Bytes, bytes)
	}
}

func TestLargestBearerLosesItsOldest(t *testing.T) {
	b := newBench(t, 100<<10, record.Bounds{})
	early := uuid7(b.now, 1)
	b.send("ann", "add", 0)
	b.send("ann", "patch", 5000)
	b.send("bob", early, 0)
	b.now++
	b.flood("bob", 2000, 0)
	b.table = rebuilt(t, b.table)
	b.expectAtMost(100 << 10)
	b.expect("ann", "add", "replayed")
	b.expect("ann", "patch", "replayed")
	// Ann has lost no keys, so the table knows that she has never used this old key, and runs the request.
	b.expect("ann", early, "ran")
	b.expect("bob", early, "expired")
	b.expect("bob", "flood1999", "replayed")
	b.expect("bob", "flood0", "ran")
}

// TestLargeAnswersPushOutNoKeys checks that large results do not evict other keys of the same principal.
// This matters because all clients that use the API key share one principal.
func TestLargeAnswersPushOutNoKeys(t *testing.T) {
	b := newBench(t, 1<<20, record.Bounds{Keys: 100 << 10})
	b.send("", "add", 0)
	b.now += 2 * b.table.limits.retry
	b.flood("", 140, 10_000)
	b.table = rebuilt(t, b.table)
	b.expectAtMost(1 << 20)
	b.expect("", "add", "replayed")
	b.expect("", "flood0", "known")
	b.expect("", "flood139", "replayed")
}

func TestBoundsSpareWhatClientsRetry(t *testing.T) {
	b := newBench(t, MaxBytes, record.Bounds{Keys: 50 << 10, Answers: 500 << 10})
	b.send("ann", "add", 0)
	b.now += 2 * b.table.limits.retry
	b.flood("bob", 2000, 0)
	b.flood("eve", 100, 10_000)
	b.now += b.table.limits.retry
	b.expectAtMost(500 << 10)
	b.expect("ann", "add", "replayed") // The floods of other principals do not evict Ann's key.
	b.expect("bob", "flood0", "replayed")
	b.expect("eve", "flood0", "known")
	b.expect("eve", "flood99", "replayed")
	b.now++
	b.table.Trim(b.now)
	b.expectAtMost(50 << 10)
	b.expect("ann", "add", "replayed")
	b.expect("bob", "flood1999", "replayed")
	b.expect("bob", "flood0", "ran")
}

// TestRowsFromBeforeTheBounds checks that rows stored before the first Bounds record are still found for
// every principal, and are evicted as if they belonged to a single principal.
func TestRowsFromBeforeTheBounds(t *testing.T) {
	b := newBench(t, 100<<10, record.Bounds{})
	b.table = newTable(b.table.limits)
	b.flood("ann", 1000, 0)
	b.table.SetBounds(&record.Bounds{})
	b.flood("bob", 2000, 0)
	b.table = rebuilt(t, b.table)
	b.expect("ann", "flood999", "replayed")
	b.expect("ann", "flood0", "ran")
}

// TestRestoredTableEvictsAlike runs random records through two tables, one of which is often restored from
// a snapshot. Neither table may apply a record twice within the retry period.
func TestRestoredTableEvictsAlike(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	kept, restored := newBench(t, 1<<20, record.Bounds{}), newBench(t, 1<<20, record.Bounds{})
	ranAt, counts := map[string]int64{}, map[string]int{}
	for range 10_000 {
		kept.now += rng.Int64N(200)
		if rng.IntN(4000) == 0 {
			kept.now += kept.table.limits.window + kept.table.limits.slack - kept.table.limits.retry
		}
		restored.now = kept.now
		if rng.IntN(200) == 0 {
			bounds := record.Bounds{Keys: rng.Uint64N(200 << 10), Answers: rng.Uint64N(2 << 20)}
			kept.table.SetBounds(&bounds)
			restored.table.SetBounds(&bounds)
			restored.table = rebuilt(t, restored.table)
		}
		principal, key := fmt.Sprint(rng.IntN(1+rng.IntN(20))), fmt.Sprint(rng.IntN(200))
		answer := rng.IntN(2) * rng.IntN(8000)
		got, want := restored.send(principal, key, answer), kept.send(principal, key, answer)
		if got != want || restored.table.Stats() != kept.table.Stats() {
			t.Fatalf("%s and %+v, want %s and %+v", got, restored.table.Stats(), want, kept.table.Stats())
		}
		counts[got]++
		if name := principal + "/" + key; got == "ran" {
			if age := kept.now - ranAt[name]; age <= kept.table.limits.retry {
				t.Fatalf("%s ran again after %d ms", name, age)
			}
			ranAt[name] = kept.now
		}
	}
	if !reflect.DeepEqual(blocks(t, restored.table), blocks(t, kept.table)) || counts["known"] < 100 {
		t.Errorf("the tables differ, or too few answers were given up: %v", counts)
	}
}

// TestBytesFollowTheHeap checks that the table's reported size is close to its real heap use, and that a
// shrinking table releases its memory.
func TestBytesFollowTheHeap(t *testing.T) {
	for _, c := range []struct{ principals, rows, answer int }{{1, 100_000, 0}, {10_000, 1, 0}, {2, 200, 20_000}} {
		before := heap()
		b := newBench(t, MaxBytes, record.Bounds{})
		for p := range c.principals {
			b.flood(fmt.Sprint(p), c.rows, c.answer)
		}
		check := func() {
			t.Helper()
			const slack = 300 << 10
			counted, used := b.table.Stats().Bytes, int(heap()-before)
			if used > counted*5/4+slack || used < counted*2/3 {
				t.Errorf("%+v: %d bytes are counted, and %d used", c, counted, used)
			}
		}
		check()
		b.table.SetBounds(&record.Bounds{Keys: 500 << 10})
		for b.table.Trim(b.now + 2*b.table.limits.retry) {
		}
		b.expectAtMost(500 << 10)
		check()
		runtime.KeepAlive(b)
	}
}

// TestGroupIsKeptLikeItsWrites checks that the result of a transaction of many puts is kept for as long as
// the results of separate puts would be.
func TestGroupIsKeptLikeItsWrites(t *testing.T) {
	for _, c := range []struct {
		format uint64
		value  int
		want   string
	}{
		{record.FormatGroups, 0, "replayed"},
		{record.FormatGroups, 100, "known"},
		{record.FormatGroups - 1, 0, "known"},
	} {
		b := newBench(t, MaxBytes, record.Bounds{Keys: 50 << 10, Answers: 100 << 10})
		one := record.Result{Kind: record.KindDocPatch, Offset: 1 << 50, Revision: 1 << 50, ExpiresAt: storeTime, Value: b.value[:c.value]}
		rec := record.Idempotent{Key: []byte("group"), Record: []byte{1}}
		_, err := b.table.Do(&record.Change{Time: b.now, Format: c.format}, &rec, func() (record.Result, error) {
			return record.Result{Kind: record.KindTx, Batch: slices.Repeat([]record.Result{one}, 128)}, nil
		})
		if err != nil {
			t.Fatal(err)
		}
		b.table = rebuilt(t, b.table)
		b.flood("", 100, 10_000)
		b.expect("", "group", c.want)
	}
}
