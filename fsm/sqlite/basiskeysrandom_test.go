package sqlite

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// keyRules generate small tables with many kinds of keys, and queries that look up a few of their rows. {name} stands for
// a random alternative of the rule with that name.
var keyRules = map[string]string{
	"schema": "CREATE TABLE t {columns}; CREATE TABLE u {columns}; {fill}; {fill}; {fill}; {fill}; {fill}; {fill}; " +
		"ALTER TABLE t ADD c {type} {default}; ALTER TABLE u ADD c {type} {default}; " +
		"CREATE INDEX t1 ON t {index}; CREATE INDEX t2 ON t {index}; CREATE INDEX t3 ON t {index}; " +
		"CREATE INDEX u1 ON u {index}; CREATE INDEX u2 ON u {index}; {trigger}; {statistics}",
	"columns": "(id INTEGER PRIMARY KEY, {others}) | ({others}, id INTEGER PRIMARY KEY AUTOINCREMENT) | (id {type}, {others}) | " +
		"(id {type} PRIMARY KEY, {others}) | ({others}, id {type}, PRIMARY KEY ({key})) WITHOUT ROWID",
	"others":  "a {type}, g AS (a + 1) {storage}, b {type} | g AS (lower(b)) {storage}, b {type}, a {type}",
	"key":     "id | a, id | b DESC, a, id | a COLLATE NOCASE, id",
	"storage": "VIRTUAL | STORED",
	"type":    " | INTEGER | TEXT | REAL | NUMERIC | TEXT COLLATE NOCASE | COLLATE RTRIM | COLLATE UINT",
	"default": " | DEFAULT 1 | DEFAULT '2' | DEFAULT -1.0 | DEFAULT NULL",
	"index": "(a) | (a, b) | (a, b DESC, c) | (b DESC, a) | (c, a) | (g, b) | (a, b + 1) | (a + 1, b) | (a COLLATE NOCASE, b) | " +
		"(a, b) WHERE c = 1 | (a, b, c, g, id)",
	"trigger": "SELECT 1 | CREATE TRIGGER w AFTER UPDATE ON t BEGIN DELETE FROM u WHERE a = new.a; END | " +
		"CREATE TRIGGER w BEFORE UPDATE ON u BEGIN UPDATE u SET b = {value} WHERE id = old.id; END",
	// The last two alternatives invite skip-scans and SeekScan.
	"statistics": "SELECT 1 | SELECT 1 | ANALYZE | {estimate} '100000 20000 20 2'; ANALYZE sqlite_schema | " +
		"{estimate} '100000 4 2 1'; ANALYZE sqlite_schema",
	"estimate": "ANALYZE; DELETE FROM sqlite_stat4; UPDATE sqlite_stat1 SET stat =",

	"table":  "t | u",
	"column": "a | a | b | c | g | id",
	"number": "0 | 1 | 2 | 3 | 4 | 5",
	"value": "{number} | {number} | {number} | {number} | {number}.0 | '{number}' | '0{number}' | '{number}e0' | -0.0 | -1 | 1.5 | " +
		"'x' | 'X' | 'x ' | NULL | x'00' | zeroblob(1) | x'78'",
	"id": "{number} | 1{number} | '2{number}'",

	"equal": "a = {value} | a = {value} | {column} = {value} | {column} IS {value} | {column} IN ({value}, {value}, {value}) | " +
		"id = {id} | a = {value} COLLATE NOCASE | a + 1 = {number}",
	"range": "{column} {compare} {operand} | b {compare} {operand} | b BETWEEN {operand} AND {operand} | b IS NOT NULL | " +
		"(b, c) {compare} ({value}, {value}) | (a, b) BETWEEN ({value}, {value}) AND ({value}, {value}) | b LIKE 'x%' | " +
		"b > {operand} AND (b, c) < (SELECT b, a FROM {table} WHERE id = {id})",
	"operand": "{value} | {value} | abs({number}) + 1 | (SELECT max(b) FROM {table} WHERE a = {value}) | iif({number} > 2, 4, NULL)",
	"compare": "< | <= | > | >=",
	"where": "{equal} | {equal} AND {equal} | a = {value} AND {range} | a = {value} AND {range} | {equal} AND {range} | " +
		"a = {value} AND b IN ({value}, {value}, {value}) | {equal} OR {equal} | {range}",
	"order": " | | ORDER BY b | ORDER BY b DESC LIMIT 2 | ORDER BY b NULLS LAST | ORDER BY b DESC NULLS FIRST LIMIT 1 | ORDER BY id DESC",
	"query": "SELECT * FROM {table} WHERE {where} {order} | SELECT * FROM {table} WHERE {where} {order} | " +
		"SELECT a, b FROM {table} WHERE {where} {order} | SELECT {aggregate} FROM {table} WHERE {where} | " +
		"SELECT DISTINCT b FROM {table} WHERE {where} | SELECT b, count(*) FROM {table} WHERE {where} GROUP BY b | " +
		"SELECT * FROM (SELECT * FROM {table} WHERE {where}) x {join} {table} y ON {on} | " +
		"SELECT * FROM (SELECT * FROM {table} WHERE {where}) x {join} {table} y ON {on} {join} {table} z ON z.{column} = y.b | " +
		"SELECT id, EXISTS (SELECT 1 FROM {table} y WHERE {on}) FROM {table} x WHERE {where} | " +
		"SELECT id FROM {table} x WHERE ({where}) AND EXISTS (SELECT 1 FROM {table} y WHERE {on}) | " +
		"SELECT {value} IN (SELECT {column} FROM {table}) | SELECT 1 WHERE {value} IN (SELECT {column} FROM {table}) | " +
		"SELECT * FROM {table} WHERE {column} IN (SELECT b FROM {table} WHERE {where}) | " +
		"WITH RECURSIVE r(i) AS (SELECT {value} UNION SELECT b FROM r JOIN {table} ON a = i) SELECT * FROM r",
	"aggregate": "count(*) | min(b) | max(b) | max(id) | total(c)",
	"join":      "JOIN | CROSS JOIN | LEFT JOIN | RIGHT JOIN",
	"on":        "y.{column} = x.{column} | y.id = x.b | y.a = x.a AND y.b {compare} x.{column} | y.a = x.b OR y.id = x.a",

	"fill": "REPLACE INTO {table} (id, a, b) VALUES {row}, {row}, {row}",
	"row":  "({id}, {value}, {value})",
	"write": "{fill} | REPLACE INTO {table} (id, a, b) VALUES {row} | REPLACE INTO {table} (id, a, b) VALUES {row} | " +
		"INSERT INTO {table} (id, a, b) VALUES {row} ON CONFLICT DO UPDATE SET {assign} | " +
		"UPDATE OR REPLACE {table} SET {assign} WHERE id = {id} | UPDATE OR FAIL {table} SET {assign} WHERE {equal} | " +
		"DELETE FROM {table} WHERE id = {id} | DELETE FROM {table} WHERE {where} | {rare}",
	"rare":   "{fill} | {fill} | {fill} | DELETE FROM {table} | REPLACE INTO t (id, a, b, c) SELECT id, a, b, c FROM u",
	"assign": "a = {value} | b = {value} | c = {value} | id = {id}",
}

