package sqlite

import (
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

var slowCallTime = flag.Duration("slow-call-time", 20*time.Millisecond, "the allowance of the queries in TestSlowCalls")

// slowSchema creates the tables of slowCalls.
const slowSchema = `
	CREATE VIRTUAL TABLE article USING fts5(x);
	INSERT INTO article VALUES(repeat('the pump ', 4000)), (repeat('seal ', 131));
	CREATE VIRTUAL TABLE words USING fts5(x);
	INSERT INTO words SELECT group_concat('w' || value, ' ') FROM generate_series(1, 20000);
	CREATE VIRTUAL TABLE grams USING fts5(x, tokenize=trigram);
	INSERT INTO grams VALUES(repeat('a', 200000));
	CREATE VIRTUAL TABLE shapes USING geopoly();
	INSERT INTO shapes VALUES(zigzag)`

// slowCalls lists the built-in functions and virtual tables in which one call can take much longer than reading its
// input, and the other work that SQLite does without checking for an interrupt. Without a limit, each query computes for
// between a tenth of a second and hours.
func slowCalls() map[string]string {
	var names strings.Builder
	for i := range 32_000 {
		fmt.Fprintf(&names, ", :a_parameter_with_a_long_name_%d", i)
	}
	calls := map[string]string{
		"snippet":   "SELECT snippet(article, 0, '[', ']', '', 10) FROM article(repeat('the ', 200))",
		"highlight": "SELECT highlight(article, 0, '[', ']') FROM article(repeat('the ', 1000))",
		"bm25":      "SELECT bm25(article) FROM article(repeat('the ', 1000))",
		"rank":      "SELECT rank FROM article(repeat('the ', 1000))",

		"fts5, ordered by rank": "SELECT rowid FROM article(repeat('seal ', 3200)) ORDER BY rank",
		"fts5, many phrases":    "SELECT rowid FROM article(repeat('the ', 100000))",
		"fts5, many prefixes":   "SELECT rowid FROM words(repeat('w* ', 3000))",
		"fts5, NEAR":            "SELECT rowid FROM grams('NEAR(' || repeat('aaa ', 100) || ')')",
		"fts5, long phrase":     `SELECT rowid FROM grams('"' || repeat('a', 200) || '"')`,

		"like":    "SELECT repeat('a', 1000000) LIKE '%' || repeat('a', 300) || 'b'",
		"glob":    "SELECT repeat('a', 1000000) GLOB '*' || repeat('a', 300) || 'b'",
		"regexp":  "SELECT repeat('a', 1000000) REGEXP repeat('a?', 100) || 'b'",
		"regexpi": "SELECT regexpi(repeat('a?', 100) || 'b', repeat('a', 1000000))",
		"instr":   "SELECT instr(repeat('a', 1000000), repeat('a', 90000) || 'b')",
		"replace": "SELECT length(replace(repeat('a', 1000000), repeat('a', 90000) || 'b', ''))",
		"unhex":   "SELECT unhex(repeat('-', 1000000), repeat('x', 1000000) || '-')",

		"json_pretty": "SELECT json_pretty(repeat('[', 900) || repeat('0,', 900000) || '0' || repeat(']', 900), '')",

		"decimal_mul":  "SELECT length(decimal_mul(repeat('9', 9900), repeat('9', 9900)))",
		"decimal_pow2": "SELECT length(decimal_pow2(-20000))",

		"geopoly_overlap": "SELECT geopoly_overlap(zigzag, zigzag)",
		"geopoly_within":  "SELECT geopoly_within(zigzag, zigzag)",
		"geopoly":         "SELECT rowid FROM shapes WHERE geopoly_overlap(_shape, zigzag)",

		"operators": "SELECT count(*) FROM generate_series(1, 100000), (SELECT repeat('a', 1000000) AS x LIMIT 1) " +
			"WHERE x || value = x || 0 COLLATE uint",
		"compiler": "SELECT 1 IN (0" + names.String() + ")",
	}
	for _, name := range []string{"trim", "ltrim", "rtrim"} {
		calls[name] = "SELECT " + name + "(repeat('a', 9900), repeat('b', 9900) || 'a')"
	}
	for _, prefix := range []string{"json_", "jsonb_"} {
		calls[prefix+"patch"] = "SELECT " + prefix + "patch(o, o) FROM (SELECT json_group_object(value, 0) AS o FROM generate_series(1, 6000))"
		for _, name := range []string{"extract", "remove"} {
			calls[prefix+name] = "SELECT length(" + prefix + name + "(longArray" + strings.Repeat(", '$[#-1]'", 900) + "))"
		}
		for _, name := range []string{"set", "insert", "replace", "array_insert"} {
			calls[prefix+name] = "SELECT length(" + prefix + name + "(longArray" + strings.Repeat(", '$[#-1]', 1", 450) + "))"
		}
	}
	return calls
}

// expand replaces the shorthands in slowSchema and slowCalls.
func expand(sql string) string {
	sql = strings.NewReplacer(
		"longArray", "'[' || repeat('0,', 900000) || '0]'",
		"zigzag", "(SELECT '[' || group_concat(format('[%d,%d]', value % 2 * 1000, value)) || ',[0,0]]' FROM generate_series(0, 60000))",
	).Replace(sql)
	repetition := regexp.MustCompile(`repeat\(('[^']*'), (\d+)\)`)
	return repetition.ReplaceAllString(sql, "replace(printf('%.*c', $2, 'x'), 'x', $1)")
}

func queryOf(sql string) *Query {
	return &Query{SQLStatement: record.SQLStatement{SQL: []byte(expand(sql))}}
}

func isFault(err error, want *fault.Error) bool {
	f, ok := errors.AsType[*fault.Error](err)
	return ok && f.Code == want.Code && strings.HasPrefix(f.Message, want.Message)
}

// openSlowTwin returns a store with slowSchema.
func openSlowTwin(t *testing.T, path string) *twin {
	w := openTwin(t, path, false)
	w.entry(1, expand(slowSchema))
	if len(w.refusals) > 0 {
		t.Fatal(w.refusals)
	}
	return w
}

// TestSlowCalls checks the processor time of the queries, which does not depend on the load of the machine.
func TestSlowCalls(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	const maxOverrun = 500 * time.Millisecond
	w := openSlowTwin(t, filepath.Join(t.TempDir(), "test.db"))
	ctx := WithAllowance(t.Context(), *slowCallTime)
	for name, sql := range slowCalls() {
		r := w.begunReader()
		_, err := r.Query(ctx, queryOf(sql))
		t.Logf("%s: %v", name, r.spent.Round(time.Millisecond))
		// Some queries finish within an allowance of a second.
		if refused := errAllowance(*slowCallTime); (err != nil || *slowCallTime < time.Second) && !isFault(err, refused) {
			t.Errorf("%s has ended with %v, want %v", name, err, refused)
		}
		if r.spent > *slowCallTime+maxOverrun {
			t.Errorf("%s has used %v of processor time", name, r.spent)
		}
		r.Close()
	}
}
