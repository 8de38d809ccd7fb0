package api

import (
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/metrics"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

func (f *fixture) tx(operations string) answer {
	f.t.Helper()
	return f.post("/v1/tx", `{"operations":[`+operations+`]}`)
}

// newTxFixture returns a fixture that has a vector collection and one stored key.
func newTxFixture(t *testing.T) *fixture {
	f := newFixture(t, nil)
	f.post("/v1/vector/docs", `{"dim":2,"metric":"dot"}`).want(t, 200, `{"collection":"docs","dim":2,"metric":"dot"}`)
	f.put("/v1/state/a", `{"value":1}`)
	return f
}

// TestTx checks that each operation returns the same result as its standalone route, and that later
// operations see its effect.
func TestTx(t *testing.T) {
	t.Parallel()
	f := newTxFixture(t)
	a := f.tx(`{"op":"state.put","key":"b","value":{ "x" : 1 },"vector":[1,2]},
		{"value":2,"if_revision":1,"key":"b","op":"state.put"},
		{"op":"state.check","key":"b","if_revision":2,"vector":null},
		{"op":"state.check","key":"none","if_revision":0},
		{"op":"vector.upsert","collection":"docs","id":"p","vector":[0.5,-1],"meta":{"n":1}},
		{"vector_b64":"AACAPwAAAEA=","op":"vector.upsert","collection":"docs","id":"q"},
		{"op":"vector.delete","collection":"docs","id":"q"},
		{"op":"doc.put","collection":"notes","id":"n:1","doc":{ "tag" : "x", "vector":[1] },"if_revision":0},
		{"op":"doc.put","collection":"notes","id":"n2","doc":null,"ttl_ms":null},
		{"op":"doc.delete","collection":"notes","id":"n2","if_revision":1},
		{"op":"state.check","key":"doc:notes:n:1","if_revision":1},
		{"op":"state.delete","key":"none"},
		{"op":"state.delete","key":"a","if_revision":1}`)
	a.want(t, 200, `{"results":[{"key":"b","revision":1,"expires_at_ms":null},{"key":"b","revision":2,"expires_at_ms":null},`+
		`{"ok":true},{"ok":true},{"ok":true},{"ok":true},{"deleted":true},`+
		`{"id":"n:1","revision":1,"doc":{"tag":"x","vector":[1]}},{"id":"n2","revision":1,"doc":null},{"deleted":true},{"ok":true},`+
		`{"deleted":false},{"deleted":true}]}`)
	if got := a.header.Get("Kiss-Offset"); got != "11" {
		t.Errorf("Kiss-Offset is %q", got)
	}
	f.get("/v1/state/b").want(t, 200, `{"key":"b","value":2,"revision":2,"expires_at_ms":null}`)
	f.get("/v1/state/a").want(t, 404, "not_found")
	f.get("/v1/vector/docs/get?id=p").want(t, 200, `{"id":"p","vector":[0.5,-1],"meta":{"n":1}}`)
	f.get("/v1/vector/docs/get?id=q").want(t, 404, "not_found")
	f.post("/v1/doc/notes/find", `{"filter":{"tag":"x"}}`).want(t, 200, `{"documents":[{"id":"n:1","doc":{"tag":"x","vector":[1]},"revision":1}]}`)
}

// TestTxOrderOfMembers checks that a JSON field is decoded correctly when it follows a value that contains
// white space.
func TestTxOrderOfMembers(t *testing.T) {
	t.Parallel()
	f := newTxFixture(t)
	f.tx(`{"meta":{ "n" : [ 1, 2 ] , "s" : "}" },"vector":[1,2],"id":"p","op":"vector.upsert","collection":"docs"}`).want(t, 200, `{"results":[{"ok":true}]}`)
	f.get("/v1/vector/docs/get?id=p").want(t, 200, `{"id":"p","vector":[1,2],"meta":{"n":[1,2],"s":"}"}}`)
}

// TestTxRefusals checks that a failed transaction has no effect. Its error must give the index of the first
// failing operation, and must be the error that this operation would get on its own, whether the API or the
// store rejects it.
func TestTxRefusals(t *testing.T) {
	t.Parallel()
	f := newTxFixture(t)
	const fine = `{"op":"state.put","key":"x","value":1,"vector":[3]},{"op":"vector.upsert","collection":"docs","id":"x","vector":[1,2]},`
	for _, c := range []struct {
		operation string
		status    int
		code      string
	}{
		{`{"op":"state.put","key":"a","value":2,"if_revision":7}`, 409, "revision_mismatch"},
		{`{"op":"state.delete","key":"a","if_revision":0}`, 409, "revision_mismatch"},
		{`{"op":"state.check","key":"a","if_revision":2}`, 409, "revision_mismatch"},
		{`{"op":"state.check","key":"x","if_revision":0}`, 409, "revision_mismatch"},
		{`{"op":"vector.upsert","collection":"none","id":"x","vector":[1,2]}`, 404, "not_found"},
		{`{"op":"vector.upsert","collection":"docs","id":"x","vector":[1]}`, 400, "dim_mismatch"},
		{`{"op":"vector.delete","collection":"docs","id":"y"}`, 404, "not_found"},
		{`{"op":"doc.put","collection":"notes","id":"y","doc":1,"if_revision":1}`, 409, "revision_mismatch"},
		{`{"op":"doc.delete","collection":"notes","id":"y","if_revision":1}`, 409, "revision_mismatch"},

		{`{"op":"state.put","key":"","value":1}`, 400, "invalid_argument"},
		{`{"op":"state.put","key":"docidx:a:b:c","value":1}`, 400, "invalid_argument"},
		{`{"op":"state.put","key":"` + strings.Repeat("k", 513) + `","value":1}`, 400, "invalid_argument"},
		{`{"op":"state.put","key":"y","value":"` + strings.Repeat("v", 64<<10) + `"}`, 413, "payload_too_large"},
		{`{"op":"state.delete","key":""}`, 400, "invalid_argument"},
		{`{"op":"vector.upsert","collection":"..","id":"x","vector":[1,2]}`, 400, "invalid_argument"},
		{`{"op":"vector.upsert","collection":"docs","id":"","vector":[1,2]}`, 400, "invalid_argument"},
		{`{"op":"vector.upsert","collection":"docs","id":"x","vector":[1,1e99]}`, 400, "invalid_argument"},
		{`{"op":"vector.upsert","collection":"docs","id":"x","vector":[]}`, 400, "dim_mismatch"},
		{`{"op":"vector.delete","collection":"docs","id":"` + strings.Repeat("i", 129) + `"}`, 400, "invalid_argument"},
		{`{"op":"vector.delete","collection":"` + strings.Repeat("c", 65) + `","id":"x"}`, 400, "invalid_argument"},
		{`{"op":"doc.put","collection":"a b","id":"y","doc":1}`, 400, "invalid_argument"},
		{`{"op":"doc.put","collection":"notes","id":"","doc":1}`, 400, "invalid_argument"},
		{`{"op":"doc.put","collection":"notes","id":"y","doc":"` + strings.Repeat("v", 64<<10) + `"}`, 413, "payload_too_large"},
		{`{"op":"doc.delete","collection":"notes","id":"` + strings.Repeat("i", 129) + `"}`, 400, "invalid_argument"},

		{`1`, 422, "unprocessable"},
		{`{"op":"doc.put","collection":"notes","id":"y"}`, 422, "unprocessable"},
		{`{"op":"doc.put","collection":"notes","doc":1}`, 422, "unprocessable"},
		{`{"op":"doc.put","id":"y","doc":1}`, 422, "unprocessable"},
		{`{"op":"doc.put","collection":"notes","id":"y","doc":1,"ttl_ms":"1"}`, 422, "unprocessable"},
		{`{"op":"doc.put","collection":"notes","id":"y","doc":` + strings.Repeat("[", 129) + strings.Repeat("]", 129) + `}`, 422, "unprocessable"},
		{`{"op":"doc.delete","collection":"notes","id":1}`, 422, "unprocessable"},
		{`{}`, 422, "unprocessable"},
		{`{"op":null}`, 422, "unprocessable"},
		{`{"op":"state.get","key":"a"}`, 422, "unprocessable"},
		{`{"op":"state.put","key":"a"}`, 422, "unprocessable"},
		{`{"op":"state.put","value":1}`, 422, "unprocessable"},
		{`{"op":"state.put","key":"a","value":1,"ttl_ms":-1}`, 422, "unprocessable"},
		{`{"op":"state.delete"}`, 422, "unprocessable"},
		{`{"op":"state.delete","key":1}`, 422, "unprocessable"},
		{`{"op":"state.check","key":"a"}`, 422, "unprocessable"},
		{`{"op":"state.check","key":"a","if_revision":null}`, 422, "unprocessable"},
		{`{"op":"vector.upsert","collection":"docs","id":"x"}`, 422, "unprocessable"},
		{`{"op":"vector.upsert","id":"x","vector":[1,2]}`, 422, "unprocessable"},
		{`{"op":"vector.upsert","collection":"docs","id":"x","vector":["1",2]}`, 422, "unprocessable"},
		{`{"op":"vector.delete","collection":"docs"}`, 422, "unprocessable"},
		{`{"op":"vector.delete","collection":1,"id":"x"}`, 422, "unprocessable"},
	} {
		a := f.tx(fine + c.operation)
		a.want(t, c.status, c.code)
		if !strings.Contains(a.body, `"operation":2}`) {
			t.Errorf("%s: %s does not name operation 2", c.operation, a.body)
		}
	}
	// Validation errors take precedence over errors that depend on the data, and the first validation error
	// is reported.
	a := f.tx(fine + `{"op":"state.check","key":"a","if_revision":9},{"op":"state.put","key":"","value":1},{"op":"none"}`)
	a.want(t, 400, "invalid_argument")
	if !strings.Contains(a.body, `"operation":3}`) {
		t.Errorf("%s does not name operation 3", a.body)
	}
	if f.node.Offset() != 2 {
		t.Errorf("refused transactions left events up to %d", f.node.Offset())
	}
	f.get("/v1/state/x").want(t, 404, "not_found")
	f.get("/v1/vector/docs/get?id=x").want(t, 404, "not_found")
}

// TestTxSQL checks that SQL statements in a transaction see the effects of earlier statements, including
// schema changes, and are rolled back with the other operations.
func TestTxSQL(t *testing.T) {
	t.Parallel()
	f := newSQLFixture(t)
	a := f.tx(`{"op":"state.put","key":"a","value":1},{"op":"sql.exec","sql":"CREATE TABLE u(x UNIQUE)"},
		{"op":"sql.exec","sql":"INSERT INTO u VALUES (?), (?) RETURNING x","params":[1,"b"]},{"op":"doc.put","collection":"c","id":"d","doc":1}`)
	a.want(t, 200, `{"results":[{"key":"a","revision":1,"expires_at_ms":null},{"rows_affected":0,"last_insert_id":0},`+
		`{"rows_affected":2,"last_insert_id":2,"rows":[{"x":1},{"x":"b"}]},{"id":"d","revision":1,"doc":1}]}`)
	if got := a.header.Get("Kiss-Offset"); got != "5" {
		t.Errorf("Kiss-Offset is %q", got)
	}
	for _, c := range []struct {
		operations string
		status     int
		code       string
		index      string
	}{
		{`{"op":"sql.exec","sql":"DELETE FROM u"},{"op":"state.check","key":"a","if_revision":0}`, 409, "revision_mismatch", "1"},
		{`{"op":"sql.exec","sql":"DROP TABLE u"},{"op":"vector.delete","collection":"c","id":"x"}`, 404, "not_found", "1"},
		{`{"op":"state.put","key":"a","value":2},{"op":"sql.exec","sql":"DELETE FROM t"},{"op":"sql.exec","sql":"INSERT OR ROLLBACK INTO u VALUES (1)"}`, 400, "sqlite_error", "2"},
		{`{"op":"state.put","key":"a","value":2},{"op":"sql.exec","sql":"INSERT INTO none VALUES (1)"}`, 400, "sqlite_error", "1"},
		{`{"op":"state.put","key":"a","value":2},{"op":"sql.exec","sql":"COMMIT"},{"op":"none"}`, 400, "sqlite_error", "1"},
		{`{"op":"sql.exec","sql":"DELETE"},{"op":"state.put","key":"","value":1}`, 400, "sqlite_error", "0"},
		{`{"op":"sql.exec","sql":"DELETE FROM u"},{"op":"sql.exec","sql":1}`, 422, "unprocessable", "1"},
		{`{"op":"sql.exec","statements":[{"sql":"DELETE FROM u"}]}`, 422, "unprocessable", "0"},
	} {
		a := f.tx(c.operations)
		a.want(t, c.status, c.code)
		if !strings.Contains(a.body, `"operation":`+c.index+`}`) {
			t.Errorf("%s: %s does not name operation %s", c.operations, a.body, c.index)
		}
	}
	f.post(queryPath, `{"sql":"SELECT count(*) AS n FROM u"}`).want(t, 200, `{"rows":[{"n":2}],"columns":["n"]}`)
	f.get("/v1/state/a").want(t, 200, `{"key":"a","value":1,"revision":1,"expires_at_ms":null}`)

	off := newFixture(t, nil).tx(`{"op":"state.put","key":"a","value":1},{"op":"sql.exec"}`)
	off.want(t, 404, "not_enabled")
	if !strings.Contains(off.body, `"operation":1}`) {
		t.Errorf("%s does not name operation 1", off.body)
	}
}

func TestTxShapes(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	check := `{"op":"state.check","key":"a","if_revision":0}`
	for _, c := range []struct {
		body   string
		status int
		code   string
	}{
		{`{"operations":[]}`, 400, "invalid_argument"},
		{`{"operations":[` + check + strings.Repeat(","+check, 256) + `]}`, 400, "invalid_argument"},
		{`{"operations":[` + check + `]`, 400, "invalid_argument"},
		{`{}`, 422, "unprocessable"},
		{`[]`, 422, "unprocessable"},
		{`{"operations":{}}`, 422, "unprocessable"},
		{`{"operations":null}`, 422, "unprocessable"},
	} {
		a := f.post("/v1/tx", c.body)
		a.want(t, c.status, c.code)
		if strings.Contains(a.body, `"operation":`) {
			t.Errorf("%s names an operation", a.body)
		}
	}
	a := f.post("/v1/tx", `{"operations":[`+check+strings.Repeat(","+check, 255)+`]}`)
	if a.status != 200 || strings.Count(a.body, `{"ok":true}`) != 256 || a.header.Get("Kiss-Offset") != "0" {
		t.Errorf("%d at %s: %.100s", a.status, a.header.Get("Kiss-Offset"), a.body)
	}
	f.do("GET", "/v1/tx", "", nil).want(t, 405, "method_not_allowed")
}

// TestTxStream checks that events identify their transaction, and that a client which is disconnected in
// the middle of a transaction resumes with its remaining events.
func TestTxStream(t *testing.T) {
	t.Parallel()
	f := newTxFixture(t)
	f.tx(`{"op":"state.put","key":"b","value":1},{"op":"vector.upsert","collection":"docs","id":"p","vector":[1,2]},{"op":"state.delete","key":"b"}`)
	f.put("/v1/state/c", `{"value":1}`)
	l := f.listen("/v1/stream?progress=1", headers{"Last-Event-ID": "3"})
	l.want("hello")
	for _, id := range []string{"4", "5"} {
		if got := l.frame(); !strings.Contains(got, `data: {"offset":`+id+`,"tx":[3,5],"ts_ms":`) {
			t.Errorf("frame %q", got)
		}
	}
	if got := l.frame(); !strings.Contains(got, `data: {"offset":6,"ts_ms":`) {
		t.Errorf("frame %q", got)
	}
	l.want("caught_up")
}

// FuzzTxBody compares the fast and the slow path for a body with vectors. It also checks that the resulting
// log records can be decoded, because an undecodable record would stop the node.
func FuzzTxBody(f *testing.F) {
	for _, seed := range []string{`{"operations":[{"op":"state.put","key":"a","value":{"x":1},"ttl_ms":5,"vector":[1]},{"op":"vector.upsert","collection":"c","id":"p","vector":[1,2.5],"meta":{}}]}`,
		`{"operations":[{"vector":[1],"op":"vector.delete","id":"p","collection":"c"},{"op":"vector.upsert","id":"p","vector_b64":"AACAPw==","collection":"c"}]}`,
		`{"operations":[{"meta":{ "n" : 1 },"vector":[1],"op":"vector.upsert","id":"p","collection":"c"}]}`,
		`{"operations":[{"op":"state.check","key":"a","if_revision":0},{"op":"state.delete","key":"\u0061","if_revision":3}]}`,
		`{"operations":[{"op":"doc.put","id":"p","doc":[ 1 ],"collection":"c","ttl_ms":1},{"op":"doc.delete","id":"p","collection":"c"}]}`,
		`{"operations":[{"op":"sql.exec","sql":"DELETE FROM t WHERE a=?","params":[{"blob":"AQID"}]},{"sql":"","op":"sql.exec","params":[1,null,1.5,true]}]}`,
		`{"operations":[{"op":"vector.upsert","vector":[1e39],"id":"p","collection":"c"}]}`, `{"operations":[{"op":"state.put"}]}`, `{"operations":[1]}`} {
		f.Add([]byte(seed))
	}
	table := newOperationTable(f)
	decodeRecords := func(v *vectors, body []byte) (any, error) {
		operations, err := table.decodeTx(body, bearer{}, v, testQuota())
		var records [][]byte
		for _, op := range operations {
			records = append(records, op.record.Append(nil))
		}
		return records, err
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		if fast, slow, _ := readBoth(body, "operations", decodeRecords); fast != slow {
			t.Errorf("%q: %s, slowly %s", body, fast, slow)
		}
		var v vectors
		parsed, err := v.parse(body, "operations", testLimits.vectorDim, wire.Parse)
		if err != nil {
			return
		}
		records, err := decodeRecords(&v, parsed)
		if err != nil {
			if statusOf(fault.CodeOf(err)) >= 500 {
				t.Errorf("%q: %v", body, err)
			}
			return
		}
		tx := record.Tx{Operations: records.([][]byte)}
		if _, err := record.DecodeTx(tx.Append(nil)); err != nil {
			t.Errorf("%q: %v", body, err)
		}
		for _, rec := range tx.Operations {
			if err := decodes(rec); err != nil {
				t.Errorf("%q made %x: %v", body, rec, err)
			}
		}
	})
}

