package manual

import (
	"flag"
	"fmt"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/postgres"
)

var postgresDir = flag.String("postgres", "", "the directory of PostgreSQL's programs; empty = skip TestMoveFromPostgres")

func postgresColumns() []movedColumn {
	return []movedColumn{
		{"small", "smallint", "INTEGER", "0, -32768", ""},
		{"whole", "integer", "INTEGER", "2147483647", "random() * 1e9"},
		{"big", "bigint", "INTEGER", "9223372036854775807, -9223372036854775808, 9007199254740993", ""},
		{"single", "real", "REAL", "1.234, 3.4e38, 1e-45", "random()"},
		{"double", "float8", "REAL", "'Infinity', '-Infinity', 'NaN', '5e-324', '1.7976931348623157e308', '2'",
			"(random() - 0.5) * 10 ^ (random() * 600 - 300)"},
		{"price", "numeric(15,2)", "NUMERIC", "12.50, -0.01, 3, 9999999999999.99", "random() * 1e6"},
		{"exact", "numeric", "TEXT", "123456789012345678901234567890.1230, 1.10", ""},
		{"active", "boolean", "BOOLEAN", "true, false", "random() < 0.5"},
		{"photo", "bytea", "BLOB", `'\x00ff', '', 'a,"b'`, "sha256(random()::text::bytea)"},
		{"bio", "text", "TEXT", `'', ' ', ' a ', 't', '\x00', '\N', '\.', 'null', 'NULL', '007', '"7"', '''=1', 'ñ 🙂',
			E'a\r\nb\n', E'\r', E'\t', E'\uFEFF', '{"blob":"AQID"}', repeat('long,', 50000)`,
			`translate(left(md5(random()::text), 5), '0123456789', E'",;\n\r\t ''\\=')`},
		{"code", "char(4)", "TEXT", "'1', ''", ""},
		{"Odd, name ", "varchar(9)", "TEXT", "'1e5'", ""},
		{"day", "date", "DATE", "'2024-02-29', 'infinity', '0044-03-15 BC'", ""},
		{"clock", "time", "TIME", "'23:59:59.999999'", ""},
		{"seen", "timestamp", "TIMESTAMP", "'2026-01-05 09:30:00.5'", ""},
		{"created", "timestamptz", "TIMESTAMP", "'2026-01-05 01:00+05:30'", "to_timestamp(random() * 2e9)"},
		{"wait", "interval", "TEXT", "'1 day 2 hours', '-1 second'", ""},
		{"token", "uuid", "TEXT", "'00000000-0000-0000-0000-000000000000'", "md5(random()::text)"},
		{"raw", "json", "TEXT", `'null', '"a"', '1.0', ' {"a" : 1}'`, ""},
		{"settings", "jsonb", "TEXT", `'{"a":[1,null,"\""]}', '""'`, ""},
		{"tags", "text[]", "TEXT", `'{}'::text, '{a,"b c",NULL,""}'`, ""},
		{"cost", "money", "TEXT", "1234.5", ""},
		{"address", "inet", "TEXT", "'192.168.100.200'", ""},
		{"mask", "bit(4)", "TEXT", "'0101'", ""},
		{"mood", "mood", "TEXT", "'t', 'f'", ""},
	}
}

// postgresExpressions returns how PostgreSQL and KissVDB render the column, so that equal cells give equal JSON.
// Neither expression depends on CSV.
func (c movedColumn) postgresExpressions() (postgres, kissvdb string) {
	postgres, kissvdb = "format('%s', @)", "@"
	switch {
	case c.to == "INTEGER":
		kissvdb = "quote(@)"
	case c.to == "REAL", c.to == "NUMERIC":
		postgres = `CASE @ WHEN 'Infinity' THEN '"above"' WHEN '-Infinity' THEN '"below"' ELSE to_json(@) END`
		kissvdb = "CASE @ WHEN 9e999 THEN 'above' WHEN -9e999 THEN 'below' ELSE @ END"
	case c.to == "BOOLEAN":
		postgres = "@::int"
	case c.to == "BLOB":
		postgres, kissvdb = "format('X%L', upper(encode(@, 'hex')))", "quote(@)"
	case c.from == "timestamptz":
		postgres = "(@ AT TIME ZONE 'UTC')::text"
	}
	complete := func(expression string) string {
		return strings.ReplaceAll("CASE WHEN @ IS NOT NULL THEN "+expression+" END AS @", "@", `"`+c.name+`"`)
	}
	return complete(postgres), complete(kissvdb)
}

