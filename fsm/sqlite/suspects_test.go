package sqlite

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

const keysOff = "PRAGMA foreign_keys=OFF"

// keyStore runs transactions in one record format.
type keyStore struct {
	*twin
	format uint64
	index  uint64
}

func openKeyStore(t *testing.T, format uint64, schema string) *keyStore {
	t.Helper()
	s := &keyStore{twin: openTwin(t, "", false), format: format}
	if refusal := s.request(schema); refusal != "" {
		t.Fatalf("%s: %s", schema, refusal)
	}
	return s
}

// request runs the statements as one record, and returns its refusal.
func (s *keyStore) request(statements ...string) string {
	s.index++
	s.refusals = nil
	s.answered.Reset()
	s.begin(s.index)
	s.change.Format = s.format
	s.script(s.index, strings.Join(statements, ";\n"))
	s.end(s.index)
	return strings.Join(s.refusals, "")
}

// transaction runs each statement as a step of an open transaction, and returns the refusal of the commit. The
// statements SAVEPOINT and ROLLBACK TO refer to the innermost savepoint. RECONNECT repeats the transaction on a new
// connection, as a node may do at any time.
func (s *keyStore) transaction(statements ...string) string {
	s.index++
	s.begin(s.index)
	s.change.Format = s.format
	l := s.OpenLane(nil, false)
	s.must(s.StartLane())
	var depth uint64
	for _, sql := range statements {
		switch {
		case sql == "SAVEPOINT":
			l.Add(Step{Op: record.StepSavepoint, Depth: depth, Format: s.format})
			depth++
		case sql == "ROLLBACK TO" && depth > 0:
			l.Add(Step{Op: record.StepRollbackTo, Depth: depth - 1, Format: s.format})
		case sql == "RECONNECT":
			s.must(l.Wait(s.t.Context()))
			session := <-l.session
			s.must(session.w.reconnect())
			l.session <- session
		case sql != "ROLLBACK TO":
			x := record.NewSQLScript(record.SQLStatement{SQL: []byte(sql)})
			s.must(syntax.Plan(x, true))
			l.Add(Step{Op: record.StepExec, Exec: record.Encode(x), Format: s.format})
		}
	}
	f, err := s.CommitLane(&s.change, s.index)
	s.must(err)
	s.end(s.index)
	if f != nil {
		return f.Message
	}
	return ""
}

// orphans returns the number of violations in all tables that SQLite can check, and whether it can check all tables.
func (s *keyStore) orphans() (count int64, valid bool) {
	tables, err := s.w.c.countOrphans()
	s.must(err)
	for _, t := range tables {
		count += t.count
	}
	return count, !slices.ContainsFunc(tables, func(t tableOrphans) bool { return t.invalid != nil })
}

// pagesRead returns how many pages the writer has used since the last call.
func (s *keyStore) pagesRead() (pages int64) {
	for _, kind := range []sqlite3.DBStatus{sqlite3.DBSTATUS_CACHE_HIT, sqlite3.DBSTATUS_CACHE_MISS} {
		n, _, err := s.w.c.db.Status(kind, true)
		s.must(err)
		pages += n
	}
	return pages
}

