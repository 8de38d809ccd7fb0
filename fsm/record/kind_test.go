package record

import (
	"go/ast"
	"go/parser"
	"go/token"
	"math"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// declaredKinds returns the constants named Kind... in the source of this package.
func declaredKinds(t *testing.T) map[string]Kind {
	paths, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	declared := map[string]Kind{}
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			spec, ok := node.(*ast.ValueSpec)
			if !ok || !strings.HasPrefix(spec.Names[0].Name, "Kind") {
				continue
			}
			number, err := strconv.ParseUint(spec.Values[0].(*ast.BasicLit).Value, 10, 8)
			if err != nil {
				t.Fatal(err)
			}
			declared[spec.Names[0].Name] = Kind(number)
		}
	}
	return declared
}

func TestEveryKindHasARow(t *testing.T) {
	declared := declaredKinds(t)
	if len(declared) != len(Kinds()) {
		t.Errorf("%d constants, %d rows", len(declared), len(Kinds()))
	}
	for constant, kind := range declared {
		switch k := &kinds[kind]; {
		case "Kind"+k.name != constant:
			t.Errorf("%s has no row in kinds, or one of another name", constant)
		case k.format == nil:
			t.Errorf("%s has no format", constant)
		case k.result == 0:
			t.Errorf("%s has no result fields", constant)
		case (k.result&withBatch != 0) != (k.item != 0):
			t.Errorf("%s needs both withBatch and item, or neither", constant)
		case kinds[k.item].result&(withBatch|withOperations) != 0, k.inTx && (k.split != nil || k.item != 0):
			t.Errorf("%s allows nested batches or transactions", constant)
		}
	}
}

func TestUnknownKind(t *testing.T) {
	const unknown Kind = 250
	for _, rec := range [][]byte{nil, {byte(unknown)}, Encode(&Tx{Operations: [][]byte{{byte(unknown)}}})} {
		if format := FormatOf(rec); format != math.MaxUint64 {
			t.Errorf("%x has format %d", rec, format)
		}
	}
	for _, kind := range []Kind{0, unknown, KindVersioned} {
		if res, err := DecodeResult((&Result{Kind: kind}).Append(nil)); err == nil {
			t.Errorf("a result of %v decodes to %+v", kind, res)
		}
	}
}

func TestFrees(t *testing.T) {
	sql := func(statements ...string) []byte {
		x := SQLExec{}
		for _, s := range statements {
			x.Add(SQLStatement{SQL: []byte(s)})
		}
		return x.Append(nil)
	}
	key, id, vector := []byte("k"), []byte("id"), make([]byte, 4)
	put := (&StatePut{Key: key, Value: []byte("1")}).Append(nil)
	remove := (&StateDelete{Key: key}).Append(nil)
	check := (&StateCheck{Key: key}).Append(nil)
	for _, c := range []struct {
		name string
		rec  []byte
		want bool
	}{
		{"nothing", nil, false},
		{"a kind nobody knows", []byte{250}, false},
		{"put", put, false},
		{"delete", remove, true},
		{"expiry", (&StateExpire{Max: 1}).Append(nil), true},
		{"batch of puts", (&StateBatch{Puts: []StatePut{{Key: key, Value: []byte("1")}}}).Append(nil), false},
		{"checksum", Checksum{}.Append(nil), true},
		{"create", (&VectorCreate{Collection: key, Dim: 1}).Append(nil), false},
		{"drop", (&VectorDrop{Collection: key}).Append(nil), true},
		{"upsert", (&VectorPut{Collection: key, ID: id, Vector: vector}).Append(nil), false},
		{"point", (&VectorDelete{Collection: key, ID: id}).Append(nil), true},
		{"points", (&VectorDeleteBatch{Collection: key, IDs: [][]byte{id}}).Append(nil), true},
		{"documents", (&DocDelete{Collection: key}).Append(nil), true},
		{"points that match", (&VectorDeleteMatching{Collection: key}).Append(nil), true},
		{"patch", (&DocPatch{Key: key, Patch: []byte("{}")}).Append(nil), false},
		{"vacuum", (&VectorVacuum{Collection: key}).Append(nil), true},
		{"transaction of deletes", (&Tx{Operations: [][]byte{check, remove}}).Append(nil), true},
		{"transaction with a put", (&Tx{Operations: [][]byte{remove, put}}).Append(nil), false},
		{"named delete", (&Idempotent{Key: key, Record: remove}).Append(nil), true},
		{"named put", (&Idempotent{Key: key, Record: put}).Append(nil), false},
		{"DELETE", sql("DELETE FROM t WHERE a = 1"), true},
		{"DROP behind comments", sql(" -- old\n/* and\nslow */\tdrop table t"), true},
		{"DELETE behind a SELECT", sql("SELECT 1", "DELETE FROM t"), true},
		{"SELECT", sql("SELECT 1"), false},
		{"INSERT behind a DELETE", sql("DELETE FROM t", "INSERT INTO t VALUES (1)"), false},
		{"INSERT behind a comment", sql("-- DELETE\nINSERT INTO t VALUES (1)"), false},
		{"a word that begins like it", sql("DELETED"), false},
		{"an open comment", sql("/* DELETE"), false},
		{"UPDATE", sql("UPDATE t SET a = NULL"), false},
	} {
		if got := FreesSpace(c.rec); got != c.want {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
}
