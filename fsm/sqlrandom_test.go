package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqltx"
)

const insertRandom = "INSERT INTO t VALUES (hex(randomblob(16)))"

// A pendingDraw leaves a log in some state, and returns a function that goes on to store random values in the table t.
type pendingDraw func(l *sqlLog) (finish func(*sqlLog))

func pendingDraws() map[string]pendingDraw {
	begin := func(l *sqlLog, mode record.SQLMode) uint64 {
		return l.do(&record.SQLBegin{Mode: mode, TimeoutMS: 1600}).done().Transaction
	}
	later := func(way sqlWay, script string) pendingDraw {
		return func(*sqlLog) func(*sqlLog) { return func(l *sqlLog) { way(l, l.format, script) } }
	}
	queued := func(sql string) pendingDraw {
		return func(l *sqlLog) func(*sqlLog) {
			holder := begin(l, record.SQLImmediate)
			l.do(sqlExec(sql))
			return func(l *sqlLog) {
				l.do(sqlStep(holder, record.StepRollback, ""))
				l.apply(l.advance())
				l.apply(l.advance())
			}
		}
	}
	logged := func(mode record.SQLMode) pendingDraw {
		return func(l *sqlLog) func(*sqlLog) {
			id := begin(l, mode)
			l.do(sqlStep(id, record.StepSavepoint, "s"))
			return func(l *sqlLog) {
				l.do(sqlStep(id, record.StepExec, insertRandom))
				l.do(sqlStep(id, record.StepCommit, ""))
			}
		}
	}
	return map[string]pendingDraw{
		"script":            later(asScript, insertRandom),
		"slow script":       later(asSlowScript, insertRandom),
		"operation of a Tx": later(inTx, insertRandom),
		"new transaction":   later(inOpenTransaction, insertRandom),
		"default":           later(asScript, "CREATE TABLE d(a DEFAULT (random())); INSERT INTO d DEFAULT VALUES; INSERT INTO t SELECT a FROM d"),
		"trigger":           later(asScript, "CREATE TABLE d(a); CREATE TRIGGER g AFTER INSERT ON d BEGIN "+insertRandom+"; END; INSERT INTO d VALUES (1)"),
		"row id":            later(asScript, "CREATE TABLE d(a); INSERT INTO d(rowid) VALUES (9223372036854775807), (NULL); INSERT INTO t SELECT min(rowid) FROM d"),

		"queued request":       queued(insertRandom),
		"queued slow request":  queued(fmt.Sprintf("INSERT INTO t SELECT random() FROM (SELECT sum(value) FROM generate_series(0, %d))", slowCount)),
		"open transaction":     logged(record.SQLImmediate),
		"deferred transaction": logged(record.SQLDeferred),
		"draft": func(l *sqlLog) func(*sqlLog) {
			id := begin(l, record.SQLImmediate)
			return func(l *sqlLog) {
				d := &drafting{sqlLog: l, id: id, after: sqltx.Start(id)}
				d.draft(record.StepExec, insertRandom)
				d.send(record.StepCommit, "", d.handle().Drafts()...)
			}
		},
	}
}

// fork returns a log that continues on a new node, which is restored from a snapshot of l. Its later entries get the
// same times and positions as those of l, but other secrets.
func (l *sqlLog) fork() *sqlLog {
	other := *l
	other.f, other.luck = opened(l.t, inMemory()), l.luck+1
	other.entries, other.results = l.entries[:len(l.entries):len(l.entries)], l.results[:len(l.results):len(l.results)]
	restore(l.t, other.f, snapshot(l.t, l.f))
	return &other
}

// TestSnapshotDoesNotPredictRandomValues continues a log and a copy of it with the same requests at the same times.
// Their values must differ from record.FormatSecrets on, and must be equal before. In either format, a node that
// follows the log from its start or from the snapshot must get the values of that log.
func TestSnapshotDoesNotPredictRandomValues(t *testing.T) {
	t.Parallel()
	for name, prepare := range pendingDraws() {
		for _, format := range []uint64{record.FormatSecrets - 1, record.FormatSecrets} {
			t.Run(fmt.Sprint(name, " ", format), func(t *testing.T) {
				l := newSQLLogOf(t, format, inMemory())
				finish := prepare(l)
				guess, restored, restoredAt := l.fork(), l.fork().f, len(l.entries)
				finish(l)
				finish(guess)
				want, guessed := l.list(l.f, 0), guess.list(guess.f, 0)
				if want == "" || guessed == "" || (guessed == want) != (format < record.FormatSecrets) {
					t.Errorf("the log has stored %q, and its copy %q", want, guessed)
				}
				replayed := opened(t, inMemory())
				l.replay(replayed, 0)
				l.replay(restored, restoredAt)
				if a, b := l.list(replayed, 0), l.list(restored, 0); a != want || b != want {
					t.Errorf("the log has stored %q, a replay %q, and a restored node %q", want, a, b)
				}
			})
		}
	}
}

