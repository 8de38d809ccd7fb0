package record

import (
	"bytes"
	"math"
	"slices"
)

// SQLStatement is one statement with its positional parameters.
type SQLStatement struct {
	SQL    []byte
	Params SQLParams
	// Action is always SQLRun outside a script. A statement with any other action has no parameters.
	Action SQLAction

	// ExpectRows, if set, is the number of rows that the statement must change.
	ExpectRows Optional
}

// Size returns the number of bytes that s takes in a script.
func (s *SQLStatement) Size() int {
	return 1 + sizeOfBytes(s.SQL) + sizeOfUint(uint64(s.Params.count)) + s.Params.Size()
}

// SQLAction is the effect of a statement in a script. Statements that SQLite ignores or
// rejects inside a transaction are not run; their text is kept for counting, for error messages
// and for FormatOrphans. The numbers must not change.
type SQLAction uint8

// The actions of statements in a script.
const (
	SQLRun  SQLAction = 0
	SQLSkip SQLAction = 1 // does nothing
	// SQLForeignKeysOff turns off foreign key enforcement for the following statements. The record is
	// refused if a violation remains at its end, except as FormatOrphans allows.
	SQLForeignKeysOff  SQLAction = 2
	SQLForeignKeysOn   SQLAction = 3
	SQLDeferForeignKey SQLAction = 4 // defers foreign key checks to the end of the record
)

// SQLExec runs statements in order and atomically. Like any record, it contains only the client's request:
// the time and the random seed of a statement derive from the entry and from the statement's position in
// the entry. Layout: kind, number of statements, then for each statement: text, number of parameters,
// parameters.
//
// A script may have more statements and more kinds of statements, and returns only totals and the first
// results. Its kind is KindSQLScript, and each encoded statement begins with its action.
//
// If any statement has ExpectRows, the record has a prefix: KindSQLExpect, the number of such statements,
// then the index and ExpectRows of each.
//
// An SQLExec keeps its statements encoded, so it takes as much memory as it takes space in the log. A slice of a million
// short statements would take ten times as much.
type SQLExec struct {
	script   bool
	count    int
	encoded  []byte
	expected []expectedRows // ordered by statement
}

// expectedRows is the ExpectRows of the statement with the given index.
type expectedRows struct{ statement, rows uint64 }

// MaxScript is the maximum number of statements in a script. It is checked before the script is proposed.
const MaxScript = 1 << 20

// NewSQLExec returns a record with copies of the given statements.
func NewSQLExec(statements ...SQLStatement) *SQLExec { return newSQLExec(false, statements) }

// NewSQLScript is like NewSQLExec, but returns a script.
func NewSQLScript(statements ...SQLStatement) *SQLExec { return newSQLExec(true, statements) }

func newSQLExec(script bool, statements []SQLStatement) *SQLExec {
	x := &SQLExec{script: script}
	size := 0
	for i := range statements {
		size += statements[i].Size()
	}
	x.Grow(size)
	for _, s := range statements {
		x.Add(s)
	}
	return x
}

// Grow makes room for further statements that take n bytes in the log.
func (x *SQLExec) Grow(n int) { x.encoded = slices.Grow(x.encoded, n) }

// Add appends a copy of s.
func (x *SQLExec) Add(s SQLStatement) {
	if s.ExpectRows.Set {
		x.expected = append(x.expected, expectedRows{uint64(x.count), s.ExpectRows.Value})
	}
	if x.script {
		x.encoded = append(x.encoded, byte(s.Action))
	}
	x.encoded = AppendBytes(x.encoded, s.SQL)
	x.encoded = AppendUint(x.encoded, uint64(s.Params.count))
	x.encoded = append(x.encoded, s.Params.encoded...)
	x.count++
}

// IsScript reports whether x is a script.
func (x *SQLExec) IsScript() bool { return x.script }

// Len returns the number of statements.
func (x *SQLExec) Len() int { return x.count }

// All yields the statements with their indexes. The caller must not modify their bytes.
func (x *SQLExec) All(yield func(int, SQLStatement) bool) {
	r, expected := Reader{b: x.encoded}, x.expected
	for i := range x.count {
		s := r.sqlStatement(x.script)
		if len(expected) > 0 && expected[0].statement == uint64(i) {
			s.ExpectRows, expected = Some(expected[0].rows), expected[1:]
		}
		if !yield(i, s) {
			return
		}
	}
}

// Statement returns the statement with the given index, which must exist. It has to read all earlier statements.
func (x *SQLExec) Statement(index int) SQLStatement {
	for i, s := range x.All {
		if i == index {
			return s
		}
	}
	panic("record: the index of an SQL statement is out of range")
}

