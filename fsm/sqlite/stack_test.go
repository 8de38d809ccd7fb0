package sqlite_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// releasedFormat is the record format of version 0.3.0.
const releasedFormat = 7

func chainOfViews(n int) string {
	var chain strings.Builder
	chain.WriteString("WITH c0(a) AS (SELECT a FROM t)")
	for i := range n {
		fmt.Fprintf(&chain, ", c%d(a) AS (SELECT max(a) FROM c%d)", i+1, i)
	}
	return fmt.Sprintf("%s SELECT a FROM c%d", &chain, n)
}

// wantNested runs query twice: within an INSERT, which must succeed if the parameter writes is true, and on
// its own, which must succeed if the parameter reads is true. Other statements must not be affected.
func wantNested(t *testing.T, r *replica, query string, writes, reads bool) {
	t.Helper()
	text := "INSERT INTO t " + query
	res := r.apply(sql("INSERT INTO t VALUES (1)"), sql(text), sql("DELETE FROM t"))
	if res[0].Fault != nil || (res[1].Fault == nil) != writes || res[2].Fault != nil {
		t.Errorf("%.60s: %v, %v, %v", text, res[0].Fault, res[1].Fault, res[2].Fault)
	}
	if err := r.validate(stmt(text)); err != nil && (reads || !fault.Is(err, fault.SQLite)) {
		t.Errorf("%.60s: validated with %v", text, err)
	}
	if _, err := r.query(t.Context(), query); (err == nil) != reads {
		t.Errorf("%.60s: the query has %v", text, err)
	}
	if got, err := r.query(t.Context(), "SELECT count(*) FROM t"); got != "0" || err != nil {
		t.Errorf("%.60s: then %s, %v", text, got, err)
	}
}

// TestNested checks that statements can nest as deeply as in SQLite, except in old record formats, and that
// a statement which overflows the stack is refused.
func TestNested(t *testing.T) {
	t.Parallel()
	eachLocation(t, func(t *testing.T, dir string) {
		r := newReplica(t, dir)
		r.must(sql("CREATE TABLE t(a)"))
		deep := []string{
			"SELECT 1" + strings.Repeat("+a", 999) + " FROM t",
			"SELECT a FROM t WHERE a = 0" + strings.Repeat(" OR a = a", 997),
			"SELECT " + strings.Repeat("- ", 999) + "a FROM t",
			"SELECT " + strings.Repeat("abs(", 500) + "a" + strings.Repeat(")", 500) + " FROM t",
			"SELECT a FROM t" + strings.Repeat(" UNION ALL SELECT a FROM t", 499),
			"SELECT * FROM " + strings.Repeat("(SELECT * FROM ", 300) + "t" + strings.Repeat(")", 300),
			chainOfViews(400),
		}
		current := r.format
		for _, query := range deep {
			for _, r.format = range []uint64{current, releasedFormat} {
				wantNested(t, r, query, r.format == current, true)
			}
		}
		r.format = current
		wantNested(t, r, "SELECT a FROM t"+strings.Repeat(" UNION SELECT a FROM t", 499)+" ORDER BY 1", true, true)
		for _, query := range []string{
			"SELECT 1" + strings.Repeat("+a", 1000) + " FROM t",
			"SELECT 1" + strings.Repeat(" UNION ALL SELECT 1", 500),
			chainOfViews(5000),
		} {
			wantNested(t, r, query, false, false)
		}
	})
}

// TestDeepSchema checks that every connection can load a deeply nested schema, even for a record with an
// old format.
func TestDeepSchema(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	r.must(sql("CREATE TABLE t(a CHECK (0" + strings.Repeat("+a", 900) + "))"))
	r.format = releasedFormat
	r.must(sql("CREATE TABLE u(a)"))
	r.must(sql("INSERT INTO u VALUES (1)"))
	if got, err := r.query(t.Context(), "SELECT count(*) FROM t, u"); got != "0" || err != nil || r.digest() == "" {
		t.Errorf("got %s, %v", got, err)
	}
}
