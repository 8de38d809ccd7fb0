package check

import (
	"strings"
	"testing"
	"time"
)

// ledgerStream has three commits on the ledger, of which the last also writes a key.
const ledgerStream = `{"offset":1,"ts_ms":1000,"type":"sql_executed","data":{"changes":[{"table":"postings","rowid":1},{"table":"accounts","rowid":1},{"table":"postings","rowid":2}]}}
{"offset":2,"ts_ms":1010,"type":"sql_executed","data":{"changes":[{"table":"postings","rowid":3},{"table":"postings","rowid":4}]}}
{"offset":3,"ts_ms":1020,"tx":[3,4],"type":"sql_executed","data":{"changes":[{"table":"postings","rowid":5},{"table":"postings","rowid":6}],"rows_affected":2}}
{"offset":4,"ts_ms":1020,"tx":[3,4],"type":"state_updated","data":{"key":"k","revision":1,"value":"a"}}`

// The states of the ledger at offsets 1 and 2.
var (
	afterFirst  = Accounts{{-5, " 1", 0}, {5, " 2", 0}}
	afterSecond = Accounts{{-5, " 1", 0}, {3, " 2 3", 0}, {2, " 4", 0}}
)

// These are the indexes of the operations in ledgerHistory.
const (
	writer = iota
	unknownWriter
	reader
	rolledBack
	withKey
)

// ledgerHistory returns a history that is consistent with ledgerStream.
func ledgerHistory() []Op {
	ms := time.Millisecond
	second, undone := []Posting{{3, 1, -2, 0, 0}, {4, 2, 2, 0, 0}}, []Posting{{7, 3, 9, 0, 0}}
	return []Op{
		writer: {Call: 1 * ms, End: 2 * ms, Outcome: Done, Offset: 1, Transaction: &Transaction{Postings: []Posting{{1, 0, -5, 0, 0}, {2, 1, 5, 0, 0}}, Queries: []Query{{}}}},
		unknownWriter: {Call: 3 * ms, End: 6 * ms, Outcome: Unknown, Transaction: &Transaction{
			Postings: second, First: 1, Last: 1, Queries: []Query{{Saw: afterFirst}, {Own: second, Saw: afterSecond}},
		}},
		reader: {Call: 4 * ms, End: 7 * ms, Outcome: Never, Transaction: &Transaction{First: 1, Last: 2, Queries: []Query{{Saw: afterFirst}, {Saw: afterFirst}}}},
		rolledBack: {Call: 8 * ms, End: 9 * ms, Outcome: Never, Transaction: &Transaction{
			Postings: undone, First: 2, Last: 2, Queries: []Query{{Own: undone, Saw: Accounts{{-5, " 1", 0}, {3, " 2 3", 0}, {2, " 4", 0}, {9, " 7", 0}}}},
		}},
		withKey: {
			Call: 10 * ms, End: 11 * ms, Outcome: Done, Offset: 4, Writes: []Write{{Name: "k", Value: `"a"`}},
			Transaction: &Transaction{Postings: []Posting{{5, 0, -1, 0, 0}, {6, 3, 1, 0, 0}}},
		},
	}
}

func TestGoodLedgerHistory(t *testing.T) {
	if got := violations(ledgerHistory(), events(t, ledgerStream)); len(got) > 0 {
		t.Error(got)
	}
}

