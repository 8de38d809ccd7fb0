package hrana

import (
	"encoding/json"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/nodetest"
)

// The statements of a rebuild of the table t.
const (
	off      = "PRAGMA foreign_keys=OFF;"
	on       = "PRAGMA foreign_keys=ON;"
	create   = "CREATE TABLE new (id INTEGER PRIMARY KEY, v); INSERT INTO new SELECT * FROM t;"
	drop     = `DROP TABLE main."T";`
	rename   = "ALTER TABLE new RENAME TO t;"
	rebuild  = create + drop + rename
	children = "SELECT count(id) FROM child"
)

// notes rebuilds a table that is not a parent.
const notes = `CREATE TABLE new_notes (a); INSERT INTO new_notes SELECT * FROM notes; DROP TABLE notes;
	ALTER TABLE new_notes RENAME TO notes;`

func split(script string) []string { return strings.Split(strings.TrimSuffix(script, ";"), ";") }

func sequence(script string) object { return object{"type": "sequence", "sql": script} }

// family replaces all tables with t and a child that has the given action. It returns a stream of a new credential.
func (c *conn) family(t *testing.T, action string) *conn {
	t.Helper()
	c = c.another()
	c.t, c.Principal = t, []byte(t.Name())
	c.want(sequence(`DROP TABLE IF EXISTS child; DROP TABLE IF EXISTS new; DROP TABLE IF EXISTS old; DROP TABLE IF EXISTS t;
		DROP TABLE IF EXISTS notes; CREATE TABLE notes (a); INSERT INTO notes VALUES (1);
		CREATE TABLE t (id INTEGER PRIMARY KEY, v); CREATE TABLE child (id REFERENCES t ON DELETE `+action+`);
		INSERT INTO t VALUES (1, 1); INSERT INTO child VALUES (1)`), "")
	return c
}

// apart runs each statement of a script on a stream of its own.
func (c *conn) apart(script string) {
	c.t.Helper()
	for _, sql := range split(script) {
		c.another().must(sql)
	}
}

func (c *conn) wantRemembered(want bool) {
	c.t.Helper()
	item, _, err := c.Keys.Get(c.t.Context(), string(c.pragmaKey()), node.Read{})
	if (err == nil) != want {
		c.t.Fatalf("the stored pragma should exist: %v; reading it gives the error %v", want, err)
	}
	if want && time.Until(time.UnixMilli(int64(item.ExpiresAt))).Round(10*time.Minute) != time.Hour {
		c.t.Errorf("the stored pragma expires at %d", item.ExpiresAt)
	}
}

func TestRebuildKeepsChildren(t *testing.T) {
	t.Parallel()
	ways := map[string]func(c *conn){
		"streams":            func(c *conn) { c.apart(off + rebuild) },
		"twice":              func(c *conn) { c.apart(off + rebuild + rebuild) },
		"one stream":         func(c *conn) { c.must(split(off + rebuild)...) },
		"sequence":           func(c *conn) { c.apart(off); c.want(sequence(rebuild), "") },
		"cut":                func(c *conn) { c.want(sequence(off+create+drop), ""); c.apart(rename) },
		"query":              func(c *conn) { c.want(sequence(off+create+drop+"SELECT 1;"+rename+on), "") },
		"batch":              func(c *conn) { c.apart(off); c.wantBatch(atomic(split(rebuild)...), "||||||-") },
		"batch of 1":         func(c *conn) { c.apart(off + create); c.wantBatch(atomic(drop), "|||-"); c.apart(rename) },
		"ON ignored":         func(c *conn) { c.apart(off); c.must(split("BEGIN;" + off + rebuild + on + rebuild + "COMMIT")...) },
		"OFF in tx":          func(c *conn) { c.must("BEGIN", off, "COMMIT"); c.apart(rebuild) },
		"others ON":          func(c *conn) { c.apart(off + "DROP TABLE IF EXISTS new;" + on + create + on + drop + on + rename) },
		"others OFF":         func(c *conn) { c.apart(off + create + off + drop + rename) },
		"others both":        func(c *conn) { c.apart(off + create); c.want(sequence(off+on), ""); c.apart(drop + rename) },
		"others later":       func(c *conn) { c.apart(off); c.must(off, on); c.apart(rebuild) },
		"others first":       func(c *conn) { c.must(off); c.apart(off); c.must(on); c.apart(rebuild) },
		"others stale":       func(c *conn) { c.must(off); c.apart(rebuild + on + off); c.must(on); c.apart(rebuild) },
		"ON after first":     func(c *conn) { c.apart(off + notes + on + rebuild) },
		"own ON after first": func(c *conn) { c.must(split(off + notes + on + rebuild)...) },
		"backup": func(c *conn) {
			c.apart(off + "CREATE TABLE old AS SELECT * FROM t;" + drop)
			c.apart("CREATE TABLE t (id INTEGER PRIMARY KEY, v); INSERT INTO t SELECT * FROM old; DROP TABLE old")
		},
		"leftover": func(c *conn) { c.apart(create + off + "DROP TABLE new;" + rebuild) },
		"self":     func(c *conn) { c.apart(off + strings.Replace(rebuild, " v)", " v REFERENCES t ON DELETE CASCADE)", 1)) },
		"cursor": func(c *conn) {
			for _, sql := range split(off + rebuild) {
				body, _ := json.Marshal(object{"batch": object{"steps": chain(sql)}})
				if res, err := c.Cursor(c.t.Context(), body); err != nil || strings.Contains(string(res.Body), "error") {
					c.t.Fatalf("%s: %v", sql, err)
				}
			}
		},
	}
	shared := connect(t)
	for name, way := range ways {
		for _, action := range []string{"CASCADE", "SET NULL", "RESTRICT", "NO ACTION DEFERRABLE INITIALLY DEFERRED"} {
			t.Run(name+"/"+action, func(t *testing.T) {
				c := shared.family(t, action)
				way(c)
				c.want("SELECT count(*) FROM child JOIN t USING (id)", "1")
				c.apart(on)
				c.wantRemembered(false)
			})
		}
	}
}

