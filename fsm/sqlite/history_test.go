package sqlite

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// historySchema has small analyzed tables, because the plans for such tables depend the most on estimates.
const historySchema = `CREATE TABLE queues(id INTEGER PRIMARY KEY, name TEXT);
CREATE TABLE jobs(id INTEGER PRIMARY KEY, queue INT, status TEXT, priority INT, due INT);
CREATE TABLE places(id INTEGER PRIMARY KEY, zip INTEGER);
CREATE TABLE notes(id INTEGER PRIMARY KEY, job REFERENCES jobs ON DELETE SET NULL, body, size AS (length(body)));
CREATE INDEX notes_job ON notes(job);
INSERT INTO queues VALUES(1, 'mail'), (2, 'sms');
INSERT INTO jobs(queue, status, priority, due) SELECT 1+value%2, 'new', value*7%5, value*37%101 FROM generate_series(1, 200);
INSERT INTO places(zip) SELECT 6 - value FROM generate_series(1, 5);
INSERT INTO notes(job, body) SELECT value, value % 5 FROM generate_series(1, 20);
CREATE VIEW work AS SELECT j.*, q.name FROM jobs j JOIN queues q ON q.id = j.queue;
CREATE VIEW urgent AS SELECT * FROM work WHERE priority < 2;
CREATE VIEW named(a, b) AS SELECT * FROM queues UNION ALL SELECT * FROM places;
CREATE TABLE loops(a, b AS (c) STORED, c AS (b) STORED);
CREATE VIEW addresses AS SELECT * FROM places;
CREATE VIEW sized AS SELECT * FROM notes;
CREATE VIRTUAL TABLE words USING fts5(status, content=work, content_rowid=id);
CREATE TRIGGER work_u INSTEAD OF UPDATE ON work BEGIN UPDATE jobs SET status = new.status WHERE id = old.id; END;
CREATE TRIGGER work_d INSTEAD OF DELETE ON work BEGIN DELETE FROM jobs WHERE id = old.id; END;
CREATE TRIGGER urgent_u INSTEAD OF UPDATE ON urgent BEGIN UPDATE work SET status = new.status WHERE id = old.id; END;
CREATE TRIGGER addresses_u INSTEAD OF UPDATE ON addresses BEGIN UPDATE places SET zip = new.zip WHERE id = old.id; END;
CREATE TRIGGER sized_i INSTEAD OF INSERT ON sized BEGIN INSERT INTO notes(body) VALUES(new.body); END;
ANALYZE`

// The templates have one script on each line. {a|b} stands for either a or b, and $V for a view of the jobs.
const (
	historyQueries = `SELECT q.name, w.status FROM queues q LEFT JOIN $V w ON w.queue = q.id AND w.id {=|>} 5
SELECT * FROM (SELECT DISTINCT queue FROM $V LIMIT {1|1000}), {addresses|sized} LIMIT 3
SELECT count(*) FROM {addresses|sized|named|words|pragma_table_list|sqlite_schema|scratch}
PRAGMA table_xinfo({work|urgent|addresses|sized})
PRAGMA {table_list|quick_check|foreign_key_check}
SELECT 1; {CREATE INDEX extra ON places(zip)|DROP VIEW sized}`

	historyWrites = `{|||EXPLAIN QUERY PLAN }UPDATE $V SET status = '{a|b|c}' WHERE id = (SELECT id FROM jobs WHERE queue = $V.queue AND due < {50|?} ORDER BY priority LIMIT 1) RETURNING id
DELETE FROM work WHERE id = (SELECT id FROM jobs WHERE queue = work.queue AND due < {90|?} ORDER BY priority LIMIT 1) RETURNING id
UPDATE $V SET status = p.zip FROM places p WHERE p.id = $V.priority AND $V.id < 9
UPDATE addresses SET zip = {'02134'|'1.50'|3} WHERE id = {1|2} RETURNING zip
INSERT INTO {notes|sized}(body) SELECT w.status FROM queues q LEFT JOIN $V w ON w.queue = q.id AND w.id = {5|?}
{||EXPLAIN QUERY PLAN }INSERT INTO notes(body) SELECT n.id FROM places p, notes n WHERE p.zip {=|>} n.body LIMIT 4 RETURNING body
INSERT OR {ROLLBACK|ABORT|REPLACE} INTO queues VALUES({1|3}, 'push')
INSERT INTO {words(words) VALUES('rebuild')|loops VALUES(1)|notes(body) SELECT b FROM named, loops}`

	historyDefinitions = `DROP TABLE places; CREATE TABLE places(id INTEGER PRIMARY KEY, zip {TEXT|INTEGER|REAL}); INSERT INTO places(zip) VALUES(2), (1); UPDATE addresses SET zip = '02134' RETURNING zip
ALTER TABLE {jobs|places|notes} {ADD COLUMN more TEXT|ADD COLUMN more AS (id + 1)|DROP COLUMN more}
CREATE {|UNIQUE }INDEX extra ON {places(zip)|queues(name)|notes(body)|jobs(queue, due)}
CREATE INDEX extra ON places({zip COLLATE missing|raise(IGNORE)|abs(zip)})
DROP {INDEX extra|INDEX extra|TABLE loops|TRIGGER work_d}
ALTER TABLE loops RENAME {TO knots|a TO z}
CREATE {TABLE spare(a UNIQUE, b REFERENCES places)|TRIGGER spare AFTER INSERT ON notes BEGIN SELECT * FROM work; END}
CREATE {|TEMP }VIEW scratch AS SELECT * FROM {$V|sized|scratch|missing}
CREATE TEMP TABLE places(id, zip TEXT)
DROP VIEW scratch
ANALYZE {||places|sqlite_schema}
INSERT INTO sqlite_stat1 VALUES('$V', NULL, '{1|100000}')`
)

