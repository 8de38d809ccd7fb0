package idempotency

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

const storeTime = 1767225600000

// small returns limits that are low enough for a test to reach.
func small() limits { return limits{window: 1000, slack: 100, bytes: 4000, outcome: 200} }

// twin is a reference model of the table: a list that is searched linearly.
type twin struct {
	limits      limits
	rows        []remembered
	evictedUpTo int64
}

type remembered struct {
	principal, key, rec string
	time                int64
	res                 record.Result
	size                int
}

func (w *twin) drop() { w.evictedUpTo, w.rows = w.rows[0].time, w.rows[1:] }

func (w *twin) expire(now int64) {
	for len(w.rows) > 0 && now-w.rows[0].time > w.limits.window+w.limits.slack {
		w.drop()
	}
}

// do returns the result that the real table must give for rec, and whether the table must apply the record.
func (w *twin) do(now int64, made int64, rec *record.Idempotent, res record.Result) (want record.Result, runs bool) {
	for _, r := range w.rows {
		if r.principal != string(rec.Principal) || r.key != string(rec.Key) {
			continue
		}
		if r.rec != string(rec.Record) {
			return record.Result{Fault: &fault.Error{Code: fault.IdempotencyMismatch}}, false
		}
		again := r.res
		again.Replayed = true
		return again, false
	}
	if made > 0 && (made <= w.evictedUpTo || made <= now-w.limits.window) {
		return record.Result{Fault: &fault.Error{Code: fault.IdempotencyExpired}}, false
	}
	kept, length := res, len(res.Append(nil))
	if length > w.limits.outcome {
		kept = record.Result{Kind: res.Kind, Offset: res.Offset, Fault: fault.New(fault.IdempotencyExpired,
			"the request was carried out, but its answer of %d bytes was too long to be kept", length)}
		length = len(kept.Append(nil))
	}
	varints := len(binary.AppendUvarint(binary.AppendUvarint(nil, uint64(now)), uint64(length)))
	w.rows = append(w.rows, remembered{string(rec.Principal), string(rec.Key), string(rec.Record), now, kept, 25 + varints + length + 48})
	for w.bytes() > w.limits.bytes {
		w.drop()
	}
	return res, true
}

func (w *twin) bytes() (sum int) {
	for _, r := range w.rows {
		sum += r.size
	}
	return sum
}

// TestTableAgainstTwin checks that the table gives the same results as a simple reference model for random
// records, most of which are retries. The table is sometimes restored from its snapshot.
func TestTableAgainstTwin(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { checkAgainstTwin(t, rand.New(rand.NewPCG(seed, 1))) })
	}
}

func checkAgainstTwin(t *testing.T, rng *rand.Rand) {
	table, reference := newTable(small()), &twin{limits: small()}
	counts := map[string]int{}
	now, offset := int64(storeTime), uint64(0)
	for range 6000 {
		now += int64(rng.IntN(40))
		table.Expire(now)
		reference.expire(now)
		rec, made := randomRecord(rng, now)
		var c record.Change
		c.Reset(now, offset)
		first := randomResult(rng, offset)
		ran := false
		got, err := table.Do(&c, rec, func() (record.Result, error) {
			ran = true
			return first, nil
		})
		if err != nil {
			t.Fatal(err)
		}
		want, runs := reference.do(now, made, rec, first)
		counts[outcomeOf(got, ran)]++
		if ran != runs || !sameResult(got, want) {
			t.Fatalf("%s at %d: got %+v (ran %v), want %+v (ran %v)", rec.Key, now, got, ran, want, runs)
		}
		if ran {
			offset++
		}
		if s := table.Stats(); s.Rows != len(reference.rows) || s.Bytes != reference.bytes() {
			t.Fatalf("%+v, want %d rows of %d bytes", s, len(reference.rows), reference.bytes())
		}
		if rng.IntN(50) == 0 {
			table = rebuilt(t, table)
		}
	}
	for _, outcome := range []string{"ran", "replayed", "mismatch", "expired"} {
		if counts[outcome] < 20 {
			t.Errorf("%s only %d times", outcome, counts[outcome])
		}
	}
}

