package harness

import (
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"
)

// Tamper runs a statement on a database whose node is down.
func Tamper(t *testing.T, path, sql string) {
	t.Helper()
	db, err := sqlite3.Open("file:" + path)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err := db.Exec(sql); err != nil || db.Changes() != 1 {
		t.Fatalf("%s: %d rows, %v", strings.Fields(sql)[0], db.Changes(), err)
	}
}