func TestBadLedgerHistories(t *testing.T) {
	const uncommitted = "read no committed state"
	for name, tt := range map[string]struct {
		op     int
		change func(*Op, *Transaction)
		want   string // part of the expected violation
	}{
		"a lost update":                 {unknownWriter, func(_ *Op, t *Transaction) { t.Queries[0].Saw = Accounts{} }, "the state before its commit"},
		"a writer misses its own write": {unknownWriter, func(_ *Op, t *Transaction) { t.Queries[1].Saw = afterFirst }, "the state before its commit"},
		"a read of half a transfer":     {reader, func(_ *Op, t *Transaction) { t.Queries = []Query{{Saw: Accounts{{-5, " 1", 0}, {3, " 2 3", 0}}}} }, uncommitted},
		"a read before the commit":      {reader, func(_ *Op, t *Transaction) { t.Last, t.Queries = 1, []Query{{Saw: afterSecond}} }, uncommitted},
		"a read that does not repeat":   {reader, func(_ *Op, t *Transaction) { t.Queries[1].Saw = afterSecond }, uncommitted},
		"a snapshot before the begin":   {reader, func(_ *Op, t *Transaction) { t.First = 2 }, uncommitted},
		"a list in another order":       {rolledBack, func(_ *Op, t *Transaction) { t.Queries[0].Saw[1].List = " 3 2" }, uncommitted},
		"a read of an undone savepoint": {rolledBack, func(_ *Op, t *Transaction) { t.Queries[0].Own = nil }, uncommitted},
		"another random number":         {unknownWriter, func(_ *Op, t *Transaction) { t.Postings[0].Random = 1 }, "the state before its commit"},
		"a wrong time":                  {writer, func(_ *Op, t *Transaction) { t.Postings[0].Now = 60_000 }, "after the history began"},
		"a stale begin":                 {reader, func(op *Op, _ *Transaction) { op.Call, op.End = time.Second, time.Second }, "is older than"},
		"a commit is lost":              {rolledBack, func(op *Op, _ *Transaction) { op.Outcome, op.Offset = Done, 3 }, "is lost"},
		"a commit at another offset":    {writer, func(op *Op, _ *Transaction) { op.Offset = 2 }, "is lost"},
		"a rollback has happened":       {unknownWriter, func(op *Op, _ *Transaction) { op.Outcome = Never }, "happened at 2"},
		"a refused one has happened":    {withKey, func(op *Op, _ *Transaction) { op.Outcome, op.Writes = Refused, nil }, "happened at 4"},
		"an undone savepoint commits":   {writer, func(_ *Op, t *Transaction) { t.Postings = t.Postings[:1] }, "exactly the postings [1 2]"},
		"a commit in part":              {unknownWriter, func(_ *Op, t *Transaction) { t.Postings = append(t.Postings, Posting{ID: 8}) }, "exactly the postings [3 4]"},
		"postings without their key":    {withKey, func(op *Op, _ *Transaction) { op.Outcome, op.Writes[0].Value = Unknown, `"z"` }, "happened in part"},
	} {
		t.Run(name, func(t *testing.T) {
			ops := ledgerHistory()
			tt.change(&ops[tt.op], ops[tt.op].Transaction)
			if got := strings.Join(violations(ops, events(t, ledgerStream)), "\n"); !strings.Contains(got, tt.want) {
				t.Errorf("the checkers say %q, which has no %q", got, tt.want)
			}
		})
	}
}

func TestUnknownCommitHappensTwice(t *testing.T) {
	all := events(t, ledgerStream)
	again := all[1]
	again.Offset = 5
	if v := Serializable(ledgerHistory(), append(all, again)); !strings.Contains(v.String(), "happened again at 5") {
		t.Error(v)
	}
}

// TestJoinLedger checks a history in which a restore has rolled the ledger back to offset 1. Reads of the
// undone commits must be tolerated if they happened before the restore, and reported if they happened after
// it.
func TestJoinLedger(t *testing.T) {
	epochs := []Epoch{{Events: events(t, ledgerStream)[:1]}, {Begin: 1000}}
	later := Op{Outcome: Never, Transaction: &Transaction{First: 1000, Last: 1000, Queries: []Query{{Saw: afterFirst}}}}
	ops := append(ledgerHistory(), later)
	if v := Serializable(Join(ops, epochs)); v.Violated > 0 {
		t.Error(v)
	}
	later.Transaction.Queries[0].Saw = afterSecond
	if v := Serializable(Join(ops, epochs)); v.Violated != 1 {
		t.Errorf("a read of what the restore has undone: %v", v)
	}
}
