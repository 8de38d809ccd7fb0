package engine

import (
	"fmt"
	"testing"

	"github.com/ncruces/go-sqlite3"
)

// TestSchemaTableBucket checks that hiding the schema table examines only a small part of a large schema.
func TestSchemaTableBucket(t *testing.T) {
	t.Parallel()
	db, err := sqlite3.Open(":memory:")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	var h Host
	if err := h.attach(db); err != nil {
		t.Fatal(err)
	}
	for tables := 1; tables <= 600; tables++ {
		if err := db.Exec(fmt.Sprintf("CREATE TABLE t%d(x)", tables)); err != nil {
			t.Fatal(err)
		}
		if _, examined := h.schemaTableBucket(); int(examined) > 10+tables/10 {
			t.Fatalf("hiding the schema table examines %d of %d tables", examined, tables)
		}
	}
}