// TestMoveFromPostgres follows the manual to move tables from PostgreSQL, back to PostgreSQL, and from there once more
// in each format of COPY. It compares every cell with the original after each move. It moves a table with all columns,
// and then each column alone, where a NULL is an empty line.
func TestMoveFromPostgres(t *testing.T) {
	if *postgresDir == "" {
		t.Skip("needs -postgres")
	}
	steps := importSteps(t, "PostgreSQL", 2)
	copyCSV, convertTimes := steps[0], steps[1]
	copyText := strings.NewReplacer(" CSV HEADER", "", "--dialect postgres", "--dialect mysql").Replace(copyCSV)
	export := importSteps(t, "Exported tables", 1)[0]
	w := newWalkthrough(t)
	w.use(harness.StartProcesses(t, 3, "--sqlite-enabled"))
	w.environ = append(w.environ, "PGHOST="+startPostgres(t), "PGUSER=postgres")
	w.psql("CREATE TYPE mood AS ENUM ('t', 'f')")

	for _, columns := range togetherAndAlone(postgresColumns()) {
		theirs, ours := make([]string, len(columns)), make([]string, len(columns))
		for i, c := range columns {
			theirs[i], ours[i] = c.postgresExpressions()
		}
		query := "SET DateStyle = ISO; " +
			"SELECT json_agg(r) FROM (SELECT " + strings.Join(theirs, ",") + " FROM accounts ORDER BY ctid) r"
		w.fillPostgres(columns)
		fetch := func(commands string) {
			w.createAccounts(columns)
			w.try(commands, "")
			if len(columns) > 1 || columns[0].name == "created" {
				w.try(convertTimes, "")
			}
			w.compareAccounts("KissVDB", w.selectAccounts(ours), w.psql(query))
		}
		fetch(copyCSV)

		original := w.psql(query)
		w.psql("TRUNCATE accounts")
		w.try(export, "")
		w.compareAccounts("PostgreSQL", w.psql(query), original)
		w.compareWithPython()

		fetch(copyCSV)
		fetch(copyText)
	}
}

// fillPostgres creates and fills the table accounts. Its first row has only NULLs. The rows are in an inheriting
// table, which COPY reads only through a SELECT.
func (w *walkthrough) fillPostgres(columns []movedColumn) {
	var values []string
	for _, c := range columns {
		value := fmt.Sprintf("(ARRAY[%s])[n]::%s", c.values, c.from)
		if c.random != "" {
			value = fmt.Sprintf("coalesce(%s, CASE WHEN n > 0 THEN (%s)::%s END)", value, c.random, c.from)
		}
		values = append(values, fmt.Sprintf(`%s AS "%s"`, value, c.name))
	}
	w.psql(fmt.Sprintf("SELECT setseed(0); DROP TABLE IF EXISTS accounts CASCADE; "+
		"CREATE TABLE heir AS SELECT %s FROM generate_series(0, %d) n; "+
		"CREATE TABLE accounts (LIKE heir); ALTER TABLE heir INHERIT accounts", strings.Join(values, ","), accountRows-1))
}

// compareWithPython checks that Python's csv module reads the values from accounts.csv that its sqlite3 module reads
// from a copy of the table. The csv module returns empty text for NULL, and no cell for an empty line.
func (w *walkthrough) compareWithPython() {
	w.output("kissvdb", "export", "sql/accounts", "-o", "accounts.db")
	w.output("python3", "-c", `
import csv, sqlite3
csv.field_size_limit(1 << 20)
records = csv.reader(open("accounts.csv", newline="", encoding="utf-8"), strict=True)
rows = sqlite3.connect("accounts.db").execute("SELECT * FROM accounts ORDER BY rowid")
assert next(records) == [column[0] for column in rows.description]
for record, row in zip(records, rows, strict=True):
    for cell, value in zip(record or [""], row, strict=True):
        if value is None:
            value = ""
        elif isinstance(value, bytes):
            value = "\\x" + value.hex()
        assert type(value)(cell) == value, (cell, value)
`)
}

func (w *walkthrough) psql(sql string) []byte {
	return w.output("PGCLIENTENCODING=UTF8", "psql", "-XqAt", "-c", sql)
}

// startPostgres starts a server that listens only on a Unix socket, and returns the socket's directory. Its defaults
// for the encoding, dates and time zone differ from the settings in the manual.
func startPostgres(t *testing.T) string {
	home := postgres.NewHome(t, *postgresDir)
	home.Init("data")
	home.Start("data", "--listen_addresses= --client_encoding=LATIN1 --DateStyle=German --TimeZone=Asia/Kolkata")
	return home.Dir
}