func outcomeOf(res record.Result, ran bool) string {
	switch {
	case ran:
		return "ran"
	case res.Replayed:
		return "replayed"
	case fault.Is(res.Fault, fault.IdempotencyMismatch):
		return "mismatch"
	}
	return "expired"
}

// sameResult reports whether two results are equal. Errors that are not replayed are compared only by their
// code.
func sameResult(got, want record.Result) bool {
	if want.Fault != nil && !want.Replayed {
		return got.Fault != nil && got.Fault.Code == want.Fault.Code && !got.Replayed
	}
	return bytes.Equal(got.Append(nil), want.Append(nil))
}

// randomRecord picks a record and an idempotency key from small sets, so that both repeat often. Some keys
// contain their creation time.
func randomRecord(rng *rand.Rand, now int64) (rec *record.Idempotent, made int64) {
	key := fmt.Sprintf("key%d", rng.IntN(60))
	if rng.IntN(2) == 0 {
		made = now/50*50 - int64(rng.IntN(30))*50
		key = uuid7(made, rng.IntN(2))
	}
	return &record.Idempotent{
		Principal: []byte(strings.Repeat("p", rng.IntN(2))), Key: []byte(key),
		Record: []byte{1, byte(max(rng.IntN(10)-8, 0))},
	}, made
}

func uuid7(ms int64, tail int) string {
	return fmt.Sprintf("%08x-%04x-7000-8000-%012x", ms>>16, ms&0xffff, tail)
}

func randomResult(rng *rand.Rand, offset uint64) record.Result {
	res := record.Result{Kind: record.KindStatePut, Offset: offset, Revision: uint64(rng.IntN(1000))}
	switch rng.IntN(6) {
	case 0:
		res.Fault = fault.New(fault.RevisionMismatch, "%s", strings.Repeat("x", rng.IntN(50)))
	case 1:
		res = record.Result{Kind: record.KindStateBatch, Offset: offset, Batch: make([]record.Result, rng.IntN(60))}
		for i := range res.Batch {
			res.Batch[i].Kind = record.KindStatePut
		}
	}
	return res
}

