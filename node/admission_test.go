package node

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/search"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/sqltx"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

func sqlOf(sql string) record.SQLStatement { return record.SQLStatement{SQL: []byte(sql)} }

func execOf(sql string) *record.SQLExec {
	return record.NewSQLExec(sqlOf(sql))
}

// openAllModels starts a node with the table t, and with documents and vectors in the collection c.
func openAllModels(t *testing.T) *Node {
	t.Helper()
	n := open(t, func(s *settings) { s.SQL.Open, s.Vectors.NoIndex = true, true })
	fillCollections(t, n, 2*cheapScanItems, 10)
	if _, err := n.SQL.Exec(timeout(t), execOf("CREATE TABLE t(a)"), nil); err != nil {
		t.Fatal(err)
	}
	return n
}

// occupy fills g until the returned function is called.
func occupy(g *writeGate) (release func()) { return g.Take(int64(g.window)).Release }

func awaitWaiters(t *testing.T, g *writeGate, want int) {
	t.Helper()
	testenv.WaitFor(t, func() error {
		if waiting := g.Stats().Waiting; waiting != want {
			return fmt.Errorf("%d requests wait for admission, want %d", waiting, want)
		}
		return nil
	})
}

func checkQueuesEmpty(t *testing.T, n *Node) {
	t.Helper()
	for name, q := range n.Queues() {
		if q.Used != 0 || q.Waiting != 0 {
			t.Errorf("the queue %s has not been left empty: %+v", name, q)
		}
	}
}

func beginTransaction(t *testing.T, n *Node, mode record.SQLMode) *SQLTransaction {
	t.Helper()
	tx, _, err := n.SQL.Begin(timeout(t), nil, mode, MaxSQLTimeout, nil)
	if err != nil {
		t.Fatal(err)
	}
	return tx
}

func TestAbandonedWritesStayOutOfTheLog(t *testing.T) {
	t.Parallel()
	n := openAllModels(t)
	insert, large := execOf("INSERT INTO t VALUES(1)"), put("large", `"`+strings.Repeat("x", smallWriteBytes)+`"`)
	for name, c := range map[string]struct {
		gate       *writeGate
		operations []Operation
	}{
		"SQL":                  {n.gates.sql, []Operation{insert}},
		"transaction with SQL": {n.gates.sql, []Operation{new(put("k", "1")), insert}},
		"begin":                {n.gates.sql, []Operation{&record.SQLBegin{Mode: record.SQLImmediate, TimeoutMS: 1}}},
		"large put":            {n.gates.writes, []Operation{&large}},
		"patch": {n.gates.writes, []Operation{
			&record.DocPatch{Key: []byte("doc:c:1"), Patch: []byte(`{"a":1}`), MaxBytes: 100},
		}},
		"delete by filter": {n.gates.writes, []Operation{
			&record.DocDelete{Collection: []byte("c"), Filter: []byte(`{"n":2}`)},
		}},
	} {
		write := func(ctx context.Context) (err error) {
			if len(c.operations) > 1 {
				_, err = n.Transact(ctx, c.operations, nil)
			} else {
				_, err = n.write(ctx, c.operations[0], nil)
			}
			return err
		}
		release, before := occupy(c.gate), n.Offset()
		ctx, leave := context.WithCancel(timeout(t))
		abandoned, patient := make(chan error), make(chan error)
		go func() { abandoned <- write(ctx) }()
		go func() { patient <- write(timeout(t)) }()
		awaitWaiters(t, c.gate, 2)
		leave()
		if err := <-abandoned; !fault.Is(err, fault.Overloaded) || n.Offset() != before {
			t.Errorf("%s: the abandoned write ended with %v, and has caused %d events", name, err, n.Offset()-before)
		}
		release()
		if err := <-patient; err != nil {
			t.Errorf("%s: the patient write failed: %v", name, err)
		}
	}
	checkQueuesEmpty(t, n)
}

func TestCheapAndUrgentWritesNeedNoAdmission(t *testing.T) {
	t.Parallel()
	n, ctx := openAllModels(t), timeout(t)
	committed, rolledBack := beginTransaction(t, n, record.SQLImmediate), beginTransaction(t, n, record.SQLDeferred)
	defer occupy(n.gates.sql)()
	defer occupy(n.gates.writes)()
	renewal := record.DocUpdate{
		Collection: []byte("c"), Filter: []byte(`{"$id":"1","n":{"$exists":true}}`),
		Set: []byte(`{"due":{"$now":1000}}`), Limit: 1, MaxBytes: 100,
	}
	check := func(what string) func(any, error) {
		return func(_ any, err error) {
			if err != nil {
				t.Errorf("%s has failed beside full queues: %v", what, err)
			}
		}
	}
	check("a small put")(n.State.Put(ctx, put("k", "1"), nil))
	check("a touch")(n.State.Touch(ctx, record.StateTouch{Key: []byte("k"), TTL: 60_000}, nil))
	check("the renewal of a claim")(n.write(ctx, &renewal, nil))
	check("a statement of the lock's holder")(committed.Exec(ctx, execOf("INSERT INTO t VALUES(1)"), nil))
	check("a commit")(committed.Commit(ctx, nil))
	check("a rollback")(rolledBack.Rollback(ctx, nil))
	_, _, err := n.SQL.Abort(ctx)
	check("an abort")(nil, err)
}

