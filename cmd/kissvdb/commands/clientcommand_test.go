package commands

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// call is an invocation of the program and its expected output.
type call struct {
	args           []string
	stdin          string
	code           int
	stdout, stderr string // stdout must match exactly; stderr is a prefix
}

// check runs the program against the node on the given port, and verifies its output and exit code.
func (c *call) check(t *testing.T, port string) {
	t.Helper()
	var stdout, stderr bytes.Buffer
	p := Program{Args: c.args, Environ: []string{"KISSVDB_ENDPOINTS=127.0.0.1:" + port}, Stdin: strings.NewReader(c.stdin), Stdout: &stdout, Stderr: &stderr}
	code := p.Run(context.Background())
	if code != c.code || stdout.String() != c.stdout || !strings.HasPrefix(stderr.String(), c.stderr) || c.stderr == "" && stderr.Len() > 0 {
		t.Errorf("%q: exit %d\n%s%s\nwant %d\n%s%s", c.args, code, stdout.String(), stderr.String(), c.code, c.stdout, c.stderr)
	}
}

func TestKeys(t *testing.T) {
	t.Parallel()
	_, port := serveOnFreePort(t, "--logs", "error")
	for _, c := range []call{
		{args: []string{"put", "hello", "world"}, stdout: "hello: revision 1\n"},
		{args: []string{"get", "hello"}, stdout: "\"world\"\n"},
		{args: []string{"get", "hello", "--text"}, stdout: "world\n"},
		{args: []string{"get", "hello", "-o", "json"}, stdout: `{"key":"hello","value":"world","revision":1,"expires_at_ms":null}` + "\n"},
		{args: []string{"put", "n", "5"}, stdout: "n: revision 1\n"},
		{args: []string{"get", "n"}, stdout: "5\n"},
		{args: []string{"put", "n", "5", "--text"}, stdout: "n: revision 2\n"},
		{args: []string{"get", "n"}, stdout: "\"5\"\n"},
		{args: []string{"put", "n", "-5"}, code: exitUsage, stderr: "kissvdb: write -- before an argument that begins with a minus"},
		{args: []string{"put", "n", "--", "-5"}, stdout: "n: revision 3\n"},
		{args: []string{"put", "n", `{"a":1`}, code: exitUsage, stderr: "kissvdb: <value>: is not JSON: unexpected end"},
		{args: []string{"put", "n", "1", "--if-revision", "1"}, code: exitConflict, stderr: "kissvdb: revision_mismatch: if_revision is 1, the key is at revision 3; read it again"},
		{args: []string{"put", "n", "1", "--if-absent"}, code: exitConflict, stderr: "kissvdb: "},
		{args: []string{"put", "n", "1", "--if-absent", "--if-revision=3"}, code: exitUsage, stderr: "kissvdb: --if-absent, --if-revision: give one of them"},
		{args: []string{"put", "file", "-", "--text"}, stdin: "\xff\xd8", code: exitUsage, stderr: "kissvdb: <value>: is not UTF-8"},
		{args: []string{"put", "marked", "-"}, stdin: "\ufeff{\"a\":1}", stdout: "marked: revision 1\n"},
		{args: []string{"get", "marked"}, stdout: "{\"a\":1}\n"},
		{args: []string{"del", "marked"}, stdout: "marked: deleted\n"},
		{args: []string{"put", "file", "-"}, stdin: "line\n", stdout: "file: revision 1\n"},
		{args: []string{"get", "file"}, stdout: "\"line\"\n"},
		{args: []string{"put", "file", "-", "--text"}, stdin: "\x1b[31m\u202eb\n", stdout: "file: revision 2\n"},
		{args: []string{"get", "file", "--text"}, stdout: "\x1b[31m\u202eb\n"},
		{args: []string{"get", "file"}, stdout: `"\u001b[31m\u202eb\n"` + "\n"},
		{args: []string{"list"}, stdout: "file\t2\t-\t" + `"\u001b[31m\u202eb\n"` + "\nhello\t1\t-\t\"world\"\nn\t3\t-\t-5\n"},
		{args: []string{"list", "--limit", "1", "-o", "jsonl"}, stdout: `{"key":"file","value":"\u001b[31m\u202eb\n","revision":2,"expires_at_ms":null}` + "\n"},
		{args: []string{"list", "h", "-o", "table"}, stdout: "KEY    REVISION  EXPIRES  VALUE\nhello  1         -        \"world\"\n"},
		{args: []string{"list", "x", "-o", "json"}, stdout: "[]\n"},
		{args: []string{"list", "x", "-o", "xml"}, code: exitUsage, stderr: `kissvdb: --output: "xml" is not one of table, csv, json, jsonl`},
		{args: []string{"list", "h", "-o", "csv"}, stdout: "KEY,REVISION,EXPIRES,VALUE\nhello,1,,\"\"\"world\"\"\"\n"},
		{args: []string{"put", "week", "1", "--ttl", "7d"}, stdout: "week: revision 1\n"},
		{args: []string{"del", "n"}, stdout: "n: deleted\n"},
		{args: []string{"del", "n"}, code: exitNotFound, stderr: "kissvdb: not_found: there was nothing to delete"},
		{args: []string{"get", "n"}, code: exitNotFound, stderr: "kissvdb: not_found: key not found; kissvdb list"},
		{args: []string{"tx", "-"}, stdin: `[{"op":"state.put","key":"a","value":1},{"op":"state.delete","key":"b"}]`, stdout: "2 operations done\n"},
		{args: []string{"tx", "-"}, stdin: `{"operations":[{"op":"state.check","key":"a","if_revision":0}]}`, code: exitConflict, stderr: "kissvdb: "},
		{args: []string{"tx", "/no/such/file"}, code: exitError, stderr: "kissvdb: open /no/such/file: no such file"},
		{args: []string{"cluster", "remove", "n9"}, code: exitNotFound, stderr: `kissvdb: not_found: there is no member "n9"`},
		{args: []string{"put", "unset", "null"}, stdout: "unset: revision 1\n"},
		{args: []string{"get", "unset", "--text"}, stdout: "null\n"},
	} {
		c.check(t, port)
	}
	(&call{args: []string{"get", "a", "--port", port}, stdout: "1\n"}).check(t, "1") // a flag overrides the variable
	(&call{args: []string{"get", "a"}, code: exitUnavailable, stderr: "kissvdb: no node answers at http://127.0.0.1:1: "}).check(t, "1")
	interrupted, interrupt := context.WithCancel(t.Context())
	interrupt()
	if code := (&Program{Args: []string{"get", "a", "--port", port}, Stdout: t.Output(), Stderr: t.Output()}).Run(interrupted); code != exitError {
		t.Errorf("interrupted: exit %d", code)
	}
}

