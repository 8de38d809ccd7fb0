package fsm_test

import (
	"fmt"
	"testing"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

func named(key string, rec interface{ Append([]byte) []byte }) *record.Idempotent {
	return &record.Idempotent{Principal: []byte("p"), Key: []byte(key), Record: rec.Append(nil)}
}

func sql(text string) *record.SQLExec {
	return record.NewSQLExec(record.SQLStatement{SQL: []byte(text)})
}

// TestIdempotentRecords sends records of all data models repeatedly under the same idempotency keys. It
// repeats each record in the same entry, in a later entry, and on a node restored from a snapshot. Each
// record, even if it is refused, must run only once and always return the same result.
func TestIdempotentRecords(t *testing.T) {
	t.Parallel()
	one := []byte{0, 0, 128, 63}
	lost := put("a", "2")
	lost.IfRevision = record.Some(9)
	records := []interface{ Append([]byte) []byte }{
		put("a", "1"), lost, del("a"), del("a"),
		&record.StateBatch{Puts: []record.StatePut{*put("b", "1"), *lost}},
		&record.StateBatch{Atomic: true, Puts: []record.StatePut{*put("b", "1"), *lost}},
		&record.VectorCreate{Collection: []byte("c"), Dim: 1, Metric: record.Dot},
		&record.VectorPut{Collection: []byte("c"), ID: []byte("i"), Vector: one, Add: true},
		&record.VectorPutBatch{Collection: []byte("c"), Items: []record.VectorPut{{ID: []byte("j"), Vector: one}}},
		&record.VectorDelete{Collection: []byte("c"), ID: []byte("i")},
		tx(put("b", "3"), &record.VectorPut{Collection: []byte("c"), ID: []byte("k"), Vector: one}),
		tx(put("b", "4"), lost),
		&record.Tx{Operations: [][]byte{put("t", "1").Append(nil), (&record.VectorDelete{Collection: []byte("c"), ID: []byte("j")}).Append(nil)}},
		&record.Tx{Operations: [][]byte{put("t", "2").Append(nil), lost.Append(nil)}},
		&record.VectorDrop{Collection: []byte("c")},
		&record.VectorDrop{Collection: []byte("c")},
		sql("CREATE TABLE t (a, b DEFAULT (random()))"),
		sql("INSERT INTO t (a) VALUES (1) RETURNING b"),
		sql("INSERT INTO nothing VALUES (1)"),
	}
	twice := make([]interface{ Append([]byte) []byte }, 0, 2*len(records))
	again := make([]interface{ Append([]byte) []byte }, 0, len(records))
	for i, rec := range records {
		n := named(fmt.Sprint("key", i), rec)
		twice, again = append(twice, n, n), append(again, n)
	}
	f, plain := opened(t, onDisk(t.TempDir())), opened(t, inMemory())
	first := apply(t, f, 1, entry(storeTime, twice...))
	want := apply(t, plain, 1, entry(storeTime, records...))
	apply(t, f, 2, entry(storeTime, put("a", "between")))
	restored := opened(t, inMemory())
	restore(t, restored, snapshot(t, f))
	for _, node := range []*fsm.FSM{f, restored} {
		offset := node.Offset()
		later := apply(t, node, 3, entry(storeTime+1000, again...))
		for i := range records {
			expect := want[i]
			sameOutcome(t, first[2*i], expect)
			expect.Replayed = true
			sameOutcome(t, first[2*i+1], expect)
			sameOutcome(t, later[i], expect)
		}
		if node.Offset() != offset || len(stream(t, node)) != int(offset) {
			t.Errorf("offset %d after replays, %d before", node.Offset(), offset)
		}
	}
	sameFSM(t, restored, f, 4)
}

func sameOutcome(t *testing.T, got, want record.Result) {
	t.Helper()
	if g, w := got.Append(nil), want.Append(nil); string(g) != string(w) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// TestIdempotencyKeyMismatch checks that an idempotency key identifies one record of one principal, and
// that a key old enough to have been evicted is refused.
func TestIdempotencyKeyMismatch(t *testing.T) {
	t.Parallel()
	f := opened(t, inMemory())
	other := named("k", put("a", "2"))
	other.Principal = nil
	got := apply(t, f, 1, entry(storeTime,
		named("k", put("a", "1")), named("k", put("a", "2")), other,
		named("017f22e2-79b0-7cc3-98c4-dc0c0c07398f", put("a", "3"))))
	if got[0].Fault != nil || !fault.Is(got[1].Fault, fault.IdempotencyMismatch) ||
		got[2].Fault != nil || got[2].Revision != 2 || !fault.Is(got[3].Fault, fault.IdempotencyExpired) {
		t.Fatalf("%+v", got)
	}
	if got[1].Replayed || got[1].Offset != 1 || got[3].Offset != 2 || f.Offset() != 2 {
		t.Fatalf("%+v at offset %d", got, f.Offset())
	}
	f.View(func(v *fsm.View) {
		if v.Idempotency.Rows != 2 || v.Idempotency.Bytes < 100 {
			t.Errorf("%+v", v.Idempotency)
		}
	})
}
