package sqlite

import (
	"errors"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestWriterWithLittleAddressSpace checks that a statement which runs out of address space causes a fatal
// error on this node. It must not merely be refused, because nodes with more address space would run it.
func TestWriterWithLittleAddressSpace(t *testing.T) {
	t.Parallel()
	w, exec := testWriter(t)
	exec("CREATE TABLE t AS SELECT hex(zeroblob(950000)) AS a")
	commit(t, w)
	w.space = 32 << 20
	if err := w.reconnect(); err != nil {
		t.Fatal(err)
	}
	run := func(sql string) (refused bool, err error) {
		_, f, err := w.exec(operation{x: record.NewSQLExec(record.SQLStatement{SQL: []byte(sql)})})
		return f != nil, err
	}
	nested := "INSERT INTO t SELECT * FROM " + strings.Repeat("(SELECT * FROM ", 300) + "t" + strings.Repeat(")", 300)
	if refused, err := run(nested); !refused || err != nil {
		t.Errorf("a nested statement: refused %v, %v", refused, err)
	}
	large := "INSERT INTO t SELECT 0 FROM t WHERE max(" + strings.Repeat("a||'x', ", 30) + "0) = 0"
	if refused, err := run(large); refused || !errors.Is(err, errWriterSpace) {
		t.Errorf("a large statement: refused %v, %v", refused, err)
	}
}