// Requests behind a transaction are no overload. They hold no admission, and keep their busy timeouts and the
// stored results of their idempotency keys.
func TestWritesBehindATransaction(t *testing.T) {
	t.Parallel()
	n, ctx := openAllModels(t), timeout(t)
	insert := func(w *Write) (record.Result, error) { return n.SQL.Exec(ctx, execOf("INSERT INTO t VALUES(1)"), w) }
	if _, err := insert(withKey(t, "once")); err != nil {
		t.Fatal(err)
	}
	tx := beginTransaction(t, n, record.SQLImmediate)

	release := occupy(n.gates.sql)
	if res, err := insert(&Write{LockWaitMS: record.Some(10)}); !sqltx.IsLockTimeout(&res) {
		t.Errorf("a write with a short busy timeout ended with %v, want a lock timeout", err)
	}
	retry := withKey(t, "once")
	retry.LockWaitMS = record.Some(0)
	if _, err := insert(retry); err != nil || !retry.Replayed {
		t.Errorf("a retry ended with %v instead of the stored result", err)
	}
	release()

	const writers = maxWindowWrites + 100
	var wg sync.WaitGroup
	for range writers {
		wg.Go(func() {
			if _, err := insert(nil); err != nil {
				t.Errorf("a write behind the transaction failed: %v", err)
			}
		})
	}
	testenv.WaitFor(t, func() error {
		if waiting, q := n.SQL.Transactions().Waiting, n.gates.sql.Stats(); waiting != writers || q.Used != 0 {
			return fmt.Errorf("%d of %d writes wait for the lock, and the admission queue is %+v", waiting, writers, q)
		}
		return nil
	})
	if _, err := tx.Commit(ctx, nil); err != nil {
		t.Error(err)
	}
	wg.Wait()
	checkQueuesEmpty(t, n)
}

func TestLockWaitLimitsTheWaitForAdmission(t *testing.T) {
	t.Parallel()
	n, ctx := openAllModels(t), timeout(t)
	tx := beginTransaction(t, n, record.SQLDeferred)
	defer occupy(n.gates.sql)()
	_, err := tx.Exec(ctx, execOf("INSERT INTO t VALUES(1)"), &Write{LockWaitMS: record.Some(1)})
	if f, ok := errors.AsType[*fault.Error](err); !ok || f.SQLiteCode != "SQLITE_BUSY" || offsetOf(err) != n.Offset() {
		t.Errorf("the first write of a transaction ended with %v at offset %d, want a lock timeout", err, offsetOf(err))
	}
	_, err = n.SQL.Exec(ctx, execOf("INSERT INTO t VALUES(1)"), &Write{SQLLimits: record.SQLLimits{TimeoutMS: 1}})
	if f, ok := errors.AsType[*fault.Error](err); !ok || f.Message != sqlite.ErrTimeout.Message {
		t.Errorf("a statement with a timeout ended with %v, want %v", err, sqlite.ErrTimeout)
	}
}

func TestWindowFollowsTheCostOfWrites(t *testing.T) {
	t.Parallel()
	g := newWriteGate("a test", sqlWindow, func() int { return 0 })
	insert := execOf("INSERT INTO t VALUES(1)")
	p := &proposal{operations: []Operation{insert}, encoded: record.Encode(insert)}
	for _, c := range []struct {
		took   time.Duration
		window int64
	}{{sqlWindow / 10, 10}, {time.Minute, minWindowWrites}, {10 * time.Microsecond, maxWindowWrites}} {
		for range 200 {
			g.observe(c.took + time.Microsecond)
		}
		if window := int64(sqlWindow) / g.weight(p); window < c.window-1 || window > c.window {
			t.Errorf("the window holds %d writes of %v, want %d", window, c.took, c.window)
		}
	}

	n := openAllModels(t)
	before := n.gates.sql.average.Load()
	slow := execOf("INSERT INTO t SELECT count(*) FROM generate_series(1, 3000000)")
	if _, err := n.SQL.Exec(timeout(t), slow, nil); err != nil {
		t.Fatal(err)
	}
	if after := n.gates.sql.average.Load(); after == before {
		t.Errorf("a slow statement has left the estimated cost at %v", time.Duration(after))
	}
}