func blocks(t testing.TB, table *Table) [][]byte {
	t.Helper()
	var all [][]byte
	if err := table.Freeze().Encode(func(b []byte) error {
		all = append(all, bytes.Clone(b))
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return all
}

// rebuilt restores a new table from a snapshot of table, and checks that both tables encode to the same
// blocks.
func rebuilt(t testing.TB, table *Table) *Table {
	t.Helper()
	all := blocks(t, table)
	b := newBuilder(table.limits)
	for _, block := range all {
		if b.Done() {
			t.Fatal("done before the end")
		}
		if err := b.Add(block); err != nil {
			t.Fatal(err)
		}
	}
	if !b.Done() || !reflect.DeepEqual(blocks(t, b.Table()), all) {
		t.Fatal("a restored table is another one")
	}
	return b.Table()
}

// fill stores the results of n puts in table.
func fill(t testing.TB, table *Table, n int) {
	t.Helper()
	var c record.Change
	for i := range n {
		c.Reset(storeTime+int64(i/1000), uint64(i))
		rec := record.Idempotent{Key: []byte(uuid7(storeTime+int64(i), i)), Record: []byte{1}}
		if _, err := table.Do(&c, &rec, func() (record.Result, error) {
			return record.Result{Kind: record.KindStatePut, Offset: uint64(i), Revision: 3}, nil
		}); err != nil {
			t.Fatal(err)
		}
	}
}

// TestFrozenIsImmutable checks that a frozen table does not change when all its rows are evicted from the
// live table.
func TestFrozenIsImmutable(t *testing.T) {
	l := defaultLimits()
	l.bytes = 2 << 20
	table := newTable(l)
	fill(t, table, 30_000)
	want := blocks(t, table)
	frozen := table.Freeze()
	done := make(chan error)
	go func() { // Encode concurrently with the writes below.
		n := 0
		done <- frozen.Encode(func(b []byte) error {
			if n++; !bytes.Equal(b, want[n-1]) {
				return fmt.Errorf("block %d changed", n-1)
			}
			return nil
		})
	}()
	fill(t, table, 1) // This key is already known, so nothing is added.
	var c record.Change
	for i := range 60_000 {
		c.Reset(storeTime+1000, 0)
		rec := record.Idempotent{Key: fmt.Appendf(nil, "later%d", i), Record: []byte{1}}
		if _, err := table.Do(&c, &rec, func() (record.Result, error) { return record.Result{Kind: record.KindStatePut}, nil }); err != nil {
			t.Fatal(err)
		}
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if s := table.Stats(); s.Bytes > l.bytes || len(table.shared.keys.chunks) > 2+l.bytes/maxChunkBytes {
		t.Fatalf("%+v in %d chunks", s, len(table.shared.keys.chunks))
	}
}

// TestExpireIsBounded checks that a single call of Expire does not remove all rows after a long idle
// period.
func TestExpireIsBounded(t *testing.T) {
	table := New()
	fill(t, table, 3*maxExpired)
	day := storeTime + 2*table.limits.window
	for _, left := range []int{2 * maxExpired, maxExpired, 0, 0} {
		table.Expire(day)
		if s := table.Stats(); s.Rows != left || left == 0 && s.Bytes != 0 {
			t.Fatalf("%+v, want %d rows", s, left)
		}
	}
}

// TestBuilderRefuses checks that Builder rejects blocks that Encode never writes.
func TestBuilderRefuses(t *testing.T) {
	table := New()
	fill(t, table, 2000)
	all := blocks(t, table)
	rows, end := all[0], all[len(all)-1]
	for name, given := range map[string][][]byte{
		"nothing in a block":   {{}},
		"unknown kind":         {{99}},
		"rows twice":           {rows, rows},
		"a cut row":            {rows[:len(rows)-1]},
		"an end without rows":  {end},
		"more after the end":   {rows, end, end},
		"a name of other size": {{BlockRows, 1, 0, 0, 0}},
		"a longer end":         {rows, append(bytes.Clone(end), 0)},
	} {
		b := NewBuilder()
		var err error
		for _, block := range given {
			err = errors.Join(err, b.Add(block))
		}
		if !errors.Is(err, record.ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func FuzzBuilder(f *testing.F) {
	table := New()
	fill(f, table, 3)
	for _, block := range blocks(f, table) {
		f.Add(block)
	}
	f.Fuzz(func(t *testing.T, block []byte) {
		b := NewBuilder()
		if b.Add(block) == nil {
			rebuilt(t, b.Table())
		}
	})
}

// TestBlocks checks that the encoding of the snapshot blocks does not change.
func TestBlocks(t *testing.T) {
	table := New()
	fill(t, table, 1)
	want := []string{
		"10" + "18" + "5d457ce5820e333f2cf7d3a7aae3b174" + "30e7211b8127418a" + "80d0eab6b733" + "06" + "010100000300",
		"11" + "01" + "00",
	}
	for i, block := range blocks(t, table) {
		if got := fmt.Sprintf("%x", block); got != want[i] {
			t.Errorf("block %d is %s, once it was %s", i, got, want[i])
		}
	}
}

// TestOverloadIsNotStored checks that a record which was refused with fault.Overloaded is applied when it
// is retried.
func TestOverloadIsNotStored(t *testing.T) {
	var (
		table = New()
		c     record.Change
		runs  int
	)
	patch := record.DocPatch{Key: []byte("doc:c:1"), Patch: []byte("1")}
	exec := record.SQLExec{}
	for _, rec := range [][]byte{patch.Append(nil), exec.Append(nil)} {
		for range 2 {
			if _, err := table.Do(&c, &record.Idempotent{Key: rec, Record: rec}, func() (record.Result, error) {
				runs++
				return record.Result{Kind: record.KindOf(rec), Fault: fault.New(fault.Overloaded, "not now")}, nil
			}); err != nil {
				t.Fatal(err)
			}
		}
	}
	if runs != 3 {
		t.Errorf("the patch and the statement ran %d times, want 2 and 1", runs)
	}
}
