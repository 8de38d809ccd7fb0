package api

import (
	"strings"
	"testing"
)

// TestTxOrderLines checks that last_insert_rowid() and changes() reflect the previous statement of the
// transaction.
func TestTxOrderLines(t *testing.T) {
	t.Parallel()
	f := newSQLFixture(t)
	f.tx(`{"op":"sql.exec","sql":"CREATE TABLE orders(id INTEGER PRIMARY KEY)"},{"op":"sql.exec","sql":"CREATE TABLE lines(parent, n)"}`)
	const line = `{"op":"sql.exec","sql":"INSERT INTO lines VALUES (last_insert_rowid(), changes()) RETURNING *"}`
	f.tx(`{"op":"sql.exec","sql":"INSERT INTO orders VALUES (41), (42)"},{"op":"state.check","key":"none","if_revision":0},`+line).want(t, 200,
		`{"results":[{"rows_affected":2,"last_insert_id":42},{"ok":true},{"rows_affected":1,"last_insert_id":1,"rows":[{"parent":42,"n":2}]}]}`)
	f.tx(line).want(t, 200, `{"results":[{"rows_affected":1,"last_insert_id":2,"rows":[{"parent":0,"n":0}]}]}`)
}

// TestTxRowFormats checks that an operation's row format options override the transaction's options.
func TestTxRowFormats(t *testing.T) {
	t.Parallel()
	f := newSQLFixture(t)
	f.tx(`{"op":"sql.exec","sql":"CREATE TABLE big(id INTEGER PRIMARY KEY, data BLOB)"}`)
	const insert = `"sql":"REPLACE INTO big VALUES (9007199254740993, x'010203') RETURNING id, data"`
	const exact = `"rows":"arrays","big_integers":"strings"`
	want := strings.TrimSpace(f.post("/v1/sql/exec", `{`+insert+`,`+exact+`}`).body)
	if !strings.Contains(want, `"rows":[["9007199254740993",{"blob":"AQID"}]]`) {
		t.Fatal(want)
	}
	f.tx(`{"op":"sql.exec",`+insert+`,`+exact+`}`).want(t, 200, `{"results":[`+want+`]}`)
	f.post("/v1/tx", `{"operations":[{"op":"sql.exec",`+insert+`,"rows":null},{"op":"sql.exec",`+insert+`,"rows":"objects"}],`+exact+`}`).want(t, 200,
		`{"results":[`+want+`,{"rows_affected":1,"last_insert_id":"9007199254740993","rows":[{"id":"9007199254740993","data":"AQID"}]}]}`)
	f.tx(`{"op":"sql.exec",`+insert+`,"rows":"array"}`).want(t, 422, "unprocessable")
}

func TestTxKeepTTL(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	for _, put := range []string{`"op":"state.put","key":"doc:c:1","value":1`, `"op":"doc.put","collection":"c","id":"1","doc":1`} {
		f.tx(`{` + put + `,"ttl_ms":600000}`)
		_, expiry, _ := strings.Cut(f.get("/v1/state/doc:c:1").body, `"expires_at_ms"`)
		if a := f.tx(`{` + put + `,"keep_ttl":true}`); a.status != 200 || strings.Contains(expiry, "null") || !strings.HasSuffix(f.get("/v1/state/doc:c:1").body, expiry) {
			t.Errorf("%s loses the expiry%s: %s", put, expiry, a.body)
		}
		f.tx(`{`+put+`,"keep_ttl":true,"ttl_ms":1}`).want(t, 400, "invalid_argument")
	}
}

// TestAtomicWritesAreTransactions checks that the events of an atomic write are marked as one transaction,
// so that a live view can apply them together.
func TestAtomicWritesAreTransactions(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	const puts = `"operations":[{"key":"doc:c:1","value":{"n":1}},{"key":"doc:c:2","value":{"n":1}}]}`
	f.post("/v1/state/batch_put", `{"atomic":false,`+puts)
	f.post("/v1/state/batch_put", `{"atomic":true,`+puts)
	f.post("/v1/doc/c/delete", `{"filter":{"n":1}}`)
	l := f.listen("/v1/stream?since=0", nil)
	for _, want := range []string{`1,"ts_ms"`, `2,"ts_ms"`, `3,"tx":[3,4]`, `4,"tx":[3,4]`, `5,"tx":[5,6]`, `6,"tx":[5,6]`} {
		if got := l.frame(); !strings.Contains(got, `{"offset":`+want) {
			t.Errorf("frame %q, want %s", got, want)
		}
	}
}

func TestStreamOfRenamedTable(t *testing.T) {
	t.Parallel()
	f := newSQLFixture(t)
	f.post("/v1/sql/exec", `{"sql":"CREATE TABLE fresh(x)"}`)
	f.post("/v1/sql/exec", `{"sql":"ALTER TABLE fresh RENAME TO Price"}`)
	if got := f.listen("/v1/stream?since=0&tables=price", nil).frame(); !strings.Contains(got, `"tables":["Price","fresh"]`) {
		t.Errorf("frame %q", got)
	}
}