// Rewrite replaces each statement of x with the result of edit, and makes x a script if script is true. Earlier copies of
// x keep their statements.
func (x *SQLExec) Rewrite(script bool, edit func(SQLStatement) SQLStatement) {
	edited := SQLExec{script: script || x.script}
	edited.Grow(len(x.encoded) + x.count)
	for _, s := range x.All {
		edited.Add(edit(s))
	}
	*x = edited
}

// Kind returns KindSQLExec or KindSQLScript, which is also the kind of the result.
func (x *SQLExec) Kind() Kind {
	if x.script {
		return KindSQLScript
	}
	return KindSQLExec
}

// Append appends the encoded record to dst.
func (x *SQLExec) Append(dst []byte) []byte {
	if len(x.expected) > 0 {
		dst = AppendUint(append(dst, byte(KindSQLExpect)), uint64(len(x.expected)))
		for _, e := range x.expected {
			dst = AppendUint(AppendUint(dst, e.statement), e.rows)
		}
	}
	dst = AppendUint(append(dst, byte(x.Kind())), uint64(x.count))
	return append(dst, x.encoded...)
}

// expectedRows reads the optional KindSQLExpect prefix of an SQL record.
func (r *Reader) expectedRows() (expected []expectedRows) {
	if KindOf(r.b) != KindSQLExpect {
		return nil
	}
	expectKind(r, KindSQLExpect)
	var least uint64
	for n := r.operations("expected rows"); n > 0 && r.err == nil; n-- {
		i := r.Uint("statement with expected rows")
		if i < least || i > MaxScript {
			r.fail("statement with expected rows")
		}
		expected = append(expected, expectedRows{i, r.Uint("expected rows")})
		least = i + 1
	}
	if len(expected) == 0 {
		r.fail("expected rows")
	}
	return expected
}

// sqlStatement reads a statement without its ExpectRows.
func (r *Reader) sqlStatement(script bool) (s SQLStatement) {
	if script {
		if s.Action = SQLAction(r.Byte("sql action")); s.Action > SQLDeferForeignKey {
			r.fail("sql action")
		}
	}
	s.SQL = r.Bytes("sql statement")
	s.Params = r.sqlParams()
	return s
}

// DecodeSQLExec validates a record of KindSQLExec, KindSQLScript or KindSQLExpect. The result refers to rec.
func DecodeSQLExec(rec []byte) (SQLExec, error) {
	r := Reader{b: rec}
	x := SQLExec{expected: r.expectedRows()}
	x.script = KindOf(r.b) == KindSQLScript
	expectKind(&r, x.Kind())
	limit := MaxBatch
	if x.script {
		limit = math.MaxInt
	}
	x.count = r.atMost(limit, "sql statements")
	start := r.b
	for i := 0; i < x.count && r.err == nil; i++ {
		r.sqlStatement(x.script)
	}
	if n := len(x.expected); n > 0 && x.expected[n-1].statement >= uint64(x.count) {
		r.fail("statement with expected rows")
	}
	if err := r.Done("sql"); err != nil {
		return SQLExec{}, err
	}
	if x.count > 0 {
		x.encoded = r.since(start)
	}
	return x, nil
}

func (x *SQLExec) validate() error { return nil }

func (x *SQLExec) size() int { return overhead*(1+len(x.expected)) + len(x.encoded) }

// onlyDeletes reports whether an SQLExec deletes, drops or switches foreign keys, and has no other statements except
// SELECT. The effects of triggers are ignored.
func onlyDeletes(rec []byte) (deletes bool) {
	x, err := DecodeSQLExec(rec)
	if err != nil {
		return false
	}
	for _, s := range x.All {
		switch {
		case beginsWith(s.SQL, "DELETE"), beginsWith(s.SQL, "DROP"):
			deletes = true
		case s.Action == SQLForeignKeysOff, s.Action == SQLForeignKeysOn:
			deletes = true // A drop may need these pragmas, also as separate steps of its transaction.
		case !beginsWith(s.SQL, "SELECT"):
			return false
		}
	}
	return deletes
}

// beginsWith reports whether a statement begins with a keyword, apart from space and comments.
func beginsWith(sql []byte, keyword string) bool {
	for {
		sql = bytes.TrimLeft(sql, " \t\n\f\r")
		var end []byte
		switch {
		case bytes.HasPrefix(sql, []byte("--")):
			end = []byte("\n")
		case bytes.HasPrefix(sql, []byte("/*")):
			end = []byte("*/")
		default:
			word := sql[:len(sql)-len(bytes.TrimLeftFunc(sql, isLetter))]
			return bytes.EqualFold(word, []byte(keyword))
		}
		_, rest, found := bytes.Cut(sql[2:], end)
		if !found {
			return false
		}
		sql = rest
	}
}

func isLetter(c rune) bool { return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' }
