package commands

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestExportAndImport(t *testing.T) {
	t.Parallel()
	_, port := serveOnFreePort(t, "--logs", "error")
	dir := t.TempDir()
	file, copied := filepath.Join(dir, "books.csv"), filepath.Join(dir, "copy.jsonl")
	if err := os.WriteFile(file, []byte("id,title\n1,Ficciones\n,Rayuela\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		args           string
		code           int
		stdout, stderr string
	}{
		{"import doc/books " + file, exitError, "doc/books: 1 row written\n", "line 3: has no id: --id-column names the column that has it, and --new-ids generates ids\nkissvdb: rejected 1 of 2 rows\n"},
		{"export doc/books -o " + copied, exitOK, copied + ": 1 row\n", ""},
		{"export doc/books", exitOK, `{"_id":"1","id":1,"title":"Ficciones"}` + "\n", ""},
		{"export doc/boks", exitOK, "", "note: the collection boks has no documents; kissvdb doc list shows the others\n"},
		{"import books " + file, exitUsage, "", "kissvdb: books: is not state, doc/NAME, vector/NAME, sql or sql/TABLE\n"},
		{"export doc/books -o " + dir + "/books.xlsx", exitUsage, "", "kissvdb: --format: is required, because the name " + dir + "/books.xlsx does not tell the format\n"},
		{"import doc/books " + file + " --decimal ;", exitUsage, "", "kissvdb: --decimal: must be a period or a comma\n"},
	} {
		stdout, stderr, code := runOnce(append(strings.Fields(tt.args), "--port", port)...)
		if code != tt.code || stdout != tt.stdout || stderr != tt.stderr {
			t.Errorf("%s: exit %d, %q, %q", tt.args, code, stdout, stderr)
		}
	}
	if left, err := filepath.Glob(filepath.Join(dir, "*")); err != nil || len(left) != 2 {
		t.Errorf("the folder has %v, %v", left, err)
	}
}