var alternatives = regexp.MustCompile(`\{[^}]*\}`)

// generator makes the statements of a history.
type generator struct{ *rand.Rand }

func (g generator) pick(options ...string) string { return options[g.IntN(len(options))] }

func (g generator) expand(templates string) string {
	template := strings.ReplaceAll(g.pick(strings.Split(templates, "\n")...), "$V", g.pick("work", "urgent"))
	return alternatives.ReplaceAllStringFunc(template, func(group string) string {
		return g.pick(strings.Split(strings.Trim(group, "{}"), "|")...)
	})
}

func (g generator) write() string {
	return g.expand(g.pick(historyWrites, historyWrites, historyWrites, historyWrites, historyDefinitions))
}

// query returns what a client may send as a query, whether or not it is one.
func (g generator) query() string {
	if g.IntN(3) > 0 {
		return g.expand(historyQueries)
	}
	return g.pick("", "EXPLAIN ", "/**/ explain query plan ") + g.expand(g.pick(historyWrites, historyDefinitions))
}

func (g generator) record(t *testing.T) *record.SQLExec {
	script := g.write()
	for g.IntN(4) == 0 {
		script += "; " + g.write()
	}
	statements, err := syntax.Split(script)
	if err != nil {
		t.Fatal(err)
	}
	for i, s := range statements {
		if strings.Contains(string(s.SQL), "?") {
			statements[i].Params = record.NewSQLParams(record.SQLValue{Type: record.SQLInteger, Int: g.Int64N(100)})
		}
	}
	return record.NewSQLScript(statements...)
}

// rehearse runs a record on trial, as a leader does. The caller must end the rehearsal.
func (w *twin) rehearse(x *record.SQLExec) *Rehearsal {
	h, err := w.Rehearse(0)
	w.must(err)
	h.Run(&Request{Records: [][]byte{record.Encode(x)}, Format: record.FormatVersioned})
	return h
}

func (w *twin) openLane() *Lane {
	l := w.OpenLane(nil, false)
	w.must(w.StartLane())
	return l
}

// ask sends a query to a transaction. Many generated queries are refused.
func (w *twin) ask(l *Lane, sql string) {
	_, _ = l.Query(w.t.Context(), &Query{SQLStatement: record.SQLStatement{SQL: []byte(sql)}})
}

func stepOf(x *record.SQLExec) Step {
	return Step{Op: record.StepExec, Exec: record.Encode(x), Format: record.FormatVersioned}
}

// workAlone does something that no other node does and that is rolled back: a rehearsal, a draft or a query. It returns
// a description.
func (w *twin) workAlone(g generator) string {
	x, query := g.record(w.t), g.query()
	if g.IntN(3) == 0 {
		w.must(w.rehearse(x).End())
		return fmt.Sprintf("the rehearsal of %q", record.Encode(x))
	}
	l := w.openLane()
	if g.IntN(2) == 0 {
		l.Add(stepOf(x))
		w.must(l.Wait(w.t.Context()))
		query = fmt.Sprintf("the draft %q", record.Encode(x))
	} else {
		w.ask(l, query)
	}
	w.must(w.RollbackLane())
	return query
}

// commitTransaction runs and commits a generated transaction. It calls between before each step.
func (w *twin) commitTransaction(index uint64, g generator, between func(*Lane)) {
	l := w.openLane()
	l.Add(Step{Op: record.StepSavepoint, Format: record.FormatVersioned})
	for i := range 1 + g.Uint64N(5) {
		between(l)
		step := stepOf(g.record(w.t))
		if g.IntN(8) == 0 {
			step = Step{Op: record.StepRollbackTo, Format: record.FormatVersioned}
		}
		l.Add(step)
		o, err := l.Outcome(w.t.Context(), 2+i)
		w.must(err)
		fmt.Fprintf(&w.answered, "step %q: %q\n", step.Exec, o.Result)
	}
	f, err := w.CommitLane(&w.change, index)
	w.must(err)
	fmt.Fprintln(&w.answered, "commit:", f)
}