func TestDeletePrefix(t *testing.T) {
	t.Parallel()
	_, port := serveOnFreePort(t, "--logs", "error")
	var puts []string
	// Use more keys than fit in one page of a listing or one batch of deletes.
	for i := range 250 {
		puts = append(puts, fmt.Sprintf(`{"op":"state.put","key":"day:%d","value":1}`, i))
	}
	for _, c := range []call{
		{args: []string{"tx", "-"}, stdin: "[" + strings.Join(puts, ",") + "]", stdout: "250 operations done\n"},
		{args: []string{"tx", "-"}, stdin: `[{"op":"state.put","key":"e","value":1}]`, stdout: "1 operation done\n"},
		{args: []string{"doc", "put", "c", "1", `{"a":"b"}`}, stdout: "c/1: revision 1\n"},
		{args: []string{"del", "e", "--prefix"}, code: exitUsage, stderr: "kissvdb: --prefix: "},
		{args: []string{"del", "e", "--prefix", "d"}, code: exitUsage, stderr: "kissvdb: <key>, --prefix: give one of them"},
		{args: []string{"del", "--prefix", ""}, code: exitUsage, stderr: "kissvdb: --prefix: is empty"},
		{args: []string{"del", "--prefix", "doc:"}, code: exitUsage, stderr: "kissvdb: --prefix: does not delete documents"},
		{args: []string{"del", "--prefix", "d", "--if-revision", "1"}, code: exitUsage, stderr: "kissvdb: --if-revision: is for a single key"},
		{args: []string{"del", "--prefix", "day:*"}, code: exitNotFound, stderr: `kissvdb: not_found: no key begins with "day:*"`},
		{args: []string{"del", "--prefix=day:249"}, stdout: "1 key deleted\n"},
		{args: []string{"del", "--prefix", "d"}, stdout: "249 keys deleted\n"},
		{args: []string{"list"}, stdout: "doc:c:1\t1\t-\t{\"a\":\"b\"}\ne\t1\t-\t1\n"},
	} {
		c.check(t, port)
	}
}

