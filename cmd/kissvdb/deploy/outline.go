package deploy

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// An outline describes a schema regardless of how its statements are written. It maps the folded name of each table and
// view to a list of facts, such as its columns, constraints, indexes and triggers.
type outline map[string][]string

// selectFacts returns the fields of a factRow.
const selectFacts = `WITH
  objects AS (SELECT type, name, tbl_name, sql FROM sqlite_schema WHERE name NOT GLOB 'sqlite_*'),
  tables AS (SELECT name, sql FROM objects WHERE sql LIKE 'CREATE TABLE%')
SELECT name AS "table", name, 'table' AS fact, sql FROM tables
UNION ALL SELECT tbl_name, name, '', sql FROM objects WHERE sql NOT LIKE 'CREATE TABLE%'
UNION ALL SELECT t.name, c.name, format('column %d, %s', c.cid + 1, c.name),
    c.type || iif(c."notnull", ' not null', '') || ifnull(' default ' || c.dflt_value, '')
  FROM tables t, pragma_table_xinfo(t.name) c
UNION ALL SELECT t.name, '', format('primary key (%s)', group_concat(c.name, ', ' ORDER BY c.pk)), ''
  FROM tables t, pragma_table_xinfo(t.name) c WHERE c.pk GROUP BY t.name
UNION ALL SELECT t.name, '', format('unique (%s)', group_concat(c.name, ', ' ORDER BY c.seqno)), ''
  FROM tables t, pragma_index_list(t.name) i, pragma_index_info(i.name) c WHERE i.origin = 'u' GROUP BY i.name
UNION ALL SELECT t.name, '', format('foreign key (%s) references %s (%s) on update %s on delete %s',
    group_concat(k."from", ', ' ORDER BY k.seq), k."table",
    group_concat(ifnull(k."to", (SELECT name FROM pragma_table_info(k."table") WHERE pk = k.seq + 1)), ', ' ORDER BY k.seq),
    k.on_update, k.on_delete), ''
  FROM tables t, pragma_foreign_key_list(t.name) k GROUP BY t.name, k.id`

// A factRow is a fact about a table.
type factRow struct {
	Table string
	Name  string // the object or column that the fact defines, if any
	Fact  string
	SQL   string // the rest of the fact; for the fact "table", the definition with the clauses that no pragma shows
}

func readOutline(ctx context.Context, q querier) (outline, error) {
	rows, err := query[factRow](ctx, q, selectFacts)
	return newOutline(rows), err
}

func localOutline(db *sqlite3.Conn) (outline, error) {
	stmt, _, err := db.Prepare(selectFacts)
	if err != nil {
		return nil, err
	}
	var rows []factRow
	for stmt.Step() {
		rows = append(rows, factRow{stmt.ColumnText(0), stmt.ColumnText(1), stmt.ColumnText(2), stmt.ColumnText(3)})
	}
	return newOutline(rows), errors.Join(stmt.Err(), stmt.Close())
}

func newOutline(rows []factRow) outline {
	names := map[string]bool{}
	for _, row := range rows {
		if row.Name != "" && !isBookkeeping(syntax.FoldName(row.Table)) {
			names[syntax.FoldName(row.Name)] = true
		}
	}
	o := outline{}
	for _, row := range rows {
		table, words := syntax.FoldName(row.Table), plainWords(row.SQL, names)
		if row.Fact == "table" {
			o[table] = append(o[table], tableClauses(row.SQL, words)...)
		} else {
			o[table] = append(o[table], strings.TrimSpace(syntax.FoldName(row.Fact)+" "+strings.Join(words, " ")))
		}
	}
	return o
}

// storedTokens returns the tokens of a definition that SQLite has accepted, in which a vertical tab can only be space.
func storedTokens(sql string) []string {
	return slices.DeleteFunc(slices.Collect(syntax.Tokens(sql)), func(token string) bool { return token == "\v" })
}

