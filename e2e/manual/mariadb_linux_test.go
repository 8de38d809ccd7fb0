package manual

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

var mariadbServer = flag.String("mariadb", "", "the path of mariadbd; empty = skip TestMoveFromMariaDB")

func mariadbColumns() []movedColumn {
	return []movedColumn{
		{"photo", "BLOB", "BLOB", `x'fffe00', '', '\\x00ff', '\\N', x'c35c0a090d1a'`, "unhex(sha2(seq, 256))"},
		{"big", "BIGINT", "INTEGER", "9223372036854775807, -9223372036854775808, 9007199254740993", "crc32(seq)"},
		{"huge", "BIGINT UNSIGNED", "TEXT", "18446744073709551615", ""},
		{"padded", "INT(5) ZEROFILL", "INTEGER", "7", ""},
		{"active", "BOOLEAN", "INTEGER", "true, false", ""},
		{"born", "YEAR", "INTEGER", "1963", ""},
		{"single", "FLOAT", "REAL", "1.234, 3.4e38", "rand(1)"},
		{"ratio", "DOUBLE", "REAL", "5e-324, 1.7976931348623157e308, 2", "(rand(2) - 0.5) * pow(10, rand(3) * 600 - 300)"},
		{"price", "DECIMAL(15,2)", "NUMERIC", "12.50, -0.01, 3, 9999999999999.99", "round(rand(4) * 1e6, 2)"},
		{"exact", "DECIMAL(40,4)", "TEXT", "123456789012345678901234567890.1230", ""},
		{"token", "BINARY(4)", "BLOB", "'7', '1234'", ""},
		{"mask", "BIT(8)", "INTEGER", "x'00', x'0a', x'5c', x'ff'", ""},
		{"city", "VARCHAR(9) CHARACTER SET latin1", "TEXT", "'Tromsø', '', '0150'", ""},
		{"day", "DATE", "DATE", "'2024-02-29', '0000-00-00'", ""},
		{"clock", "TIME(6)", "TIME", "'-838:59:58.5'", ""},
		{"seen", "DATETIME(1)", "DATETIME", "'2026-01-05 09:30:00.5'", ""},
		{"created", "TIMESTAMP NULL", "TIMESTAMP", "'2026-01-05 01:00:00'", ""},
		{"settings", "JSON", "TEXT", `'null', '{"a":[1,"\\"\\n"]}'`, ""},
		{"mood", "SET('t', 'f')", "TEXT", "'t', 't,f', ''", ""},
		{"bio", "MEDIUMTEXT", "TEXT", `'', ' ', ' a ', 't', '\\x00', '\\N', '\\.', '\\', 'NULL', '007', '"7"', '''=1', 'ñ 🙂',
			'a\r\nb\n', '\r', '\t', '\0\b\Z', repeat('long\n', 50000)`,
			`replace(replace(replace(replace(left(md5(seq), 6), 0, '\\'), 1, '\n'), 2, '\t'), 3, '\r')`},
	}
}

// mariadbExpressions returns how MariaDB and KissVDB render the column, so that equal cells give equal JSON.
func (c movedColumn) mariadbExpressions() (mariadb, kissvdb string) {
	// The detour through hex keeps json_object from embedding a JSON column as JSON.
	mariadb, kissvdb = "convert(unhex(hex(convert(@ USING utf8mb4))) USING utf8mb4)", "@"
	switch c.to {
	case "INTEGER":
		mariadb, kissvdb = "concat(@ + 0)", "nullif(quote(@), 'NULL')"
	case "REAL", "NUMERIC":
		mariadb = "@"
	case "BLOB":
		mariadb, kissvdb = `concat("X'", hex(@), "'")`, "nullif(quote(@), 'NULL')"
	}
	return strings.ReplaceAll("'@', "+mariadb, "@", c.name), strings.ReplaceAll(kissvdb+" AS @", "@", c.name)
}