func TestDocuments(t *testing.T) {
	t.Parallel()
	_, port := serveOnFreePort(t, "--logs", "error")
	for _, c := range []call{
		{args: []string{"doc", "put", "people", "ann", `{"name":"Ann","age":30}`}, stdout: "people/ann: revision 1\n"},
		{args: []string{"doc", "put", "people", "bob", "-"}, stdin: `{"name":"Bob","age":20}`, stdout: "people/bob: revision 1\n"},
		{args: []string{"doc", "put", "people", "bob", "Bob"}, code: exitUsage, stderr: "kissvdb: <doc>: is not JSON"},
		{args: []string{"doc", "patch", "people", "ann", `{"age":null,"city":"Oslo"}`}, stdout: "people/ann: revision 2\n"},
		{args: []string{"doc", "get", "people", "ann"}, stdout: `{"name":"Ann","city":"Oslo"}` + "\n"},
		{args: []string{"doc", "get", "people", "eve"}, code: exitNotFound, stderr: "kissvdb: not_found: document not found"},
		{args: []string{"doc", "find", "people", "--sort=-name"}, stdout: "bob\t1\t{\"name\":\"Bob\",\"age\":20}\nann\t2\t{\"name\":\"Ann\",\"city\":\"Oslo\"}\n"},
		{args: []string{"doc", "find", "people", `{"age":{"$gt":18}}`, "--fields", "name", "-o", "json"}, stdout: "[\n" + `{"id":"bob","revision":1,"doc":{"name":"Bob"}}` + "\n]\n"},
		{args: []string{"doc", "find", "people", "--sort", "-name", "--fields", "name,age", "-o", "csv"}, stdout: "ID,REVISION,name,age\nbob,1,Bob,20\nann,2,Ann,\n"},
		{args: []string{"doc", "find", "people", "--limit", "1", "--fields", "name"}, stdout: "ann\t2\t{\"name\":\"Ann\"}\n"},
		{args: []string{"doc", "find", "people", "--count"}, stdout: "2\n"},
		{args: []string{"doc", "search", "doc/people", "Ann"}, code: exitError, stderr: `kissvdb: invalid_argument: collection "doc/people" ` +
			"is not a valid name: only A-Z a-z 0-9 _ . - are allowed, and no leading dot; name the collection without doc/\n"},
		{args: []string{"doc", "find", "people", `{"age":1}`}},
		{args: []string{"doc", "del", "people", "--filter", `{"age":1}`}, stdout: "0 documents deleted\n"},
		{args: []string{"doc", "find", "peple", "--count"}, stdout: "0\n"},
		{args: []string{"doc", "find", "peple", "-o", "json"}, stdout: "[]\n", stderr: "note: the collection peple has no documents"},
		{args: []string{"doc", "search", "peple", "ann"}, stderr: "note: the collection peple has no documents"},
		{args: []string{"doc", "del", "peple", "--all"}, stdout: "0 documents deleted\n", stderr: "note: the collection peple has no documents"},
		{args: []string{"doc", "find", "people", "[1]"}, code: exitUsage, stderr: `kissvdb: <filter>: is not a filter such as`},
		{args: []string{"list"}, stdout: "doc:people:ann\t2\t-\t{\"name\":\"Ann\",\"city\":\"Oslo\"}\ndoc:people:bob\t1\t-\t{\"name\":\"Bob\",\"age\":20}\n"},
		{args: []string{"list", "docidx:people:name:B"}, stdout: "docidx:people:name:Bob\t1\t-\t{\"ids\":[\"bob\"]}\n"},
		{args: []string{"doc", "list"}, stdout: "people\t2\n"},
		{args: []string{"doc", "del", "people"}, code: exitUsage, stderr: "kissvdb: <id>, --filter, --all: give one of them"},
		{args: []string{"doc", "del", "people", "--filter", `{"age":{"$gt":30},"age":{"$lt":40}}`}, code: exitUsage, stderr: "kissvdb: --filter: has a name twice"},
		{args: []string{"doc", "del", "people", "--filter", `{"$or":[{"age":9},{}]}`}, code: exitError, stderr: "kissvdb: invalid_argument: filter has an empty object"},
		{args: []string{"doc", "patch", "people", "bob", `[{"op":"remove","path":"/age"}]`}, code: exitError, stderr: "kissvdb: invalid_argument: this is a JSON Patch"},
		{args: []string{"doc", "put", "people", "bob", "1", "--ttl=1h", "--keep-ttl"}, code: exitUsage, stderr: "kissvdb: --ttl, --keep-ttl: give one of them"},
		{args: []string{"doc", "del", "people", "--filter", `{"name":"Bob"}`}, stdout: "1 document deleted\n"},
		{args: []string{"doc", "del", "people", "ann", "--if-revision=1"}, code: exitConflict, stderr: "kissvdb: "},
		{args: []string{"doc", "del", "people", "--all", "-o", "json"}, stdout: `{"deleted":1}` + "\n"},
	} {
		c.check(t, port)
	}
}

