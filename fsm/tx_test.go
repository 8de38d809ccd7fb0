package fsm_test

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

type appender = interface{ Append([]byte) []byte }

func tx(operations ...appender) *record.Tx {
	t := &record.Tx{}
	for _, op := range operations {
		t.Operations = append(t.Operations, op.Append(nil))
	}
	return t
}

func point(id string, values ...float32) *record.VectorPut {
	return &record.VectorPut{Collection: []byte("docs"), ID: []byte(id), Vector: record.AppendVector(nil, values)}
}

func docs() *record.VectorCreate {
	return &record.VectorCreate{Collection: []byte("docs"), Dim: 2, Metric: record.Cosine}
}

// TestTx checks that an operation sees the effects of earlier operations, that events identify their
// transaction, and that a refused operation rolls back the whole transaction.
func TestTx(t *testing.T) {
	t.Parallel()
	f := opened(t, onDisk(t.TempDir()))
	apply(t, f, 1, entry(storeTime, docs(), put("a", "1")))
	second := put("b", "2")
	second.IfRevision = record.Some(1)
	got := apply(t, f, 2, entry(storeTime,
		put("before", "1"),
		tx(put("b", "1"), second, &record.StateCheck{Key: []byte("b"), Revision: 2}, point("p", 1, 2), del("nothing"), del("a")),
		tx(put("c", "1"), del("b"), point("q", 1, 2), point("p", 9, 9), &record.VectorDelete{Collection: []byte("docs"), ID: []byte("p")},
			&record.StateCheck{Key: []byte("b"), Revision: 2}, put("d", "1")),
		tx(&record.StateCheck{Key: []byte("c")}),
		put("c", "2")))
	if done := got[1]; done.Fault != nil || done.Offset != 7 || len(done.Batch) != 6 || done.Batch[1].Revision != 2 || !done.Batch[5].Deleted {
		t.Errorf("transaction: %+v", done)
	}
	if refused := got[2].Fault; !fault.Is(refused, fault.RevisionMismatch) || refused.Operation != 5 || !refused.HasOperation || refused.Offset != 7 {
		t.Errorf("refused transaction: %+v", refused)
	}
	if empty := got[3]; empty.Fault != nil || empty.Offset != 7 {
		t.Errorf("transaction without events: %+v", empty)
	}
	if after := got[4]; after.Offset != 8 || after.Revision != 1 {
		t.Errorf("put of a key that the refused transaction had: %+v", after)
	}
	events := stream(t, f)
	for offset, want := range map[uint64]bool{3: false, 4: true, 5: true, 6: true, 7: true, 8: false} {
		if in := strings.Contains(events[offset], `"tx":[4,7]`); in != want || strings.Contains(events[offset], `"tx"`) != want {
			t.Errorf("event %d: %s", offset, events[offset])
		}
	}
	f.View(func(v *fsm.View) {
		if p, _, found := v.Vectors.Get("docs", "p", v.Time); !found || p.Vector[0] != 1 {
			t.Errorf("point p: %+v, %v", p, found)
		}
		if _, _, found := v.Vectors.Get("docs", "q", v.Time); found {
			t.Error("a point of the refused transaction is there")
		}
	})
}

// TestTxSharesLimits checks that the statements of a transaction share the limits of one record, and that
// later records get fresh limits.
func TestTxSharesLimits(t *testing.T) {
	t.Parallel()
	f := opened(t, inMemory())
	apply(t, f, 1, entry(storeTime, exec(sqlCreate)))
	many := exec("WITH RECURSIVE c(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM c WHERE i < 6000) INSERT OR REPLACE INTO t SELECT i, i FROM c RETURNING n")
	for index, c := range []struct {
		records []appender
		refused bool
	}{
		{[]appender{tx(many)}, false},
		{[]appender{tx(many, many), exec(sqlDelete+" RETURNING n", text("1"))}, true},
		{[]appender{many, tx(exec(sqlDelete, text("2")))}, false},
	} {
		got := apply(t, f, uint64(index+2), entry(storeTime, c.records...))
		if (got[0].Fault != nil) != c.refused || c.refused && !strings.Contains(got[0].Fault.Message, "rows are returned") {
			t.Errorf("entry %d: %v", index, got[0].Fault)
		}
		if len(got) > 1 && got[1].Fault != nil {
			t.Errorf("behind the transaction of entry %d: %v", index, got[1].Fault)
		}
	}
}

// operation returns a random operation that mostly succeeds.
func (g *generator) operation() appender {
	id := fmt.Appendf(nil, "p%d", g.rng.IntN(12))
	switch g.rng.IntN(15) {
	case 0:
		return &record.StateCheck{Key: g.key(), Revision: uint64(g.rng.IntN(2))}
	case 1, 2:
		return &record.StateDelete{Key: g.key()}
	case 3, 4, 5:
		p := point(string(id), g.rng.Float32(), g.rng.Float32())
		p.Meta = fmt.Appendf(nil, `{"n":%d}`, g.rng.IntN(9))
		if g.rng.IntN(20) == 0 {
			p.Vector = p.Vector[:4]
		}
		return p
	case 6:
		return &record.VectorDelete{Collection: []byte("docs"), ID: id}
	case 7:
		return exec(sqlDelete, text(string(id)))
	case 8, 9:
		sql := []string{sqlUpsert, sqlUpsert, sqlInsert, sqlRollback}[g.rng.IntN(4)]
		return exec(sql, text(string(id)), integer(int64(g.rng.IntN(100))))
	case 10:
		return g.document()
	case 11:
		return &record.VectorDeleteMatching{Collection: []byte("docs"), Filter: fmt.Appendf(nil, `{"n":%d}`, g.rng.IntN(9))}
	}
	p := g.put()
	if g.rng.IntN(2) == 0 {
		p.IfRevision = record.Optional{}
	}
	if p.TTL.Set && p.TTL.Value > 20 {
		p.TTL = record.Optional{}
	}
	return p
}