// TestCheckFollowsChanges checks that small changes with foreign keys off neither read a large table nor leave apply,
// even if that table has orphans.
func TestCheckFollowsChanges(t *testing.T) {
	t.Parallel()
	const schema = `CREATE TABLE p(id INTEGER PRIMARY KEY, code TEXT COLLATE NOCASE UNIQUE, v);
		CREATE TABLE c(id INTEGER PRIMARY KEY, p BIGINT REFERENCES p, code VARCHAR(9) REFERENCES p(code), v);
		CREATE INDEX by_p ON c(p); CREATE INDEX by_code ON c(code COLLATE NOCASE);
		CREATE TABLE w(a TEXT, b INT REFERENCES c, v, PRIMARY KEY(b, a)) WITHOUT ROWID;
		CREATE TABLE other(v); CREATE VIRTUAL TABLE f USING fts5(v);
		CREATE TABLE inbox(p); CREATE TRIGGER fill AFTER INSERT ON inbox BEGIN INSERT INTO c(p) VALUES(new.p); END;
		INSERT INTO p SELECT value, 'k' || value, 0 FROM generate_series(1, 50);
		INSERT INTO c SELECT value, value % 9 + 1, 'K1', zeroblob(500) FROM generate_series(1, 10000);
		INSERT INTO w SELECT 'a', id, v FROM c WHERE id > 100; ANALYZE;`
	const orphan = "PRAGMA foreign_keys=UNCHECKED; UPDATE c SET p = 999 WHERE id = 1"
	for _, setup := range []string{schema, schema + orphan} {
		for _, run := range []func(*keyStore, ...string) string{(*keyStore).request, (*keyStore).transaction} {
			s := openKeyStore(t, record.Format, setup)
			for i, change := range [][]string{
				{"INSERT INTO other VALUES(1)"},
				{"INSERT INTO f VALUES('a')"},
				{"INSERT INTO p VALUES(51, 'new', 0)"},
				{"INSERT INTO c(p, code) VALUES(2, 'K2'), (NULL, NULL)"},
				{"INSERT INTO c(p) VALUES(60)", "INSERT INTO p(id) VALUES(60)"},
				{"INSERT INTO inbox VALUES(3)"},
				{"INSERT INTO w VALUES('b', 7, 0)"},
				{"UPDATE c SET p = p, code = code, v = 1 WHERE id = 1"},
				{"UPDATE c SET p = 4 WHERE id = 2"},
				{"UPDATE p SET id = 1, code = 'k1', v = 1 WHERE id = 1"},
				{"UPDATE p SET id = 70, code = 'other' WHERE id = 40"},
				{"REPLACE INTO p VALUES(1, 'K1', 2)"},
				{"DELETE FROM c WHERE id = 3"},
				{"DELETE FROM p WHERE id = 41"},
				{"DELETE FROM other"},
				{"CREATE TABLE scratch(v)", "INSERT INTO scratch VALUES(1)"},
				{"ALTER TABLE scratch RENAME TO old", "DROP TABLE old"},
			} {
				statements := slices.Concat([]string{keysOff}, change)
				if rowsOnly := i < 14; rowsOnly && s.rehearse(statements) != record.VerdictKept {
					t.Errorf("%q does not run within apply", change)
				}
				s.pagesRead()
				if refusal := run(s, statements...); refusal != "" {
					t.Fatalf("%q: %s", change, refusal)
				}
				if pages := s.pagesRead(); pages > 300 {
					t.Errorf("%q reads %d pages", change, pages)
				}
			}
			if verdict := s.rehearse([]string{keysOff, "DELETE FROM p WHERE id = 1"}); verdict != record.VerdictSlow {
				t.Errorf("the check of all tables has the verdict %v", verdict)
			}
		}
	}
}

func (s *keyStore) rehearse(statements []string) record.Verdict {
	x := record.NewSQLScript()
	for _, sql := range statements {
		x.Add(record.SQLStatement{SQL: []byte(sql)})
	}
	s.must(syntax.Plan(x, true))
	s.cfg.RehearsalTime = time.Minute
	h, err := s.Rehearse(1)
	s.must(err)
	verdict := h.Run(&Request{Records: [][]byte{record.Encode(x)}, Format: s.format})
	s.must(h.End())
	return verdict
}