func TestVectors(t *testing.T) {
	t.Parallel()
	_, port := serveOnFreePort(t, "--logs", "error")
	for _, c := range []call{
		{args: []string{"vector", "create", "faces", "--dim", "2"}, stdout: "faces: created\n"},
		{args: []string{"vector", "create", "faces", "--dim", "2"}, code: exitConflict, stderr: "kissvdb: already_exists: collection already exists"},
		{args: []string{"vector", "put", "faces", "ann", "[1,0]", "--meta", `{"team":"red"}`}, stdout: "faces/ann: written\n"},
		{args: []string{"vector", "put", "faces", "bob", "-"}, stdin: "[0.5,0.5]", stdout: "faces/bob: written\n"},
		{args: []string{"vector", "put", "faces", "eve", "[1]"}, code: exitError, stderr: "kissvdb: dim_mismatch: vector has 1 values, collection faces needs 2"},
		{args: []string{"vector", "put", "faces", "eve", "1,2"}, code: exitUsage, stderr: "kissvdb: <vector>: is not JSON"},
		{args: []string{"vector", "get", "faces", "ann"}, stdout: `{"id":"ann","vector":[1,0],"meta":{"team":"red"}}` + "\n"},
		{args: []string{"vector", "search", "faces", "[1,0]"}, stdout: "ann\t1.000000\t{\"team\":\"red\"}\nbob\t0.707107\t\n"},
		{args: []string{"vector", "search", "faces", "--like", "bob", "-k1", "-o", "jsonl"}, stdout: `{"id":"bob","score":1,"meta":null}` + "\n"},
		{args: []string{"vector", "search", "faces", "[1,0]", "--filter", `{"team":"blue"}`, "-o", "json"}, stdout: "[]\n"},
		{args: []string{"vector", "search", "faces"}, code: exitUsage, stderr: "kissvdb: <vector>, --like: give one of them"},
		{args: []string{"vector", "del", "faces", "ann"}, stdout: "faces/ann: deleted\n"},
		{args: []string{"vector", "del", "faces", "ann"}, code: exitNotFound, stderr: "kissvdb: not_found: id not found"},
		{args: []string{"vector", "del", "faces", "--all"}, stdout: "faces: deleted\n"},
	} {
		c.check(t, port)
	}
}