// TestSnapshotKeepsUncommittedValues restores a node while SQL that has drawn random values holds the write lock.
func TestSnapshotKeepsUncommittedValues(t *testing.T) {
	d := newDrafting(t)
	d.after = d.answer(d.id, d.send(record.StepExec, insertRandom)).Position
	d.draft(record.StepExec, insertRandom)
	d.send(record.StepKeepAlive, "", d.handle().Drafts()...)
	want := d.list(d.f, d.id)
	if restored := d.fork(); restored.list(restored.f, d.id) != want {
		t.Errorf("the transaction has written %s, and sees %s after a restore", want, restored.list(restored.f, d.id))
	}
	d.send(record.StepCommit, "")
	d.do(sqlExec(fmt.Sprintf("INSERT INTO t SELECT random() FROM (SELECT sum(value) FROM generate_series(0, %d))", slowCount)))
	restored, restoredAt := d.fork().f, len(d.entries)
	d.apply(d.advance())
	d.replay(restored, restoredAt)
	if got, want := d.list(restored, 0), d.list(d.f, 0); got != want || len(strings.Fields(want)) != 3 {
		t.Errorf("after a slow request, the rows are %s, and %s on the restored node", want, got)
	}
}

// TestSimultaneousRetryOfADraft logs a retry with the same time as the draft of the first attempt. The two runs have
// different random values, so the node must not take one for the other.
func TestSimultaneousRetryOfADraft(t *testing.T) {
	d := newDrafting(t)
	start := d.after
	d.draft(record.StepExec, insertRandom)
	d.after = start
	d.after = d.answer(d.id, d.send(record.StepExec, insertRandom)).Position
	seen := d.list(d.f, d.id)
	d.send(record.StepCommit, "")
	d.wantEverywhere(seen)
}

// TestRequestsOfAnEntryDrawDifferentValues checks that requests do not share their numbers because they share a secret.
func TestRequestsOfAnEntryDrawDifferentValues(t *testing.T) {
	t.Parallel()
	l := newSQLLog(t)
	insert := sqlExec(insertRandom)
	l.apply(l.call(insert, 1000), l.call(insert, 1000), l.call(tx(insert, insert), 1000))
	for l.f.SQLTransactions().Stats().Waiting > 0 || l.f.SQLTransactions().Stats().Locked {
		l.apply(l.advance())
	}
	id := l.do(&record.SQLBegin{TimeoutMS: 1000}).done().Transaction
	step := sqlStep(id, record.StepExec, insertRandom)
	l.apply(l.call(step, 1000), l.call(step, 1000))
	values := map[string]bool{}
	for value := range strings.FieldsSeq(l.list(l.f, id)) {
		values[value] = true
	}
	if len(values) != 6 {
		t.Errorf("six statements have stored %v", values)
	}
}

// TestEntriesGetSecretsWithTheFormat checks that the leader adds secrets exactly when all members understand them.
func TestEntriesGetSecretsWithTheFormat(t *testing.T) {
	t.Parallel()
	l := newSQLLogOf(t, record.FormatSecrets-1, inMemory())
	secretOf := func(rec []byte) record.Secret {
		e, err := record.DecodeEntry(l.f.EncodeEntry(nil, 1, 0, [][]byte{rec}))
		if err != nil {
			t.Fatal(err)
		}
		return e.Secret
	}
	if !secretOf(l.call(sqlExec(insertRandom), 1000).Append(nil)).IsZero() {
		t.Error("an entry has a secret before the format has risen")
	}
	l.format = record.FormatSecrets
	first := l.call(sqlExec(insertRandom), 1000)
	if secretOf(first.Append(nil)).IsZero() {
		t.Error("the entry that raises the format has no secret")
	}
	l.apply(first)
	advance := record.Encode(&record.SQLAdvance{})
	if a, b := secretOf(advance), secretOf(advance); a.IsZero() || a == b {
		t.Errorf("later entries have the secrets %x and %x", a, b)
	}
}