// mariadbSelection returns the list that the manual says to select for the columns.
func mariadbSelection(columns []movedColumn) string {
	var list []string
	for _, c := range columns {
		switch {
		case strings.HasPrefix(c.from, "BIT"):
			list = append(list, c.name+" + 0")
		case strings.HasSuffix(c.from, "latin1"):
			list = append(list, "CONVERT("+c.name+" USING utf8mb4)")
		default:
			list = append(list, c.name)
		}
	}
	return strings.Join(list, ",")
}

// TestMoveFromMariaDB runs the commands of the manual's section on MariaDB, and compares every cell. It moves a table
// with all columns, and then each column alone, where empty text is an empty line.
func TestMoveFromMariaDB(t *testing.T) {
	if *mariadbServer == "" {
		t.Skip("needs -mariadb")
	}
	steps := importSteps(t, "MySQL and MariaDB", 1)
	w := newWalkthrough(t)
	w.use(harness.StartProcesses(t, 3, "--sqlite-enabled"))
	w.startMariaDB()
	for _, columns := range togetherAndAlone(mariadbColumns()) {
		w.fillMariaDB(columns)
		w.createAccounts(columns)
		w.try(strings.Replace(steps[0], "*", mariadbSelection(columns), 1), "")
		w.output("rm", "accounts.tsv")

		theirs, ours := make([]string, len(columns)), make([]string, len(columns))
		for i, c := range columns {
			theirs[i], ours[i] = c.mariadbExpressions()
		}
		objects := w.mariadb("SET time_zone = '+00:00'; SELECT json_object(" + strings.Join(theirs, ",") + ") FROM accounts")
		want := "[" + strings.ReplaceAll(strings.TrimSpace(objects), "\n", ",") + "]"
		w.compareAccounts("KissVDB", w.selectAccounts(ours), []byte(want))
	}
}

// fillMariaDB creates and fills the table accounts. Its last row has only NULLs.
func (w *walkthrough) fillMariaDB(columns []movedColumn) {
	var values, declarations []string
	for _, c := range columns {
		value := fmt.Sprintf("elt(seq, %s)", c.values)
		if c.random != "" {
			value = fmt.Sprintf("coalesce(%s, if(seq < %d, %s, NULL))", value, accountRows, c.random)
		}
		values = append(values, value)
		declarations = append(declarations, c.name+" "+c.from)
	}
	w.mariadb(fmt.Sprintf("CREATE OR REPLACE TABLE accounts (%s); INSERT INTO accounts SELECT %s FROM seq_1_to_%d",
		strings.Join(declarations, ","), strings.Join(values, ","), accountRows))
}

func (w *walkthrough) mariadb(sql string) string {
	return string(w.output("mysql", "--default-character-set=utf8mb4", "--raw", "--skip-column-names", "shop", "-e", sql))
}

// startMariaDB starts a server with the database shop, and points the walkthrough's client at it. The server listens
// only on a Unix socket, and its time zone differs from the setting in the manual.
func (w *walkthrough) startMariaDB() {
	dir := w.t.TempDir()
	socket := filepath.Join(dir, "socket")
	options := []string{"--no-defaults", "--datadir=" + filepath.Join(dir, "data"), "--innodb-log-file-size=8M"}
	if os.Getuid() == 0 {
		options = append(options, "--user=root")
	}
	w.output(slices.Concat([]string{"mariadb-install-db"}, options, []string{"--force", "--skip-test-db"})...)

	options = append(options, "--socket="+socket, "--skip-networking", "--skip-grant-tables",
		"--secure-file-priv="+w.dir, "--default-time-zone=+05:30")
	server := exec.CommandContext(w.t.Context(), *mariadbServer, options...)
	server.Stderr = w.t.Output()
	if err := server.Start(); err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { _ = server.Wait() }) // The end of the test's context kills the server.
	clienttest.WaitFor(w.t, "MariaDB", func() error {
		return exec.Command("mysql", "--no-defaults", "--socket="+socket, "-e", "CREATE DATABASE shop CHARSET utf8mb4").Run()
	})
	w.save(".my.cnf", "[client]\nhost=localhost\nprotocol=socket\nsocket="+socket+"\n")
	w.environ = append(w.environ, "HOME="+w.dir)
}