func TestSQL(t *testing.T) {
	t.Parallel()
	_, port := serveOnFreePort(t, "--logs", "error", "--sqlite-enabled")
	for _, c := range []call{
		{args: []string{"sql", "CREATE TABLE books (id INTEGER PRIMARY KEY, title TEXT)"}, stdout: "0 rows changed\n"},
		{args: []string{"sql", "INSERT INTO books (title) VALUES (?), (:b)", "--params", `["Ficciones",null]`}, stdout: "2 rows changed\n"},
		{args: []string{"sql", "SELECT * FROM books"}, stdout: "1\tFicciones\n2\tNULL\n"},
		{args: []string{"sql", "SELECT id, title FROM books WHERE id = :id;", "--params", `{"id":1}`, "-o", "table"}, stdout: "id  title\n1   Ficciones\n"},
		{args: []string{"sql", "SELECT 1 x, 9007199254740993 x, x'00' b", "-o", "jsonl"}, stdout: `{"x":1,"x:1":9007199254740993,"b":{"blob":"AA=="}}` + "\n"},
		{args: []string{"sql", "SELECT -1.5 a, NULL b, '=1+1' c, 'x,' || char(10) || '\"' d", "-o", "csv"}, stdout: "a,b,c,d\n-1.5,,'=1+1,\"x,\n\"\"\"\n"},
		{args: []string{"sql", "SELECT NULL a", "-o", "csv"}, stdout: "a\n\"\"\n"},
		{args: []string{"sql", "SELECT 1 WHERE 0", "-o", "json"}, stdout: "[]\n"},
		{args: []string{"sql"}, stdin: "BEGIN; DELETE FROM books WHERE id=2 RETURNING id; SELECT count(*) FROM books; COMMIT;", stdout: "2\n1\n"},
		{args: []string{"sql"}, stdin: "INSERT INTO books VALUES (7, 'a'); INSERT INTO books VALUES (7, 'a');", code: exitError, stderr: "kissvdb: sqlite_error: statement 2, "},
		{args: []string{"sql", "-o", "json", "SELECT 1 a; SELECT 2 b WHERE 0; SELECT 3 c"}, stdout: `[[{"a":1}],[],[{"c":3}]]` + "\n"},
		{args: []string{"sql", "SELECT 'a"}, code: exitError, stderr: "kissvdb: "},
		{args: []string{"sql", "SELECT 1", "--params", "5"}, code: exitUsage, stderr: "kissvdb: --params: is neither an array"},
		{args: []string{"sql", "--timeout", "20ms", "WITH n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT max(i) FROM n"}, code: exitError, stderr: "kissvdb: sqlite_error: the statement has not finished within"},
		{args: []string{"sql", "--timeout", "8d", "SELECT 1"}, code: exitUsage, stderr: "kissvdb: --timeout: must be from"},
		{args: []string{"sql", "--abort"}, stdout: "nothing holds the write lock\n"},
		{args: []string{"sql", "--abort", "SELECT 1"}, code: exitUsage, stderr: "kissvdb: --abort: takes no statement"},
		{args: []string{"sql", ".tables"}, stdout: "books\ttable\n"},
		{args: []string{"sql", ".schema BOOKS"}, stdout: "CREATE TABLE books (id INTEGER PRIMARY KEY, title TEXT);\n"},
		{args: []string{"sql"}, stdin: ".mode json\n\nSELECT 1\n  AS a;\n.mode table\nSELECT 2 AS b", stdout: "[\n{\"a\":1}\n]\nb\n2\n"},
		{args: []string{"sql"}, stdin: "SELECT 1;\n.quit\nSELECT 2;\n", stdout: "1\n"},
		{args: []string{"sql"}, stdin: ".read /no/such/file\nSELECT 2;\n", code: exitError, stderr: "kissvdb: open /no/such/file"},
		{args: []string{"sql"}, stdin: ".mode json\nBEGIN;\nDELETE FROM books;\n", code: exitUsage, stderr: "kissvdb: <statement>: ends inside"},
		{args: []string{"sql", ".dump"}, code: exitUsage, stderr: "kissvdb: .dump: is not known; .help lists the commands"},
	} {
		c.check(t, port)
	}
	if stdout, _, code := runOnce("status", "--port", port, "-o", "jsonl"); code != exitOK || !strings.HasPrefix(stdout, `{"id":"n1",`) {
		t.Errorf("status: exit %d, %s", code, stdout)
	}
	if stdout, _, code := runOnce("status", "--port", port, "-o", "csv"); code != exitOK || !strings.HasPrefix(stdout, "NODE,ROLE,") || strings.Count(stdout, "\n") != 2 {
		t.Errorf("status: exit %d, %s", code, stdout)
	}
	_, closed := serveOnFreePort(t, "--logs", "error")
	(&call{args: []string{"sql", "SELECT 1"}, code: exitError, stderr: "kissvdb: "}).check(t, closed)
}