// TestEveryTxKindHasAnOperation fails when a kind of record is allowed in transactions, but
// no operation produces it, or when an operation does not name its resource.
func TestEveryTxKindHasAnOperation(t *testing.T) {
	t.Parallel()
	samples := map[string]string{
		"state.put":              `"key":"a","value":1`,
		"state.delete":           `"key":"a"`,
		"state.check":            `"key":"a","if_revision":1`,
		"state.add":              `"key":"a"`,
		"state.touch":            `"key":"a","ttl_ms":1`,
		"doc.insert":             `"collection":"c","doc":1`,
		"doc.update":             `"collection":"c","filter":{"a":1},"unset":["a"]`,
		"doc.put":                `"collection":"c","id":"a","doc":1`,
		"doc.patch":              `"collection":"c","id":"a","patch":{}`,
		"doc.delete":             `"collection":"c","id":"a"`,
		"doc.delete_matching":    `"collection":"c","filter":{"a":1}`,
		"vector.upsert":          `"collection":"c","id":"a","vector":[1]`,
		"vector.upsert_batch":    `"collection":"c","items":[{"id":"a","vector":[1]}]`,
		"vector.update":          `"collection":"c","id":"a","meta":1`,
		"vector.delete":          `"collection":"c","id":"a"`,
		"vector.delete_matching": `"collection":"c","filter":{"a":1}`,
		"sql.exec":               `"sql":"DELETE FROM t"`,
	}
	produced := map[record.Kind]bool{record.KindSQLExpect: true} // sql.exec produces this kind with expect_rows.
	for name, entry := range newOperationTable(t) {
		op, err := entry.decode(txInput{quota: testQuota(), object: []byte("{" + samples[name] + "}"), vectors: &vectors{maxDim: 1}})
		if err != nil {
			t.Fatalf("%s needs a valid sample: %v", name, err)
		}
		if op.resource == (access.Resource{}) || op.result == nil {
			t.Errorf("%s has no resource or no result", name)
		}
		produced[record.KindOf(op.record.Append(nil))] = true
	}
	for _, kind := range record.Kinds() {
		if produced[kind] != record.InTx(kind) {
			t.Errorf("%s: has an operation: %t, allowed in a transaction: %t", kind, produced[kind], record.InTx(kind))
		}
	}
}

func newOperationTable(t testing.TB) operationTable {
	n := openSQLNode(t)
	return newHandlers(t.Context(), new(testConfig()), n, metrics.New(n, nil, "", nil), nil).operations()
}

func decodes(rec []byte) (err error) {
	switch record.KindOf(rec) {
	case record.KindStatePut:
		_, err = record.DecodeStatePut(rec)
	case record.KindStateDelete:
		_, err = record.DecodeStateDelete(rec)
	case record.KindStateCheck:
		_, err = record.DecodeStateCheck(rec)
	case record.KindVectorPutAll:
		_, err = record.DecodeVectorPutAll(rec)
	case record.KindVectorPut:
		_, err = record.DecodeVectorPut(rec)
	case record.KindVectorPatch:
		_, err = record.DecodeVectorPatch(rec)
	case record.KindVectorDelete:
		_, err = record.DecodeVectorDelete(rec)
	case record.KindSQLExec:
		_, err = record.DecodeSQLExec(rec)
	default:
		err = record.ErrCorrupt
	}
	return err
}