// turnCounter is a Meter that counts how often a request has waited for its turn.
type turnCounter struct {
	scanCounter
	turns int
}

func (m *turnCounter) Waited(time.Duration) { m.turns++ }

func TestSearchesWaitForTheirTurn(t *testing.T) {
	t.Parallel()
	n, ctx := openAllModels(t), timeout(t)
	holder, reader := beginTransaction(t, n, record.SQLImmediate), beginTransaction(t, n, record.SQLDeferred)
	nearest := &vector.Query{Vector: []float32{1}, K: 1}
	var m turnCounter
	r := Read{Meter: &m}
	holder.Meter, reader.Meter = &m, &m
	expect := func(what string, turns int, err error) {
		t.Helper()
		if err != nil || m.turns != turns {
			t.Errorf("%s has waited for %d turns, want %d; its error is %v", what, m.turns, turns, err)
		}
		m.turns = 0
		checkQueuesEmpty(t, n)
	}
	expect("a get", 0, errorOf(n.State.Get(ctx, "doc:c:1", r)))
	expect("a list with a prefix", 0, errorOf(n.State.List(ctx, "user:", "", 10, state.AllKeys, r)))
	expect("a get of a vector", 0, errorOf(n.Vectors.Get(ctx, "c", "1", r)))
	expect("a query of the lock's holder", 0, errorOf(holder.Query(ctx, sqlOf("SELECT 1"), false)))
	expect("a query of another transaction", 1, errorOf(reader.Query(ctx, sqlOf("SELECT 1"), false)))
	expect("a query", 1, errorOf(n.SQL.Query(ctx, sqlOf("SELECT 1"), r)))
	expect("a get of an index key", 1, errorOf(n.State.GetAll(ctx, []string{doc.KeyPrefix + "c:n:1"}, r)))
	expect("a list of index keys", 1, errorOf(n.State.List(ctx, doc.KeyPrefix, "", 10, state.AllKeys, r)))
	expect("a list of collections", 1, errorOf(n.Docs.List(ctx, r)))
	expect("a text search", 1, errorOf(n.Docs.Search(ctx, "c", &doc.Search{Text: &search.Query{}, Limit: 1}, r)))
	expect("a vector search", 1, errorOf(n.Vectors.Search(ctx, "c", nearest, r)))
	expect("a batch of searches", 1, errorOf(n.Vectors.SearchBatch(ctx, "c", []*vector.Query{nearest, nearest}, r)))
	expect("a find of vectors", 1, errorOf(n.Vectors.Find(ctx, "c", &vector.FindQuery{Limit: 1}, r)))
	_, err := n.Docs.Find(ctx, "c", &doc.Query{Limit: 1}, true, r)
	expect("a find", 1, err)
	_, err = n.write(ctx, &record.DocDelete{Collection: []byte("c"), Filter: []byte(`{"n":{"$in":[5]}}`)}, &Write{Meter: &m})
	expect("a delete by filter", 1, err)

	if _, _, err := n.SQL.Query(ctx, sqlOf("SELECT * FROM missing"), r); !fault.Is(err, fault.SQLite) {
		t.Errorf("a query of a missing table ended with %v", err)
	}
	checkQueuesEmpty(t, n)
}

func errorOf[A, B any](_ A, _ B, err error) error { return err }

// flushingSink is an SQLSink that is full after each row.
type flushingSink struct{ flush func() error }

func (flushingSink) Head(_, _ []string)         {}
func (flushingSink) Row([]record.SQLValue) bool { return true }
func (s flushingSink) Flush() error             { return s.flush() }

func TestWaitingForAClientHoldsNoSlot(t *testing.T) {
	t.Parallel()
	n, ctx := openAllModels(t), timeout(t)
	rows, err := n.SQL.Rows(ctx, nil, Read{})
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Close()
	flushes := 0
	err = rows.Stream(ctx, sqlOf("SELECT * FROM generate_series(1, 3)"), flushingSink{func() error {
		flushes++
		if n.gates.reads.Stats().Used != 0 {
			return errors.New("the query holds a slot while it waits for its client")
		}
		return nil
	}})
	if err != nil || flushes != 3 {
		t.Errorf("the stream has flushed %d of 3 rows, and ended with %v", flushes, err)
	}
}

func TestReadSlotsFitIntoTheMemory(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(64))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for memory, want := range map[int64]int{32 << 20: 2, 256 << 20: 8, 512 << 20: 16, 8 << 30: 63} {
		debug.SetMemoryLimit(memory)
		if got := readSlots(); got != want {
			t.Errorf("a node with %d MiB has %d slots, want %d", memory>>20, got, want)
		}
	}
}