func TestSQLScriptsWithSavepoints(t *testing.T) {
	t.Parallel()
	_, port := serveOnFreePort(t, "--logs", "error", "--sqlite-enabled")
	const list = "SELECT group_concat(a) FROM t;"
	for _, c := range []call{
		{stdin: "CREATE TABLE t (a UNIQUE)", stdout: "0 rows changed\n"},
		{stdin: "BEGIN; INSERT INTO t VALUES (1); ROLLBACK;", stdout: "0 rows changed\n"},
		{stdin: "BEGIN /* c */ IMMEDIATE TRANSACTION a; INSERT INTO t VALUES (1); ROLLBACK TRANSACTION a", stdout: "0 rows changed\n"},
		{stdin: "begin immediate; INSERT INTO t VALUES (1); SAVEPOINT s; INSERT INTO t VALUES (2), (3); ROLLBACK TO S; commit", stdout: "1 row changed\n"},
		{stdin: "SAVEPOINT s; INSERT INTO t VALUES (:a); RELEASE s;" + list, args: []string{"--params", `{"a":4}`}, stdout: "1,4\n"},
		{stdin: "BEGIN; DELETE FROM t; SELECT count(*) n FROM t; ROLLBACK; SELECT count(*) n FROM t", args: []string{"-o", "json"}, stdout: `[[{"n":0}],[{"n":2}]]` + "\n"},
		{stdin: ".mode table\nBEGIN;\nSAVEPOINT s;\nDELETE FROM t;\nROLLBACK TO s;\nINSERT INTO t VALUES (5);\nCOMMIT;", stdout: "1 row changed\n"},
		// The following scripts fail, and must not change any data.
		{stdin: "DELETE FROM t WHERE a = 1; SAVEPOINT s; INSERT INTO t VALUES (4); RELEASE s", code: exitError, stderr: "kissvdb: sqlite_error: "},
		{stdin: "DELETE FROM t; ROLLBACK TO s", code: exitError, stderr: "kissvdb: sqlite_error: no such savepoint: s"},
		{stdin: "DELETE FROM t; ROLLBACK", code: exitUsage, stderr: "kissvdb: ROLLBACK: has no matching BEGIN"},
		{stdin: "BEGIN; DELETE FROM t; SAVEPOINT s", code: exitUsage, stderr: "kissvdb: BEGIN: has no COMMIT"},
		{stdin: "BEGIN; DELETE FROM t", code: exitError, stderr: "kissvdb: sqlite_error: BEGIN without COMMIT"},
		{stdin: "BEGIN", code: exitUsage, stderr: "kissvdb: <statement>: a transaction ends with the command"},
		{stdin: list, stdout: "1,4,5\n"},
	} {
		c.args = append([]string{"sql"}, c.args...)
		c.check(t, port)
	}
}

// TestSQLRebuildAfterDump checks that the pragma of a dump covers a rebuild whose statements commit on their own.
func TestSQLRebuildAfterDump(t *testing.T) {
	t.Parallel()
	_, port := serveOnFreePort(t, "--logs", "error", "--sqlite-enabled")
	const script = `.mode csv
		PRAGMA foreign_keys=OFF; BEGIN; CREATE TABLE p (id PRIMARY KEY); CREATE TABLE c (p REFERENCES p ON DELETE CASCADE); COMMIT;
		INSERT INTO p VALUES (1);
		INSERT INTO c VALUES (1);
		CREATE TABLE new_p (id PRIMARY KEY, x);
		INSERT INTO new_p (id) SELECT id FROM p;
		DROP TABLE p;
		ALTER TABLE new_p RENAME TO p;`
	var stderr bytes.Buffer
	p := Program{Args: []string{"sql", "--port", port}, Stdin: strings.NewReader(script), Stdout: t.Output(), Stderr: &stderr}
	if code := p.Run(t.Context()); code != 0 {
		t.Fatalf("exit %d: %s", code, &stderr)
	}
	(&call{args: []string{"sql", "SELECT count(*) FROM c JOIN p ON p = id WHERE x IS NULL"}, stdout: "1\n"}).check(t, port)
}

