package fsm_test

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// sqlClient is a simulated client. It has one request in flight at a time, and tracks the rows that its
// transaction must see.
type sqlClient struct {
	call  *sqlCall
	then  func(res *record.Result) // called if the request succeeds
	id    uint64                   // the id of the open transaction, or 0
	seen  []int                    // the committed rows that the transaction sees; nil means the latest
	rows  []int                    // the rows that the transaction has inserted
	marks []int                    // len(rows) at each savepoint
}

// sqlModel runs random clients. It derives the expected rows of the SQL table only from the results that the
// clients receive.
type sqlModel struct {
	*sqlLog
	random    *rand.Rand
	values    int
	committed map[uint64][]int // the inserted rows, keyed by the offset of their commit
}

func (m *sqlModel) table() []int {
	rows := []int{}
	for _, offset := range slices.Sorted(maps.Keys(m.committed)) {
		rows = append(rows, m.committed[offset]...)
	}
	return rows
}

func spaced(rows []int) string { return strings.Trim(fmt.Sprint(rows), "[]") }

// request returns the next request of a client, and what to do if it succeeds.
func (m *sqlModel) request(c *sqlClient) (record.Record, func(*record.Result)) {
	m.values++
	value, n := m.values, m.random.IntN(12)
	insert := insertAfter(value, []int{1, 1, 1, 15_000, slowCount}[m.random.IntN(5)])
	commit := func(res *record.Result) { m.committed[res.Offset] = []int{value} }
	switch nothing := func(*record.Result) {}; {
	case c.id == 0 && n < 3:
		return sqlExec(insert), commit
	case c.id == 0 && n < 5:
		lock := &record.StatePut{Key: []byte("k"), Value: []byte("1"), IfRevision: record.Some(0), TTL: record.Some(0)}
		return &record.Tx{Operations: [][]byte{record.Encode(sqlExec(insert)), record.Encode(lock)}}, commit
	case c.id == 0:
		mode := []record.SQLMode{record.SQLImmediate, record.SQLImmediate, record.SQLDeferred}[n%3]
		return &record.SQLBegin{Mode: mode, TimeoutMS: 200}, func(res *record.Result) { *c = sqlClient{id: res.Transaction} }
	case n < 4:
		return sqlStep(c.id, record.StepExec, insert), func(*record.Result) { c.rows = append(c.rows, value) }
	case n == 4:
		// This statement is accepted into the log, but fails with an integer overflow when it runs.
		return sqlStep(c.id, record.StepExec, "INSERT INTO t VALUES (0), (abs(1 << 63))"), nothing
	case n == 5:
		return sqlStep(c.id, record.StepSavepoint, "s"), func(*record.Result) { c.marks = append(c.marks, len(c.rows)) }
	case n == 6:
		return sqlStep(c.id, record.StepRollbackTo, "s"), func(*record.Result) { c.rows = c.rows[:c.marks[len(c.marks)-1]] }
	case n < 9:
		return sqlStep(c.id, record.StepRead, ""), func(*record.Result) { m.read(c) }
	case n == 9:
		return sqlStep(c.id, record.StepRollback, ""), func(*record.Result) { c.id = 0 }
	}
	return sqlStep(c.id, record.StepCommit, ""), func(res *record.Result) {
		if c.id = 0; len(c.rows) == 0 {
			return
		}
		if c.seen != nil && !slices.Equal(c.seen, m.table()) {
			m.t.Fatalf("a transaction commits that has read %v of %v", c.seen, m.table())
		}
		m.committed[res.Offset] = c.rows
	}
}

func (m *sqlModel) read(c *sqlClient) {
	if _, open := m.f.SQLTransaction(c.id, nil).Timeout(); !open {
		return // The transaction has timed out in the same entry.
	}
	if c.seen == nil {
		c.seen = m.table()
	}
	if got, want := m.list(m.f, c.id), spaced(slices.Concat(c.seen, c.rows)); got != want {
		m.t.Fatalf("a transaction reads %q, want %q", got, want)
	}
}

// step applies an entry with the requests of some clients.
func (m *sqlModel) step(clients []*sqlClient) {
	m.now += m.random.Int64N(30)
	records := []interface{ Append([]byte) []byte }{&record.StateExpire{Max: uint64(m.random.IntN(2))}}
	for _, c := range clients {
		if c.call == nil && m.random.IntN(2) == 0 {
			var r record.Record
			r, c.then = m.request(c)
			c.call = m.call(r, 100)
			records = append(records, c.call)
		}
	}
	m.apply(slices.Insert(records, m.random.IntN(len(records)), interface{ Append([]byte) []byte }(m.advance()))...)
	answered := slices.DeleteFunc(slices.Clone(clients), func(c *sqlClient) bool { return c.call == nil || c.call.done() == nil })
	order := func(c *sqlClient) uint64 {
		request, err := record.DecodeVersioned(c.call.Record)
		if err != nil {
			m.t.Fatal(err)
		}
		if step, err := record.DecodeSQLStep(request.Record); err == nil && step.Op == record.StepRead {
			return math.MaxUint64 // Sort queries last, because a query sees the effects of the whole entry.
		}
		return c.call.result.Offset
	}
	slices.SortFunc(answered, func(a, b *sqlClient) int { return cmp.Compare(order(a), order(b)) })
	for _, c := range answered {
		res, then := c.call.result, c.then
		if c.call = nil; res.Fault == nil {
			then(res)
		} else if res.Fault.Code == fault.TransactionEnded {
			c.id = 0
		}
	}
}

// TestSQLTransactionsModel checks that random transactions are serializable. The results must be the same
// on a node that restarts with its database ahead of the log, and on a node that installs snapshots,
// whichever transactions are open at those moments.
func TestSQLTransactionsModel(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		// Odd seeds start in an older record format, and upgrade halfway.
		format := []uint64{record.FormatVersioned, record.FormatSQLLimits, record.FormatVersioned, record.FormatGroups}[seed]
		m := &sqlModel{sqlLog: newSQLLogOf(t, format, onDisk(t.TempDir())), random: rand.New(rand.NewPCG(seed, 0)), committed: map[uint64][]int{}}
		clients := []*sqlClient{{}, {}, {}, {}}
		dir := t.TempDir()
		restarting, installing := open(t, onDisk(dir)), opened(t, inMemory())
		var own []byte
		ownAt, applied := 0, 0
		for round := range 12 {
			if round == 6 {
				m.format = record.FormatVersioned
			}
			for range 1 + m.random.IntN(15) {
				m.step(clients)
			}
			m.replay(restarting, applied)
			if round%2 == 0 {
				m.replay(installing, applied)
			} else {
				restore(t, installing, snapshot(t, m.f))
			}
			if applied = len(m.entries); m.random.IntN(3) == 0 {
				own, ownAt = snapshot(t, restarting), applied
			}
			closeFSM(t, restarting)
			if restarting = open(t, onDisk(dir)); own != nil {
				restore(t, restarting, own)
			}
			m.replay(restarting, ownAt)
			if got, want := m.list(m.f, 0), spaced(m.table()); got != want {
				t.Fatalf("seed %d: the rows are %q, want %q", seed, got, want)
			}
		}
		want := checksum(t, m.f, uint64(applied+1))
		for _, f := range []*fsm.FSM{restarting, installing} {
			if got := checksum(t, f, want.Index); got != want {
				t.Errorf("seed %d: checksum %+v, want %+v", seed, got, want)
			}
		}
		closeFSM(t, restarting)
		if len(m.committed) < 3 {
			t.Errorf("seed %d: only %d commits", seed, len(m.committed))
		}
	}
}