var ruleReference = regexp.MustCompile(`\{[a-z]+\}`)

func expandKeyRule(rng *rand.Rand, name string) string {
	alternatives := strings.Split(keyRules[name], "| ")
	chosen := strings.TrimSpace(alternatives[rng.IntN(len(alternatives))])
	return ruleReference.ReplaceAllStringFunc(chosen, func(match string) string {
		return expandKeyRule(rng, strings.Trim(match, "{}"))
	})
}

// TestKeysNoticeEveryChange is like TestBasisNoticesEveryChange for tables of one page, where every write to a table
// reaches the pages of all its queries.
func TestKeysNoticeEveryChange(t *testing.T) {
	t.Parallel()
	const schemasPerSeed = 6
	var counts followCounts
	for seed := range schemasPerSeed * *basisSeeds {
		followRandomKeys(t, seed, &counts)
	}
	t.Logf("%+v", counts)
	if counts.spared < 2*counts.changed || counts.changed < 100 {
		t.Errorf("keys have spared %d runs, and %d results have changed", counts.spared, counts.changed)
	}
}

// ordinaryRows runs a query without breakpoints.
func (w *twin) ordinaryRows(sql string) string {
	r := w.begunReader()
	defer r.Close()
	res, err := r.Query(w.t.Context(), &Query{SQLStatement: record.SQLStatement{SQL: []byte(sql)}})
	w.must(err)
	return fmt.Sprint(res.Rows)
}

func followRandomKeys(t *testing.T, seed uint64, counts *followCounts) {
	const entries, queryCount = 60, 80
	rng := rand.New(rand.NewPCG(seed, 2))
	w := openTwin(t, "", false)
	defer w.Close()
	w.must(w.FollowFormat(record.Format))
	schema := expandKeyRule(rng, "schema")
	index := uint64(0)
	for statement := range strings.SplitSeq(strings.ReplaceAll(schema, "; END", ";END"), "; ") {
		index++
		w.entry(index, statement) // Some rows violate constraints.
	}
	var queries []*followedQuery
	for range queryCount {
		q := w.follow(expandKeyRule(rng, "query"))
		if rows := w.ordinaryRows(q.sql); rows != q.rows {
			t.Fatalf("seed %d: %s returns %s, but %s as a live query\n%s", seed, q.sql, rows, q.rows, schema)
		}
		queries = append(queries, q)
	}
	for range entries {
		index++
		write := expandKeyRule(rng, "write")
		w.entry(index, write)
		if missed := w.refresh(queries, index, counts); missed != nil {
			t.Fatalf("seed %d: %s has missed entry %d: %s\n%s", seed, missed.sql, index, write, schema)
		}
	}
	if refusals := fmt.Sprint(w.refusals); strings.Contains(refusals, "syntax error") || strings.Contains(refusals, "no such") {
		t.Fatalf("seed %d: the rules have a mistake: %s", seed, refusals)
	}
}