// TestWatch checks that "kissvdb watch" prints each matching change exactly once, even across a restart of
// the node.
func TestWatch(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	node, port := serveOnFreePort(t, "--logs", "error", "--data-dir", dir)
	put := func(key string) {
		t.Helper()
		(&call{args: []string{"put", key, "1"}, stdout: key + ": revision 1\n"}).check(t, port)
	}
	put("a:1")
	put("b:1")
	watch := start(t, nil, "watch", "a:", "--port", port, "-o", "json")
	keys := func() (keys []string) {
		for line := range strings.Lines(watch.stdout.String()) {
			var event struct{ Data struct{ Key string } }
			if err := json.Unmarshal([]byte(line), &event); err != nil {
				t.Fatalf("%q: %v", line, err)
			}
			keys = append(keys, event.Data.Key)
		}
		return keys
	}
	testenv.Eventually(t, "what was there", func() bool { return fmt.Sprint(keys()) == "[a:1]" })
	put("a:2")
	testenv.Eventually(t, "a change", func() bool { return fmt.Sprint(keys()) == "[a:1 a:2]" })
	node.stop(t)
	again := start(t, nil, "serve", "--port", port, "--logs", "error", "--data-dir", dir)
	testenv.Eventually(t, "ready again", func() bool {
		if again.ended() {
			t.Fatal("the node did not start again")
		}
		_, _, code := runOnce("health", "--ready", "--port", port)
		return code == exitOK
	})
	put("a:3")
	testenv.Eventually(t, "a change after the restart", func() bool { return fmt.Sprint(keys()) == "[a:1 a:2 a:3]" })
	for _, c := range []call{
		{args: []string{"watch", "b:", "--snapshot", "--limit", "1", "-o", "jsonl"}, stdout: `{"type":"snapshot","offset":4}` + "\n"},
		{args: []string{"watch", "b:", "--snapshot", "--limit", "1", "-o", "csv"}, stdout: "OFFSET,TIME,TYPE,SUBJECT,DETAIL\n4,,snapshot,,what there is\n"},
		{args: []string{"watch", "--snapshot", "--since", "now"}, code: exitUsage, stderr: "kissvdb: --snapshot, --since: give one of them"},
		{args: []string{"watch", "--since", "yesterday"}, code: exitUsage, stderr: "kissvdb: --since: is neither an offset nor now or oldest"},
		{args: []string{"watch", "--types", "updates"}, code: exitError, stderr: "kissvdb: invalid_argument: "},
	} {
		c.check(t, port)
	}
	if stdout, _, _ := runOnce("watch", "b:", "--snapshot", "--limit", "3", "--port", port); !strings.Contains(stdout, "b:1\t1\n4\t\tprogress\t\tand then each change\n") {
		t.Errorf("a view: %q", stdout)
	}
	if code := watch.stop(t); code != exitOK || watch.stderr.String() != "" {
		t.Errorf("exit %d, %q", code, watch.stderr.String())
	}
}

func TestConfig(t *testing.T) {
	t.Parallel()
	var stdout, stderr bytes.Buffer
	p := Program{Args: []string{"config", "--port", "80", "--unsafe-bind"}, Stdout: &stdout, Stderr: &stderr, Environ: []string{
		"PORT=1", "API_KEY=hidden", "DATA_DIR=x", "LOGS=error", "CLUSTER_PEERS=n1=127.0.0.1:7001,n2=127.0.0.1:7002", "REQUEST_TIMEOUT_SECS=1"}}
	if code := p.Run(context.Background()); code != exitOK || !strings.HasPrefix(stderr.String(), "warning: REQUEST_TIMEOUT_SECS is 1") {
		t.Errorf("exit %d, %q", code, stderr.String())
	}
	for _, want := range []string{
		"PORT_RUST_KISS_VDB\t80\t--port\n",
		"BIND_ADDR\t0.0.0.0\t--unsafe-bind\n",
		"RUSTKISS_API_KEY\t[secret]\tAPI_KEY\n",
		"SQLITE_DB_PATH\tx/sqlite/rustkiss.db\tdefault\n",
		"CLUSTER_ADDR\t127.0.0.1:7001\tCLUSTER_PEERS\n",
		"CLUSTER_PEERS\tn1=127.0.0.1:7001,n2=127.0.0.1:7002\tCLUSTER_PEERS\n",
		"LOGS\terror\tLOGS\n",
		"MAX_K\t256\tdefault\n",
	} {
		if !strings.Contains("\n"+stdout.String(), "\n"+want) {
			t.Errorf("no %q in\n%s", want, stdout.String())
		}
	}
	if strings.Contains(stdout.String(), "hidden") {
		t.Error("the key is printed")
	}
	settings := 0
	eachSetting(t, func(*kong.Flag) { settings++ })
	if lines := strings.Count(stdout.String(), "\n"); lines != settings {
		t.Errorf("%d lines for %d settings", lines, settings)
	}
	refusal(t, []string{"LOGS=loud"}, "config")
}
