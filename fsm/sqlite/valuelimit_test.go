package sqlite_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

const tooBig = "string or blob too big"

// refusalOf returns the message with which a record is refused, or "" if it succeeds.
func (r *replica) refusalOf(rec []byte) string {
	if f := r.apply(rec)[0].Fault; f != nil {
		return f.Message
	}
	return ""
}

// TestValueLimit alternates between the formats on one connection, as a log does around an upgrade.
func TestValueLimit(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	r.must(sql("CREATE TABLE t(a, b)"))
	const rowHeader = 6
	for _, format := range []uint64{15, 16, 15, 16} {
		limit := map[uint64]int{15: 2 << 20, 16: 8 << 20}[format]
		refusal := map[uint64]string{15: tooBig, 16: tooBig + ": a value or a row may have 8 MiB"}[format]
		r.format = format
		for excess, want := range []string{"", refusal} {
			size := limit + excess
			for i, write := range [][]byte{
				sql(fmt.Sprintf("INSERT INTO t(a) VALUES (length(randomblob(%d)))", size)),
				sql(fmt.Sprintf("INSERT INTO t(a) VALUES (length(zeroblob(%d)))", size)),
				sql("INSERT INTO t(a) VALUES (length(?))", make([]byte, size)),
				sql("INSERT INTO t(a) VALUES (length(? || 'x'))", strings.Repeat("x", size-1)),
				sql("INSERT INTO t(b) VALUES (?)", make([]byte, size-rowHeader)),
			} {
				if got := r.refusalOf(write); got != want {
					t.Errorf("format %d, %d bytes, write %d: got %q, want %q", format, size, i, got, want)
				}
			}
		}
		if _, err := r.query(t.Context(), "SELECT length(randomblob(8388608))"); err != nil {
			t.Errorf("after format %d, a query has ended with %v", format, err)
		}
	}
}

func TestAnyRowFitsAResult(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	r.must(sql("CREATE TABLE t(a, b, c)"))
	inserted := r.must(sql("INSERT INTO t VALUES (1, 2, ?) RETURNING *", make([]byte, sqlite.MaxValueBytes-10)))
	if got := len(inserted[0].SQL[0].Rows[0][2].Bytes); got != sqlite.MaxValueBytes-10 {
		t.Errorf("the write returns %d bytes", got)
	}
	for query, fits := range map[string]bool{
		"SELECT *, length(c), 'image/png' FROM t":  true,
		"SELECT c, c FROM t":                       false,
		"SELECT c FROM t UNION ALL SELECT 1":       false,
		"SELECT 1 UNION ALL SELECT c FROM t":       false,
		"SELECT c FROM t ORDER BY a DESC LIMIT 10": true,
	} {
		if _, err := r.query(t.Context(), query); fits != (err == nil) || !fits && !strings.Contains(err.Error(), "4 MiB") {
			t.Errorf("%s: %v", query, err)
		}
	}

	const wide = "SELECT zeroblob(2e6), zeroblob(2e6), zeroblob(2e6), zeroblob(2e6), zeroblob(1e6)"
	for format, want := range map[uint64]string{record.FormatLargeValues - 1: "more than 8 MiB are returned", record.Format: ""} {
		r.format = format
		if got := r.refusalOf(sql(wide)); got != want {
			t.Errorf("format %d: got %q, want %q", format, got, want)
		}
	}
}

// TestDefinitionsKeepTheStatementLimit checks that the schema never gets a text that is too long to be compiled again.
func TestDefinitionsKeepTheStatementLimit(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	long := strings.Repeat("x", 1_200_000)
	r.must(sql("CREATE TABLE t(a CHECK (a <> b), b DEFAULT '"+long+"')"), sql("CREATE TABLE u(a)"),
		sql("CREATE VIEW v AS SELECT 1 AS "+long), sql("CREATE VIEW w AS SELECT 1 AS y"+long))
	const sizes = "SELECT group_concat(length(sql)) FROM sqlite_schema"
	before := r.rows(sizes)
	for _, write := range []string{
		"ALTER TABLE t ADD COLUMN c DEFAULT '" + long + "'",
		"ALTER TABLE t RENAME COLUMN a TO " + long[:600_000],
		"ALTER TABLE t RENAME TO " + long[:950_000],
		"ALTER TABLE t ADD CONSTRAINT c CHECK (a <> '" + long + "')",
		"CREATE TABLE both AS SELECT * FROM v, w",
		"INSERT INTO u VALUES ('" + long + long + "')",
	} {
		got := r.refusalOf(sql(write))
		if got == "" {
			t.Errorf("%.40s is accepted", write)
		}
	}
	r.must(sql("INSERT INTO u VALUES (1)"))
	if got, err := r.query(t.Context(), sizes); got != before || err != nil {
		t.Errorf("the definitions have the sizes %s, not %s: %v", got, before, err)
	}
}