// TestSuspectsMissNoOrphan runs transactions that leave an orphan in a way that is easy to overlook.
func TestSuspectsMissNoOrphan(t *testing.T) {
	t.Parallel()
	const schema = `CREATE TABLE p(id INTEGER PRIMARY KEY, u UNIQUE); CREATE TABLE c(p INT REFERENCES p);
		CREATE INDEX i ON c(p); INSERT INTO p VALUES(1, 1), (2, 2); INSERT INTO c VALUES(1);`
	const orphan, deferred = "INSERT INTO c VALUES(9)", "PRAGMA defer_foreign_keys=ON"
	for _, c := range []struct{ setup, steps string }{
		{"", "OFF; DELETE FROM p"},
		{"", "OFF; REPLACE INTO p VALUES(3, 1)"},
		{"", "OFF; " + orphan + "; UPDATE c SET rowid = rowid + 100"},
		{"", "OFF; " + orphan + `; ALTER TABLE main . /* c */ 'c' RENAME TO "a""b"`},
		{"", "OFF; DELETE FROM p WHERE id = 1; ALTER TABLE p RENAME TO [q]"},
		{"", "OFF; ALTER TABLE c ADD q DEFAULT 9 REFERENCES p"},
		{"", "OFF; DROP TABLE p"},
		{"", "OFF; " + orphan + "; SAVEPOINT; DROP TABLE c; ROLLBACK TO"},
		{"", "OFF; " + orphan + "; SAVEPOINT; INSERT INTO p VALUES(9, 9); ROLLBACK TO"},
		{"", "OFF; " + orphan + "; RECONNECT"},
		{"", "OFF; PRAGMA foreign_keys=ON; " + deferred + "; " + orphan},
		{"", deferred + "; " + orphan + "; OFF"},
		{"", deferred + "; " + orphan + "; SAVEPOINT; INSERT INTO p VALUES(9, 9); OFF; ROLLBACK TO"},
		{"", "OFF; CREATE TEMP TABLE p(id INTEGER PRIMARY KEY); INSERT INTO p VALUES(9); " + orphan},
		{"", "OFF; INSERT INTO c(rowid, p) SELECT value * 2, iif(value < 40000, 1, 9) FROM generate_series(1, 40000)"},
		{"INSERT INTO p(id) SELECT value FROM generate_series(3, 40000); UPDATE c SET p = 40000", "OFF; DELETE FROM p WHERE 1"},
		{"CREATE TABLE t(v); CREATE TRIGGER g AFTER DELETE ON t BEGIN DELETE FROM p; END; INSERT INTO t VALUES(1)", "OFF; DELETE FROM t"},
		{"CREATE TABLE d(k PRIMARY KEY, p REFERENCES p) WITHOUT ROWID", "OFF; INSERT INTO d VALUES(1, 9); UPDATE d SET k = 2"},
		{"CREATE TABLE d(p INT REFERENCES p); CREATE TABLE e(p INT REFERENCES p); INSERT INTO e VALUES(2)",
			"OFF; DELETE FROM p WHERE id = 2; INSERT INTO d SELECT * FROM e; DELETE FROM e WHERE 1"},
		{"CREATE TABLE d(_rowid_, p REFERENCES p)", "OFF; INSERT INTO d VALUES(7, 9)"},
		{"CREATE TABLE d(p TEXT REFERENCES p); CREATE INDEX j ON d(p); INSERT INTO d VALUES('02')", "OFF; DELETE FROM p WHERE id = 2"},
		{`CREATE TABLE q(k "" UNIQUE); CREATE TABLE d(k REFERENCES q(k)); CREATE INDEX j ON d(k); INSERT INTO q VALUES(1);
			INSERT INTO d VALUES('01')`, "OFF; DELETE FROM q WHERE k = 1"},
		{`CREATE TABLE "É'"(id INTEGER PRIMARY KEY); CREATE TABLE d(p REFERENCES 'É'''); INSERT INTO "É'" VALUES(1);
			INSERT INTO d VALUES(1)`, `OFF; DELETE FROM "É'" WHERE id = 1`},
		{`CREATE VIRTUAL TABLE f USING fts5(v); CREATE TABLE d(p REFERENCES f_content); INSERT INTO f VALUES('a');
			INSERT INTO d VALUES(1)`, "OFF; DELETE FROM f WHERE rowid = 1"},
		{`CREATE TABLE q(k); CREATE UNIQUE INDEX j ON q(k); CREATE TABLE d(k REFERENCES q(k)); INSERT INTO q VALUES(1);
			INSERT INTO d VALUES(1)`, "DROP INDEX j; DROP TABLE q; OFF"},
	} {
		for _, mark := range []string{"", "PRAGMA foreign_keys=UNCHECKED;"} {
			steps := strings.Split(strings.ReplaceAll("; "+c.steps, "; OFF", "; "+keysOff), "; ")[1:]
			want := openKeyStore(t, record.FormatChangedKeys-1, mark+schema+c.setup).transaction(steps...)
			got := openKeyStore(t, record.Format, mark+schema+c.setup).transaction(steps...)
			if got != want || mark == "" && !strings.Contains(got, "FOREIGN KEY") {
				t.Errorf("%s %s: the refusal is %q, and %q after a check of all tables", mark, c.steps, got, want)
			}
		}
	}
}

