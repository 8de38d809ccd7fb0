package fsm_test

import (
	"reflect"
	"slices"
	"testing"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// TestSQLStoreIsPrivate checks that no package outside fsm can reach the SQL store, whose methods would race with apply.
// It follows all exported fields and methods from the FSM.
func TestSQLStoreIsPrivate(t *testing.T) {
	seen := map[reflect.Type]bool{}
	var visit func(typ reflect.Type, path string)
	visit = func(typ reflect.Type, path string) {
		if typ == reflect.TypeFor[sqlite.Store]() {
			t.Errorf("%s exposes the SQL store", path)
			return
		}
		if seen[typ] {
			return
		}
		seen[typ] = true
		for method := range typ.Methods() {
			visit(method.Type, path+"."+method.Name)
		}
		switch typ.Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map, reflect.Chan:
			visit(typ.Elem(), path)
		case reflect.Struct:
			visit(reflect.PointerTo(typ), path)
			for _, field := range reflect.VisibleFields(typ) {
				if field.IsExported() {
					visit(field.Type, path+"."+field.Name)
				}
			}
		case reflect.Func:
			for _, part := range slices.AppendSeq(slices.Collect(typ.Ins()), typ.Outs()) {
				visit(part, path)
			}
		default:
		}
	}
	visit(reflect.TypeFor[fsm.FSM](), "FSM")
}
