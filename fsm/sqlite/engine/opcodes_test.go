package engine

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"math"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"
)

// opcodeName returns the name that EXPLAIN gives to an opcode.
func (x *experiment) opcodeName(op opcode) string {
	s := x.prepare("EXPLAIN SELECT 1")
	defer s.Close()
	x.env.Buf[x.get32(ProgramOf(s).field(programCode))] = byte(op)
	x.expect(s.Step())
	return s.ColumnText(1)
}

// TestOpcodes checks the numbers in opcodes.go, and that every other opcode of the engine is listed as one that needs no
// role.
func TestOpcodes(t *testing.T) {
	t.Parallel()
	source, err := parser.ParseFile(token.NewFileSet(), "opcodes.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	declared := map[string]string{}
	for node := range ast.Preorder(source) {
		if spec, ok := node.(*ast.ValueSpec); ok && strings.HasPrefix(spec.Names[0].Name, "op") {
			declared[strings.TrimPrefix(spec.Names[0].Name, "op")] = spec.Values[0].(*ast.BasicLit).Value
		}
	}
	list, err := os.ReadFile("testdata/opcodes.txt")
	if err != nil {
		t.Fatal(err)
	}
	_, names, _ := strings.Cut(string(list), "\n\n")
	reviewed := strings.Fields(names)

	x := &experiment{}
	if x.conn, err = sqlite3.Open(":memory:"); err != nil {
		t.Fatal(err)
	}
	defer x.conn.Close()
	x.must(x.attach(x.conn))
	// SQLite gives the highest number to Abortable.
	for op, name := opcode(0), ""; name != "Abortable" && op < math.MaxUint8; op++ {
		name = x.opcodeName(op)
		switch number, isDeclared := declared[name]; {
		case isDeclared && number != fmt.Sprint(op):
			t.Errorf("opcodes.go: op%s is %d in this build of SQLite", name, op)
		case !isDeclared && !slices.Contains(reviewed, name):
			t.Errorf("the opcode %s (%d) needs a role in opcodes.go, or a place in testdata/opcodes.txt", name, op)
		}
		delete(declared, name)
	}
	for name := range declared {
		t.Errorf("opcodes.go: this build of SQLite has no opcode %s", name)
	}
}
