package transfer

import (
	"io"
	"path/filepath"
	"testing"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
)

func TestExportTableForPostgres(t *testing.T) {
	t.Parallel()
	c := startSQL(t)
	mustRun(t, c, "CREATE TABLE t (city TEXT DEFAULT 'x', zip TEXT, n REAL, photo BLOB)")
	mustRun(t, c, `INSERT INTO t VALUES ('Oslo', '150', 1.5, x'00ff'), ('', '7', -9e999, x''), (NULL, NULL, NULL, NULL)`)
	mustRun(t, c, `CREATE TABLE lines AS SELECT column1 a FROM (VALUES ('\.'), (NULL), ('=1'), (' a;b '), ('"a",b'))`)
	mustRun(t, c, "CREATE TABLE numbers AS SELECT 1 a, 'x' b")
	mustRun(t, c, `CREATE TABLE vacant (a, "b,c")`)
	for _, tt := range []struct{ from, dialect, format, want, message string }{
		{"sql/t", formats.DialectPostgres, "", "city,zip,n,photo\nOslo,150,1.5,\\x00ff\n\"\",7,-Infinity,\\x\n,,,\n", ""},
		{"sql/lines", formats.DialectPostgres, "", "a\n\"\\.\"\n\n=1\n a;b \n\"\"\"a\"\",b\"\n", ""},
		{"sql/vacant", formats.DialectPostgres, "", "a,\"b,c\"\n", ""},
		{"sql/vacant", formats.DialectPostgres, "tsv", "a\tb,c\n", ""},
		{"sql/vacant", "", "csv", "", ""},
		{"sql/numbers", "", "csv", "a,b\n1,x\n", ""},
		{"sql/t", "", "csv", `city,zip,n,photo
"""Oslo""","""150""",1.5,"{""blob"":""AP8=""}"
"""""","""7""",-9e999,"{""blob"":""""}"
null,,,
`, "city, zip, photo. For other programs, --dialect postgres"},
		{"sql/t", formats.DialectMySQL, "", "", "--dialect: must be postgres"},
		{"sql/t", formats.DialectPostgres, "json", "", "--dialect: is for csv and tsv"},
		{"sql", formats.DialectPostgres, "", "", "sql/TABLE"},
	} {
		got, report := exportText(t, Export{Client: c, From: tt.from, Dialect: tt.dialect, Format: tt.format})
		if got != tt.want || !mentions(report, tt.message) {
			t.Errorf("%+v: got\n%s%s", tt, got, report)
		}
	}
}

func TestExportDocumentsForPostgres(t *testing.T) {
	t.Parallel()
	c := start(t)
	const first = `{"_id":"a","ok":true,"x":{"blob":"AA=="},"s":""}` + "\n" + `{"_id":"b","_doc":[1]}` + "\n"
	importText(t, c, "doc/d", "d.jsonl", first+`{"_id":"c","ok":false,"x":null}`, Import{})
	file, report := exportText(t, Export{Client: c, From: "doc/d", Dialect: formats.DialectPostgres})
	if file != "_id,ok,x,s,_doc\n"+`a,t,"{""blob"":""AA==""}","",`+"\nb,,,,[1]\nc,f,,,\n" || report != "" {
		t.Errorf("got\n%s%s", file, report)
	}
	_, report = importText(t, c, "doc/copy", "d.csv", file, Import{Options: formats.Options{Dialect: formats.DialectPostgres, Types: "ok=boolean,x=json"}})
	got, _ := exportText(t, Export{Client: c, From: "doc/copy"})
	if got != first+`{"_id":"c","ok":false,"x":null,"s":null}`+"\n" || report != "" {
		t.Errorf("the copy has\n%s%s", got, report)
	}
}

// TestLostTypesAreReported imports an export of --dialect postgres without --types.
func TestLostTypesAreReported(t *testing.T) {
	t.Parallel()
	c := start(t)
	importText(t, c, "doc/d", "d.json", `[{"_id":"a","ok":true,"x":{}},{"_id":"b","ok":false,"x":"y"}]`, Import{})
	file, _ := exportText(t, Export{Client: c, From: "doc/d", Dialect: formats.DialectPostgres})
	_, report := importText(t, c, "doc/copy", "d.csv", file, Import{Options: formats.Options{Dialect: formats.DialectPostgres}})
	for _, want := range []string{"--types ok=boolean", "Column x has arrays or objects beside other values"} {
		if !mentions(report, want) {
			t.Errorf("the report lacks %q:\n%s", want, report)
		}
	}
}

func TestFileNamesForPostgres(t *testing.T) {
	t.Parallel()
	c := start(t)
	for name, accepted := range map[string]bool{"a": true, "a.TXT": true, "a.tsv": true, "a.csv.gz": false, "a.xlsx": false} {
		ex := Export{Client: c, From: "state", File: filepath.Join(t.TempDir(), name), Dialect: formats.DialectPostgres, Report: io.Discard}
		if _, err := ex.Run(t.Context()); (err == nil) != accepted {
			t.Errorf("%s: the error is %v", name, err)
		}
	}
}

// TestTextSurvivesPostgresDialect exports and imports text that is easily corrupted.
func TestTextSurvivesPostgresDialect(t *testing.T) {
	t.Parallel()
	c := startSQL(t)
	mustRun(t, c, "CREATE TABLE t (a TEXT)")
	for _, text := range texts {
		mustRun(t, c, "INSERT INTO t VALUES ("+row.Literal(row.Quote(text))+")")
	}
	for _, format := range []string{"csv", "tsv"} {
		file, _ := exportText(t, Export{Client: c, From: "sql/t", Dialect: formats.DialectPostgres, Format: format})
		_, report := importText(t, c, "sql/"+format, "t."+format, file, Import{Options: formats.Options{Dialect: formats.DialectPostgres}})
		if got := selectText(t, c, "SELECT * FROM "+format); got != selectText(t, c, "SELECT * FROM t") {
			t.Errorf("%s: got %s\n%s", format, got, report)
		}
	}
}