// TestRebuildWithUniqueIndex rebuilds a parent whose key is invalid until the last statement.
func TestRebuildWithUniqueIndex(t *testing.T) {
	const index = "CREATE UNIQUE INDEX by_v ON t (v);"
	for _, script := range []string{rebuild, "DROP INDEX by_v;" + rebuild} {
		c := connect(t).family(t, "CASCADE")
		c.apart(index + "ALTER TABLE child ADD v REFERENCES t (v); UPDATE child SET v = 1")
		c.must(split(off + script + index)...)
		c.want("DELETE FROM t", violation)
		c.want("SELECT count(*) FROM child JOIN t USING (v)", "1")
	}
}

func TestDropAfterPragma(t *testing.T) {
	const aside = "ALTER TABLE t RENAME TO old;"
	shared := connect(t)
	for name, test := range map[string]struct{ before, last, outcome, children string }{
		"no pragma":      {on + create, drop, "", "0"},
		"forgotten":      {off + rebuild + on, drop, "", "0"},
		"delete":         {off + create, "DELETE FROM t", "", "0"},
		"insert":         {off + rebuild, "INSERT INTO child VALUES (2)", violation, "1"},
		"for good":       {off, drop, violation, "1"},
		"odd text":       {off, "; /**/ drop table if exists 't'", violation, "1"},
		"early ON":       {off + on, drop, violation, "1"},
		"early table":    {create + off, drop, violation, "1"},
		"late copy":      {strings.Replace(create, ";", ";"+off, 1), drop, "", "1"},
		"early backup":   {"CREATE TABLE new AS SELECT * FROM t;" + off, drop, violation, "1"},
		"early part":     {create + "DELETE FROM new;" + off, drop, violation, "1"},
		"no new table":   {off + "CREATE TABLE IF NOT EXISTS t (a)", drop, violation, "1"},
		"next pragma":    {off + rebuild + off + on, drop, violation, "1"},
		"other rebuild":  {off + notes + on, drop, violation, "1"},
		"rebuilt target": {off + notes + on + "INSERT INTO notes SELECT id FROM t", drop, violation, "1"},
		"other table":    {off + "CREATE TABLE new (a); INSERT INTO new VALUES (1)", drop, violation, "1"},
		"empty copy":     {off + create + "DELETE FROM new", drop, violation, "1"},
		"older target":   {off + aside + "INSERT INTO notes SELECT id FROM old; ALTER TABLE old RENAME TO t", drop, violation, "1"},
		"no references":  {off + "UPDATE child SET id = NULL", drop, "", "0"},
		"renamed":        {off + aside, "DROP TABLE old", violation, "1"},
		"renamed first":  {off + aside + "CREATE TABLE t AS SELECT * FROM old", "DROP TABLE old", violation, "1"},
		"dropped":        {off + create + drop, drop, "SQLITE_ERROR", "1"},
		"missing":        {off, "DROP TABLE absent", "SQLITE_ERROR", "1"},
	} {
		t.Run(name, func(t *testing.T) {
			c := shared.family(t, "CASCADE")
			c.apart(test.before)
			c.want(test.last, test.outcome)
			c.want(children, test.children)
			c.wantAutocommit(true)
		})
	}
}