// applyHistory applies the entry with the given index of a generated history, and returns its transcript. If busy is
// set, the store also does work of its own.
func (w *twin) applyHistory(seed, index uint64, busy bool) string {
	shared, own := generator{rand.New(rand.NewPCG(seed, index))}, generator{rand.New(rand.NewPCG(^seed, index))}
	w.answered.Reset()
	for busy && own.IntN(3) > 0 {
		w.workAlone(own)
	}
	w.begin(index)
	if shared.IntN(3) == 0 {
		w.commitTransaction(index, shared, func(l *Lane) {
			for busy && own.IntN(2) > 0 {
				w.ask(l, own.query())
			}
		})
	} else {
		for range 1 + shared.IntN(3) {
			w.exec(index, shared.record(w.t), false)
		}
	}
	w.end(index)
	if index%10 == 0 {
		w.digest()
	}
	return w.answered.String()
}

func openHistory(t *testing.T, forgets bool) *twin {
	w := openTwin(t, "", forgets)
	if w.entry(1, historySchema); len(w.refusals) > 0 {
		t.Fatalf("the schema is refused: %q", w.refusals)
	}
	return w
}

var historyTime = flag.Duration("history-time", 0, "how long TestHistories tries further seeds")

// TestHistories runs generated histories on three stores: one that only applies them, one that also rehearses, drafts
// and queries, and one that opens a new connection for each entry. All must have the same results, events and data.
func TestHistories(t *testing.T) {
	t.Parallel()
	const entries = 40
	seeds := testenv.Sample[uint64](1, 4)
	end := time.Now().Add(*historyTime)
	for seed := uint64(0); (seed < seeds || time.Now().Before(end)) && !t.Failed(); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			follower, leader, restarted := openHistory(t, false), openHistory(t, false), openHistory(t, true)
			for index := uint64(2); index <= entries; index++ {
				want := follower.applyHistory(seed, index, false)
				if got := leader.applyHistory(seed, index, true); got != want {
					t.Fatalf("entry %d:\n%s\nafter work of its own:\n%s", index, want, got)
				}
				if got := restarted.applyHistory(seed, index, false); got != want {
					t.Fatalf("entry %d:\n%s\non a new connection:\n%s", index, want, got)
				}
			}
		})
	}
}

// TestUpgradeRemovesEstimates checks that what an older record has left on one connection does not affect later records.
func TestUpgradeRemovesEstimates(t *testing.T) {
	t.Parallel()
	const tables = `CREATE TABLE few AS SELECT value AS a FROM generate_series(1, 5);
		CREATE TABLE many AS SELECT value AS b FROM generate_series(1, 20); ANALYZE`
	compareTwins(t, 1, func(w *twin) {
		for i, script := range []string{tables, "CREATE INDEX i ON few(raise(IGNORE))"} {
			index := uint64(i + 1)
			w.begin(index)
			w.change.Format = record.FormatKeptEstimates - 1
			w.script(index, script)
			w.end(index)
		}
		w.entry(3, "CREATE TABLE pairs AS SELECT a, b FROM few, many")
	})
}

// TestRepeatIgnoresUndoneStatistics runs entries in which an ANALYZE is undone, and a rollback makes a record run again
// whose plan depends on the statistics.
func TestRepeatIgnoresUndoneStatistics(t *testing.T) {
	t.Parallel()
	const (
		// The first ANALYZE changes the schema, so SQLite itself would unload its statistics.
		tables = `CREATE TABLE few(a UNIQUE); INSERT INTO few SELECT value FROM generate_series(1, 5);
			CREATE TABLE many AS SELECT value AS b FROM generate_series(1, 200); CREATE TABLE pairs(a, b); ANALYZE pairs`
		join     = "INSERT INTO pairs SELECT a, b FROM many, few; INSERT INTO pairs SELECT a, b FROM few, many"
		rollback = "INSERT OR ROLLBACK INTO few VALUES(1)"
	)
	for name, test := range map[string]struct {
		refusals int
		records  func(*twin)
	}{
		"by the rollback": {1, func(w *twin) {
			w.script(2, join)
			w.script(2, "ANALYZE; "+rollback)
		}},
		"by a refusal": {2, func(w *twin) {
			w.script(2, "ANALYZE; INSERT INTO few VALUES(1)")
			w.script(2, join)
			w.script(2, rollback)
		}},
		"by a failed transaction": {1, func(w *twin) {
			w.must(w.runner.Savepoint())
			w.script(2, "ANALYZE")
			w.must(w.runner.Undo())
			w.script(2, join)
			w.script(2, rollback)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			compareTwins(t, test.refusals, func(w *twin) {
				w.entry(1, tables)
				w.begin(2)
				test.records(w)
				w.end(2)
			})
		})
	}
}