// TestTxModel applies random transactions and standalone operations to two nodes and to a reference model,
// and checks that all three agree. Many transactions fail halfway. One node is occasionally restarted, or
// replaced from a snapshot.
func TestTxModel(t *testing.T) {
	t.Parallel()
	for seed := range uint64(3) {
		if testenv.Short() && seed > 0 {
			break
		}
		t.Run(fmt.Sprint(seed), func(t *testing.T) { txModel(t, seed) })
	}
}

func txModel(t *testing.T, seed uint64) {
	g := &generator{rng: rand.New(rand.NewPCG(seed, 5)), now: storeTime}
	a := opened(t, inMemory())
	b := &restarter{t: t, rng: g.rng}
	b.replace()
	defer func() { closeFSM(t, b.node) }()
	twin := &txTwin{items: map[string]txItem{}, last: map[string]uint64{}, points: map[string]string{}, rows: map[string]int64{}, offset: 2}
	first := entry(storeTime, docs(), exec(sqlCreate))
	apply(t, a, 1, first)
	b.apply(1, first)
	refused, done := 0, 0
	for index := uint64(2); index <= 400; index++ {
		var records []appender
		var want []int
		for range g.rng.IntN(5) {
			operations := make([]appender, 1+g.rng.IntN(9))
			for i := range operations {
				operations[i] = g.operation()
			}
			if g.rng.IntN(4) == 0 {
				operations = operations[:1]
				records = append(records, operations[0])
			} else {
				records = append(records, tx(operations...))
			}
			want = append(want, twin.transact(operations))
		}
		e := entry(storeTime, records...)
		results := apply(t, a, index, e)
		for i, res := range results {
			failed := -1
			if res.Fault != nil {
				failed = res.Fault.Operation
				refused++
			}
			if done++; failed != want[i] {
				t.Fatalf("entry %d, record %d: operation %d failed, want %d: %v", index, i, failed, want[i], res.Fault)
			}
		}
		b.apply(index, e)
		twin.compare(t, a)
		twin.compare(t, b.node)
		twin.compareDocs(t, b.node)
		if index%20 == 0 {
			index++
			read := entry(storeTime, exec(sqlRead))
			twin.compareRows(t, apply(t, a, index, read))
			b.apply(index, read)
		}
		switch g.rng.IntN(40) {
		case 0:
			b.replace()
			b.restore(snapshot(t, a), index)
		case 1:
			b.restart()
		case 2:
			b.keep(snapshot(t, b.node), index)
		}
	}
	if refused < 100 || done-refused < 100 {
		t.Errorf("%d of %d were refused", refused, done)
	}
	sameFSM(t, b.node, a, 10_000)
	checkTransactions(t, a)
}

// checkTransactions reads the whole event stream in the smallest possible batches. No batch may end inside
// a transaction, and every event must identify its transaction.
func checkTransactions(t *testing.T, f *fsm.FSM) {
	t.Helper()
	var last uint64
	for cursor := f.Events().Cursor(0); last < f.Offset(); {
		batch, err := cursor.Next(t.Context(), 1)
		if err != nil || len(batch.Events) == 0 {
			t.Fatalf("%+v, %v", batch, err)
		}
		first := batch.Events[0]
		if first.TxFirst != 0 && (first.TxFirst != first.Offset || first.TxLast != batch.Last) || first.TxFirst == 0 && len(batch.Events) != 1 {
			t.Fatalf("a batch of %d events from %d, in the transaction %d..%d", len(batch.Events), first.Offset, first.TxFirst, first.TxLast)
		}
		for _, e := range batch.Events {
			if e.TxFirst != first.TxFirst || e.TxLast != first.TxLast {
				t.Fatalf("event %d is of the transaction %d..%d", e.Offset, e.TxFirst, e.TxLast)
			}
		}
		last = batch.Last
	}
}

// TestResumeInsideTx checks that a stream which resumes in the middle of a transaction gets the remaining
// events, whether they are in memory or on disk.
func TestResumeInsideTx(t *testing.T) {
	t.Parallel()
	f := opened(t, onDisk(t.TempDir()))
	operations := make([]appender, record.MaxTx)
	for i := range operations {
		operations[i] = put(fmt.Sprint(i), string(bytes.Repeat([]byte("1"), 2000)))
	}
	apply(t, f, 1, entry(storeTime, put("before", "1"), tx(operations...), put("after", "1")))
	want := stream(t, f)
	for _, after := range []uint64{1, 2, 100, record.MaxTx, record.MaxTx + 1} {
		cursor := f.Events().Cursor(after)
		got := map[uint64]string{}
		for cursor.Position() < f.Offset() {
			batch, err := cursor.Next(t.Context(), 3)
			if err != nil || batch.Gap != nil || batch.Last > 1 && batch.Last < record.MaxTx+1 {
				t.Fatalf("after %d: %d events up to %d, gap %v, %v", after, len(batch.Events), batch.Last, batch.Gap, err)
			}
			for _, e := range batch.Events {
				got[e.Offset] = string(e.SSE())
			}
		}
		rest := maps.Clone(want)
		maps.DeleteFunc(rest, func(offset uint64, _ string) bool { return offset <= after })
		if !maps.Equal(got, rest) {
			t.Errorf("after %d: %d events, want %d", after, len(got), len(rest))
		}
	}
}