// plainWords returns the tokens of sql in a uniform spelling. SQLite accepts single and double quotes for both names and
// strings, and an import changes them, so a quoted token counts as a string unless it is among the given names.
func plainWords(sql string, names map[string]bool) (words []string) {
	for _, token := range storedTokens(sql) {
		word := syntax.TokenName(token)
		if mark := token[:1]; !names[word] && (mark == "'" || mark == `"`) {
			word = sqlite3.Quote(strings.ReplaceAll(syntax.Unquoted(token), mark+mark, mark))
		}
		words = append(words, word)
	}
	return words
}

// tableClauses returns the clauses of a CREATE TABLE statement that no pragma shows. words are the statement's
// plainWords. Some keywords are also valid names without quotes, so they count only in the place of their clause.
func tableClauses(sql string, words []string) (clauses []string) {
	// tokens has the same indexes as words. It keeps the quotes of names, so a quoted name never equals a keyword.
	var tokens []string
	for _, token := range storedTokens(sql) {
		tokens = append(tokens, syntax.FoldName(token))
	}
	var column string // the first word of the current column or constraint
	var previous string
	depth := 0
	for i, token := range tokens {
		isOption := depth == 0 && previous != "table"
		if depth == 1 && (previous == "(" || previous == ",") {
			column = words[i]
		}
		switch {
		case token == "(":
			depth++
		case token == ")":
			depth--
		case token == "check":
			clauses = append(clauses, strings.Join(words[i:groupEnd(tokens, i+1)], " "))
		case token == "as" && depth == 1:
			clauses = append(clauses, column+" "+strings.Join(words[i:groupEnd(tokens, i+1)], " "))
		case previous == "collate", previous == "conflict" && tokens[i-2] == "on":
			clauses = append(clauses, column+" "+previous+" "+words[i])
		case token == "autoincrement",
			token == "deferred" && previous == "initially",
			token == "stored" && previous == ")",
			token == "strict" && isOption:
			clauses = append(clauses, token)
		case token == "without" && isOption:
			clauses = append(clauses, "without rowid")
		}
		previous = token
	}
	return clauses
}

// groupEnd returns the index that follows the parenthesized group which begins at the index start.
func groupEnd(tokens []string, start int) int {
	depth := 0
	for i := start; i < len(tokens); i++ {
		switch tokens[i] {
		case "(":
			depth++
		case ")":
			depth--
		}
		if depth == 0 {
			return i + 1
		}
	}
	return len(tokens)
}

// bookkeeping matches the names of the tables in which this command and other tools keep their state.
var bookkeeping = regexp.MustCompile(`^(kissvdb_statements|goose_db_version|alembic_version|\w+_schema_history|` +
	`atlas_schema_revisions|schema_?version|_cf_\w+|_litestream_\w+|(\w*_)?migrations?(_lock)?)$`)

func isBookkeeping(table string) bool { return bookkeeping.MatchString(table) }

// maxDifferences is the number of differences that an error lists.
const maxDifferences = 5

// difference describes how the database with the outline o differs from expected. It returns "" if they are equal.
func (o outline) difference(expected outline) string {
	var found []string
	for _, table := range sortedKeys(expected) {
		if o[table] == nil {
			found = append(found, "the database lacks "+table)
			continue
		}
		for _, fact := range subtract(expected[table], o[table]) {
			found = append(found, fmt.Sprintf("%s lacks %.200q", table, fact))
		}
		for _, fact := range subtract(o[table], expected[table]) {
			found = append(found, fmt.Sprintf("%s also has %.200q", table, fact))
		}
	}
	for _, table := range sortedKeys(o) {
		if expected[table] == nil && !isBookkeeping(table) {
			found = append(found, "the database also has "+table)
		}
	}
	if len(found) > maxDifferences {
		found = append(found[:maxDifferences], fmt.Sprintf("and %d more", len(found)-maxDifferences))
	}
	return strings.Join(found, "; ")
}

// subtract returns the facts that remain if each of the others cancels one equal fact.
func subtract(facts, others []string) []string {
	facts = slices.Clone(facts)
	for _, other := range others {
		if i := slices.Index(facts, other); i >= 0 {
			facts = slices.Delete(facts, i, i+1)
		}
	}
	return facts
}
