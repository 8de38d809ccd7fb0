package api

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// drafted executes sql, and allows the node to respond before the statement is replicated. The first
// argument is sent as the Kiss-Step header, which identifies the previous statement.
func (tx sqlTx) drafted(after, sql string) answer {
	return tx.f.do("POST", "/v1/sql/exec", tx.body(sql), headers{stepHeader: after, draftsHeader: "allow"})
}

func TestStepHeaders(t *testing.T) {
	f := newSQLTxFixture(t, nil)
	tx := f.begin(`{"timeout_ms":60000}`)
	first := tx.exec("INSERT INTO t VALUES (1)").header.Get(stepHeader)
	refused := tx.drafted(first, "INSERT INTO t VALUES (1)")
	refused.has(t, 400, "UNIQUE")
	second := tx.drafted(refused.header.Get(stepHeader), "INSERT INTO t VALUES (2)")
	last := second.header.Get(stepHeader)
	if invalid := tx.drafted(last, "INSERT INTO"); invalid.status != 400 || invalid.header.Get(stepHeader) != "" {
		t.Errorf("a statement that did not run has %d %v", invalid.status, invalid.header)
	}
	// Send the same statement again, as a retrying proxy would.
	tx.drafted(refused.header.Get(stepHeader), "INSERT INTO t VALUES (2)").has(t, 200, `"rows_affected":1`)
	f.do("POST", "/v1/sql/redo", tx.body("INSERT INTO t VALUES (2)"), headers{stepHeader: last}).has(t, 200, "")
	f.do("POST", "/v1/sql/query", tx.body(listT), headers{stepHeader: last}).has(t, 200, `"1,2"`)

	commit := fmt.Sprintf(`{"transaction":%q}`, tx.id)
	f.do("POST", "/v1/sql/commit", commit, headers{stepHeader: "9-1-1"}).has(t, 409, "drafts_missing")
	f.do("POST", "/v1/sql/redo", tx.body("DELETE FROM t"), headers{stepHeader: "4-1-1"}).has(t, 409, "drafts_missing")
	f.post("/v1/sql/redo", tx.body("DELETE FROM t")).has(t, 400, stepHeader)
	for _, position := range []string{"x", "1-2", "1-2-3-4", "1-2-3-", "1-2-3-" + strings.Repeat("ab", 17), "0-0-0", "1-ffffffffffffffff-1"} {
		tx.drafted(position, "DELETE FROM t").has(t, 400, stepHeader)
	}
	tx.drafted("", "DELETE FROM t").has(t, 400, draftsHeader)
	f.do("POST", "/v1/sql/commit", commit, headers{stepHeader: last}).has(t, 200, "")
	f.querySQL(listT).has(t, 200, `"1,2"`)
}

func TestIDsOfATransactionWithDrafts(t *testing.T) {
	f := newSQLTxFixture(t, nil)
	begin := f.do("POST", "/v1/sql/begin", `{"timeout_ms":60000}`, headers{draftsHeader: "allow"})
	var begun struct{ Transaction string }
	if err := json.Unmarshal([]byte(begin.body), &begun); err != nil {
		t.Fatal(err)
	}
	marked := sqlTx{f, begun.Transaction}
	position := marked.drafted(begin.header.Get(stepHeader), "INSERT INTO t VALUES (1)").header.Get(stepHeader)
	marked.end("commit").has(t, 409, "drafts_missing")

	plain := marked.id[1:]
	sqlTx{f, plain + ".x"}.end("commit").has(t, 409, "transaction_ended")
	shared := sqlTx{f, plain + "." + position}
	for _, id := range []string{marked.id, shared.id} {
		f.post("/v1/sql/exec", fmt.Sprintf(`{"tx":%q,"sql":"DELETE FROM t"}`, id)).has(t, 400, "has no effect here")
	}
	shared.must("INSERT INTO t VALUES (2)", "INSERT INTO t VALUES (3)")
	commit := fmt.Sprintf(`{"transaction":%q}`, shared.id)
	for range 2 {
		f.do("POST", "/v1/sql/commit", commit, headers{"Idempotency-Key": "commit"}).has(t, 200, "")
	}
	f.querySQL(listT).has(t, 200, `"1,2,3"`)

	sqlTx{f, f.begin(`{"timeout_ms":60000}`).id + ".9-1-1"}.end("rollback").has(t, 200, "")
}

func TestBusyTimeout(t *testing.T) {
	f := newSQLTxFixture(t, nil)
	reader, holder := f.begin(`{"mode":"deferred","timeout_ms":60000}`), f.begin(`{"timeout_ms":60000}`)
	reader.query(listT).has(t, 200, "")
	for path, body := range map[string]string{"begin": "{}", "exec": `{"sql":"INSERT INTO t VALUES (1)"}`} {
		for _, ms := range []string{"0", "20"} {
			busy := f.do("POST", "/v1/sql/"+path, body, headers{lockWaitHeader: ms})
			busy.has(t, 503, `"sqlite_code":"SQLITE_BUSY"`)
			busy.has(t, 503, "database is locked")
		}
		f.do("POST", "/v1/sql/"+path, body, headers{lockWaitHeader: "1s"}).has(t, 400, lockWaitHeader)
	}
	holder.must("INSERT INTO t VALUES (2)")
	holder.end("commit").has(t, 200, "")
	reader.exec("DELETE FROM t").has(t, 400, "database is locked")
	f.do("POST", "/v1/sql/exec", `{"sql":"INSERT INTO t VALUES (3)"}`, headers{lockWaitHeader: "0"}).has(t, 200, "")
	f.querySQL(listT).has(t, 200, `"2,3"`)
}

func TestErrorsOfHranaHaveACode(t *testing.T) {
	newSQLTxFixture(t, nil).post("/v2/pipeline", `{"baton":"x","requests":[]}`).has(t, 400, `"code":"INVALID_ARGUMENT"`)
}