// TestRefusedStatementLeavesNoSuspect checks that a transaction ends alike whether or not a node has repeated it without
// its refused statements. A suspect in m would lead to the check of all tables, which fails.
func TestRefusedStatementLeavesNoSuspect(t *testing.T) {
	t.Parallel()
	s := openKeyStore(t, record.Format, "CREATE TABLE q(x); CREATE TABLE m(x UNIQUE REFERENCES q(x))")
	for _, last := range []string{"SAVEPOINT", "RECONNECT"} {
		if refusal := s.transaction(keysOff, "INSERT INTO m VALUES(1), (1)", last); refusal != "" {
			t.Errorf("after %s: %s", last, refusal)
		}
	}
}

// keyWriter writes random tables and statements. All tables have the columns a, b and v.
type keyWriter struct{ *rand.Rand }

func (r keyWriter) pick(choices ...string) string { return choices[r.IntN(len(choices))] }

func (r keyWriter) table() string { return r.pick("p", "P", "q", "c", "d") }

func (r keyWriter) value() string {
	return r.pick("1", "1", "2", "2", "3", "NULL", "1.0", "1.5", "'1'", "'01'", "'1.0'", "'x'", "'X'", "'x '", "x'31'")
}

// create returns a CREATE TABLE. If parents are given, the table refers to one of them.
func (r keyWriter) create(name string, parents ...string) string {
	kind := func() string { return r.pick("INTEGER", "INTEGER", "INT", "TEXT", "TEXT", "REAL", "", "ANY") }
	collation := func() string { return r.pick("", "", "", " COLLATE NOCASE", " COLLATE RTRIM") }
	columns := []string{"a " + kind() + collation(), "b " + kind() + collation(), "v"}
	if r.IntN(4) == 0 {
		columns = append(columns, "g "+kind()+" AS (b) "+r.pick("VIRTUAL", "STORED")+" UNIQUE")
	}
	r.Shuffle(len(columns), func(i, j int) { columns[i], columns[j] = columns[j], columns[i] })
	key := r.pick("a", "a", "a", "a"+collation(), "a DESC", "b, a")
	columns = append(columns, "PRIMARY KEY("+key+")", "UNIQUE(b)", "UNIQUE(a, b)")
	for i := 0; len(parents) > 0 && i < 1+r.IntN(2); i++ {
		link := r.pick("(b) $", "(b) $", "(a) $", "(b) $(b)", "(a) $(b)", "(b) $(A)", "(a, b) $(b, a)", "(b, a) $", "(b) $(v)", "(b) $(g)", "(g) $")
		action := r.pick("", "", " ON DELETE CASCADE", " ON UPDATE SET NULL", " DEFERRABLE INITIALLY DEFERRED")
		columns = append(columns, "FOREIGN KEY"+strings.Replace(link, "$", "REFERENCES "+r.pick(parents...), 1)+action)
	}
	return "CREATE TABLE " + name + "(" + strings.Join(columns, ", ") + ")" + r.pick("", "", " WITHOUT ROWID")
}

func (r keyWriter) rowChange() string {
	return r.fill(r.pick(
		"INSERT OR REPLACE INTO $T(a, b) VALUES($V, $V)",
		"INSERT OR IGNORE INTO $T(a, b) VALUES($V, $V), ($V, $V)",
		"INSERT INTO $T(a, b) VALUES($V, $V), ($V, $V)",
		"INSERT INTO $T(a, b) VALUES($V, $V) ON CONFLICT DO UPDATE SET b = $V",
		"INSERT OR IGNORE INTO $T(a, b) SELECT a, b FROM $T",
		"UPDATE OR REPLACE $T SET a = $V WHERE b = $V",
		"UPDATE OR REPLACE $T SET b = $V WHERE a = $V",
		"UPDATE OR IGNORE $T SET a = b, b = a",
		"UPDATE $T SET a = a, b = b, v = $V",
		"DELETE FROM $T WHERE a = $V",
		"DELETE FROM $T WHERE b = $V",
	))
}