// TestStreamRevokesItsPragma loads rows between the two pragmas, and then drops a parent as SQLite does.
func TestStreamRevokesItsPragma(t *testing.T) {
	const load = off + "INSERT INTO child VALUES (1);" + on
	shared := connect(t)
	for name, test := range map[string]struct{ action, before, outcome, children string }{
		"cascade":     {"CASCADE", load, "", "0"},
		"repeated":    {"CASCADE", off + load + load, "", "0"},
		"transaction": {"CASCADE", "BEGIN;" + load + "COMMIT", "", "0"},
		"new table":   {"CASCADE", load + "CREATE TABLE new (a)", "", "0"},
		"restrict":    {"RESTRICT", load + "CREATE TABLE new (a)", "SQLITE_CONSTRAINT_TRIGGER", "2"},
	} {
		t.Run(name, func(t *testing.T) {
			c := shared.family(t, test.action)
			c.must(split(test.before)...)
			c.wantRemembered(false)
			c.want(drop, test.outcome)
			c.want(children, test.children)
		})
	}
}

// TestConcurrentPragmasHaveNoOwner lets a migration send the pragma while another stream's request is doing so too.
func TestConcurrentPragmasHaveNoOwner(t *testing.T) {
	c := connect(t).family(t, "CASCADE")
	other, _ := c.resume("", nil)
	if err := other.remember(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.apart(off)
	if err := other.savePragma(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.baton = other.suspend(t.Context()).Baton
	c.must(on)
	c.apart(rebuild)
	c.want(children, "1")
}

func TestDropOfRecursiveTable(t *testing.T) {
	c := connect(t)
	c.apart("CREATE TABLE tree (id PRIMARY KEY, up REFERENCES tree ON DELETE RESTRICT); INSERT INTO tree VALUES (1, NULL), (2, 1);" + off)
	c.must("BEGIN", "DROP TABLE tree", "COMMIT")
}

func TestDropAfterFailedCopy(t *testing.T) {
	c := connect(t).family(t, "CASCADE")
	c.apart(off + "CREATE TABLE new (id INTEGER PRIMARY KEY, v REFERENCES t)")
	c.another().want("INSERT INTO new SELECT id, 7 FROM t", violation)
	c.another().want(drop, "SQLITE_ERROR")
	c.apart(off)
	c.another().want(drop, violation)
	c.apart("INSERT INTO new SELECT * FROM t;" + drop + rename)
	c.want("SELECT count(*) FROM child JOIN t USING (id)", "1")
}

// TestDropBesideInvalidKey checks that a foreign key which SQLite cannot check does not prevent unrelated drops.
func TestDropBesideInvalidKey(t *testing.T) {
	c := connect(t).family(t, "CASCADE")
	c.apart("CREATE TABLE invalid (a REFERENCES child (id)); CREATE TABLE other (a);" + off + "DROP TABLE other")
	c.want("SELECT * FROM other", "SQLITE_ERROR")
	c.must("BEGIN", "DROP TABLE notes", "COMMIT")
}

func TestRememberedPragmaInTransaction(t *testing.T) {
	c := connect(t).family(t, "CASCADE")
	c.apart(off)
	c.wantBatch(atomic(drop), "||"+violation+"|")
	c.want(children, "1")

	c.must("BEGIN")
	c.want("DROP TABLE absent", "SQLITE_ERROR")
	c.must(split(rebuild)...)
	c.want(children, "1")
	c.must("DELETE FROM t", "COMMIT")
	c.want(children, "0")
}

// TestWholeRebuildIsChecked checks that a rebuild within one record cannot leave orphans, also after an unchecked drop.
func TestWholeRebuildIsChecked(t *testing.T) {
	c := connect(t).family(t, "CASCADE")
	c.apart(off + rebuild + on)
	c.want(sequence(off+create+"DELETE FROM new;"+drop+rename+on), violation)
	c.want("SELECT count(*) FROM t", "1")
}

// TestDropWaitsForNewChild creates the first child of a table while its drop waits for the write lock.
func TestDropWaitsForNewChild(t *testing.T) {
	c := connect(t)
	c.apart(off)
	c.must("BEGIN", "CREATE TABLE child (id REFERENCES t ON DELETE CASCADE)", "INSERT INTO t VALUES (1, 1)", "INSERT INTO child VALUES (1)")
	var dropper sync.WaitGroup
	defer dropper.Wait()
	dropper.Go(func() { c.another().want(drop, violation) })
	testenv.WaitFor(t, func() error {
		if c.DB.Transactions().Waiting == 0 {
			return errors.New("the drop does not wait")
		}
		return nil
	})
	c.must("COMMIT")
}

func TestPragmasThatWriteNothing(t *testing.T) {
	c := connect(t)
	start := c.node.Offset()
	c.send(execute(on), execute(off), execute(on))
	reader := c.another()
	reader.ReadOnly = fault.New(fault.Forbidden, "read only")
	reader.must(off)
	c.wantRemembered(false)
	for _, sql := range split(strings.Repeat(off+on, 5)) {
		c.another().send(execute(sql), object{"type": "close"})
	}
	c.apart(strings.Repeat(off+on, 5))
	c.wantRemembered(true)
	if writes := c.node.Offset() - start; writes != 1 {
		t.Errorf("the pragmas have caused %d writes, want 1", writes)
	}
}

func TestPragmaWithFullMemory(t *testing.T) {
	t.Parallel()
	c := connect(t, func(s *nodetest.Settings) { s.Memory = func() (uint64, uint64) { return 0, 10 << 20 } })
	c = c.family(t, "CASCADE")
	c.apart(off + rebuild)
	c.wantRemembered(true)
	if _, err := c.Keys.Put(t.Context(), nodetest.Put("large", strings.Repeat("1", 7<<20)), nil); err != nil {
		t.Fatal(err)
	}
	testenv.WaitFor(t, func() error {
		if _, err := c.Keys.Put(t.Context(), nodetest.Put("k", "1"), nil); err == nil {
			return errors.New("the node accepts writes")
		}
		return nil
	})
	c.apart(off + "DROP TABLE child")
	c.must("BEGIN", drop, "COMMIT")

	c.Principal = []byte("bob")
	c.apart(off)
	c.wantRemembered(true)
}

func TestPragmaThatIsNotRemembered(t *testing.T) {
	c := connect(t)
	c.Principal = make([]byte, 1<<16) // The name of its key is too long.
	body, _ := json.Marshal(object{"requests": []any{execute(off)}})
	if _, err := c.Pipeline(t.Context(), body); err == nil || !strings.Contains(err.Error(), "cannot remember") {
		t.Errorf("the request has the error %v", err)
	}
}

// TestOnWaitsForCopiedTable checks which ON ends the stored pragma.
func TestOnWaitsForCopiedTable(t *testing.T) {
	shared := connect(t)
	for name, test := range map[string]struct {
		before, request string
		remains         bool
	}{
		"after the drop":   {off + rebuild, on, false},
		"next copy":        {off + rebuild + create, on, true},
		"discarded copy":   {off + rebuild + create + "DROP TABLE new", on, false},
		"copy in request":  {on, off + create + on, true},
		"undone copy":      {on, off + "BEGIN;" + create + "ROLLBACK;" + on, false},
		"load":             {on, off + "INSERT INTO child SELECT id FROM t;" + on, false},
		"empty pair":       {off + rebuild, off + "BEGIN; COMMIT;" + on, true},
		"empty pair alone": {on, off + on, false},
		"another program":  {off + create, off + notes + on, true},
	} {
		t.Run(name, func(t *testing.T) {
			c := shared.family(t, "CASCADE")
			c.apart(test.before)
			c.send(sequence(test.request), object{"type": "close"})
			c.wantRemembered(test.remains)
		})
	}
}

// TestEmptyPairChangesNothing sends OFF and ON on one stream, in two requests, while another program migrates.
func TestEmptyPairChangesNothing(t *testing.T) {
	shared := connect(t)
	t.Run("protection", func(t *testing.T) {
		c := shared.family(t, "CASCADE")
		c.apart(off)
		c.must(off)
		c.apart(rebuild)
		c.must(on)
		c.apart(rebuild)
		c.want(children, "1")
	})
	for name, migration := range map[string]string{"used": off + rebuild, "owned": off} {
		t.Run(name, func(t *testing.T) {
			c := shared.family(t, "CASCADE")
			c.must(split(migration)...)
			c.another().must(off, off, on)
			c.wantRemembered(true)
			c.must(on)
			c.wantRemembered(false)
		})
	}
	t.Run("expiry", func(t *testing.T) {
		c := shared.family(t, "CASCADE")
		put := record.StatePut{Key: c.pragmaKey(), Value: []byte("{}"), TTL: record.Some(600_000)}
		if _, err := c.Keys.Put(t.Context(), put, nil); err != nil {
			t.Fatal(err)
		}
		c.must(off, on)
		item, _, err := c.Keys.Get(t.Context(), string(c.pragmaKey()), node.Read{})
		if life := time.Until(time.UnixMilli(int64(item.ExpiresAt))); err != nil || life > 11*time.Minute {
			t.Errorf("the stored pragma lives for %v, and the error is %v", life, err)
		}
	})
}

// TestPragmaOutlivesConcurrentEmptyPair renews a stored pragma while another request restores it with its earlier expiry.
func TestPragmaOutlivesConcurrentEmptyPair(t *testing.T) {
	c := connect(t).family(t, "CASCADE")
	put := record.StatePut{Key: c.pragmaKey(), Value: []byte("{}"), TTL: record.Some(600_000)}
	if _, err := c.Keys.Put(t.Context(), put, nil); err != nil {
		t.Fatal(err)
	}
	c.must(off)
	other, _ := c.resume(*c.baton, nil)
	other.forget(t.Context())
	c.apart(off)
	if err := other.savePragma(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.wantRemembered(true)
}

// TestDropThatMeansCascade sends the copy and the drop of a parent after another stream has sent the pragma.
func TestDropThatMeansCascade(t *testing.T) {
	const archive = "CREATE TABLE old AS SELECT * FROM t;"
	store := object{"type": "store_sql", "sql_id": 1, "sql": rename}
	shared := connect(t)
	for name, test := range map[string]struct {
		earlier, requests []any
		children          string
	}{
		"sequence":      {nil, []any{sequence(on + archive + drop)}, "0"},
		"pipeline":      {nil, []any{execute(on), execute(archive), execute(drop)}, "0"},
		"batch":         {nil, []any{execute(on), object{"type": "batch", "batch": object{"steps": atomic(archive, drop)}}}, "0"},
		"no ON":         {nil, []any{sequence(archive + drop)}, "1"},
		"late ON":       {nil, []any{sequence(archive + drop + on)}, "1"},
		"no copy":       {nil, []any{sequence(on + drop)}, "1"},
		"earlier copy":  {[]any{execute(archive)}, []any{sequence(on + drop)}, "1"},
		"earlier ON":    {[]any{execute(on)}, []any{sequence(archive + drop)}, "1"},
		"earlier OFF":   {[]any{execute(off)}, []any{sequence(on + archive + drop)}, "1"},
		"own OFF":       {nil, []any{sequence(off + on + archive + drop), object{"type": "close"}}, "1"},
		"rename":        {nil, []any{sequence(on + create + drop), execute(rename)}, "1"},
		"stored rename": {[]any{store}, []any{sequence(on + create + drop), object{"type": "sequence", "sql_id": 1}}, "1"},
	} {
		t.Run(name, func(t *testing.T) {
			c := shared.family(t, "CASCADE")
			c.apart(off)
			if test.earlier != nil {
				c.send(test.earlier...)
			}
			c.send(test.requests...)
			c.another().want(children, test.children)
		})
	}
}

// TestConcurrentRequestsKeepCopy lets a migration copy a table while another program's request holds the stored pragma.
func TestConcurrentRequestsKeepCopy(t *testing.T) {
	c := connect(t).family(t, "CASCADE")
	c.apart(off + notes)
	other, _ := c.resume("", nil)
	if err := other.sequence(t.Context(), text{SQL: new(off + "CREATE TABLE old AS SELECT * FROM notes")}); err != nil {
		t.Fatal(err)
	}
	c.apart(create)
	if err := other.savePragma(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.apart("DROP TABLE old; CREATE TABLE last (a);" + drop + rename)
	c.want(children, "1")
}

// TestPragmaOutlivesConcurrentOn ends a stored pragma while a request with the pragma holds it.
func TestPragmaOutlivesConcurrentOn(t *testing.T) {
	c := connect(t).family(t, "CASCADE")
	c.apart(off + rebuild)
	other, _ := c.resume("", nil)
	if err := other.remember(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.apart(on)
	if err := other.savePragma(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.wantRemembered(true)
}