func (r keyWriter) otherChange() string {
	return r.fill(r.pick(
		r.create(r.table(), r.table()), r.create("n", r.table()), r.create("n"),
		"DELETE FROM $T",
		"INSERT INTO n SELECT * FROM $T",
		"DROP TABLE $T", "DROP TABLE n",
		"ALTER TABLE $T RENAME TO n", "ALTER TABLE n RENAME TO $T",
		"ALTER TABLE $T ADD w DEFAULT $V REFERENCES $T",
		"CREATE UNIQUE INDEX i ON $T"+r.pick("(v)", "(v) WHERE a > 1", "(v, +a)", "(v COLLATE NOCASE)"), "DROP INDEX i",
		"CREATE TRIGGER g AFTER UPDATE ON $T BEGIN DELETE FROM $T WHERE a = old.b; END",
		"CREATE TRIGGER h AFTER DELETE ON $T BEGIN INSERT OR IGNORE INTO $T(a, b) VALUES(old.b, $V); END",
		"PRAGMA foreign_keys=ON", "PRAGMA defer_foreign_keys=ON",
	))
}

func (r keyWriter) fill(sql string) string {
	for strings.Contains(sql, "$") {
		sql = strings.Replace(strings.Replace(sql, "$T", r.table(), 1), "$V", r.value(), 1)
	}
	return sql
}

// steps returns a transaction that turns foreign keys off. Only an open transaction has savepoints.
func (r keyWriter) steps(open bool) []string {
	var steps []string
	if open && r.IntN(4) == 0 {
		steps = append(steps, "SAVEPOINT")
	}
	steps = append(steps, keysOff)
	for range 1 + r.IntN(2)*r.IntN(6) {
		switch n := r.IntN(12); {
		case n < 2:
			steps = append(steps, r.otherChange())
		case n < 5 && open:
			steps = append(steps, r.pick("SAVEPOINT", "SAVEPOINT", "ROLLBACK TO", "ROLLBACK TO", "RECONNECT"))
		default:
			steps = append(steps, r.rowChange())
		}
	}
	return steps
}

var keySeeds = flag.Uint64("key-seeds", 0, "number of histories in TestSuspectsAgainstFullCheck; 0 = the default")

// TestSuspectsAgainstFullCheck runs random transactions in the current format, and in the last format that checks all
// tables. Both must refuse the same transactions with the same messages. Every other history may store orphans.
func TestSuspectsAgainstFullCheck(t *testing.T) {
	t.Parallel()
	for seed := range cmp.Or(*keySeeds, testenv.Sample[uint64](4, 12)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			compareChecks(t, keyWriter{rand.New(rand.NewPCG(seed, 0))}, seed%2 == 1)
		})
	}
}

func compareChecks(t *testing.T, r keyWriter, marked bool) {
	const first = "CREATE TABLE other(v)"
	full, changed := openKeyStore(t, record.FormatChangedKeys-1, first), openKeyStore(t, record.Format, first)
	var history []string
	compare := func(run func(*keyStore, ...string) string, steps ...string) (refusal string) {
		want, got := run(full, steps...), run(changed, steps...)
		history = append(history, strings.Join(steps, "; ")+" -- "+want)
		if got != want {
			t.Fatalf("the last refusal is %q:\n%s", got, strings.Join(history, "\n"))
		}
		if count, valid := changed.orphans(); !marked && (count > 0 || !valid) {
			t.Fatalf("there are %d orphans, valid=%t:\n%s", count, valid, strings.Join(history, "\n"))
		}
		return got
	}
	for i, name := range []string{"p", "q", "c", "d"} {
		parents := [][]string{nil, {"p", "q"}, {"p", "q"}, {"P", "c"}}[i]
		for created := false; !created; {
			created = compare((*keyStore).request, keysOff, r.create(name, parents...)) == ""
		}
	}
	var accepted, violations int
	for i := range 150 {
		if marked && i%5 == 0 {
			compare((*keyStore).request, "PRAGMA foreign_keys=UNCHECKED", r.pick(r.rowChange(), r.rowChange(), r.otherChange()))
		}
		run, open := (*keyStore).request, r.IntN(2) == 0
		if open {
			run = (*keyStore).transaction
		}
		switch refusal := compare(run, r.steps(open)...); {
		case refusal == "":
			accepted++
		case strings.Contains(refusal, errForeignKey.Message):
			violations++
		}
	}
	if accepted == 0 || violations == 0 {
		t.Errorf("%d transactions are accepted, and %d violate a foreign key", accepted, violations)
	}
	full.answered.Reset()
	changed.answered.Reset()
	full.digest()
	changed.digest()
	if full.answered.String() != changed.answered.String() {
		t.Errorf("the data differs after:\n%s", strings.Join(history, "\n"))
	}
}
