package record_test

import (
	"errors"
	"reflect"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// textKey returns a key with a text of n bytes.
func textKey(n int) record.SQLKey {
	return record.SQLKey(record.AppendSQLKey(nil, "k", record.SQLValue{Type: record.SQLText, Bytes: make([]byte, n)}))
}

func changeOf(table string, key record.SQLKey) *record.SQLChanges {
	s := &record.SQLChanges{Tables: []string{table}}
	s.AddRow(record.SQLChange{Table: table, Op: record.SQLUpdate, Key: key, OldKey: key})
	return s
}

// TestAddKeepsLimits checks that Add keeps as many leading rows as MaxSQLChanges and MaxSQLKeyBytes allow.
func TestAddKeepsLimits(t *testing.T) {
	for _, key := range []record.SQLKey{textKey(1), textKey(1000), textKey(record.MaxSQLKeyBytes)} {
		var all record.SQLChanges
		fit := min(record.MaxSQLChanges, record.MaxSQLKeyBytes/(2*len(key)))
		for i := range fit + 1 {
			if all.Add(changeOf("b", key)); all.More != (i == fit) {
				t.Fatalf("keys of %d bytes: more is %v after %d rows", len(key), all.More, i+1)
			}
		}
		all.Add(changeOf("a", textKey(0)))
		if len(all.Rows) != fit || !all.More || !reflect.DeepEqual(all.Tables, []string{"a", "b"}) {
			t.Errorf("keys of %d bytes: %d rows of %v, more: %v", len(key), len(all.Rows), all.Tables, all.More)
		}
		later := changeOf("b", key)
		if n := testing.AllocsPerRun(10, func() { all.Add(later) }); n != 0 {
			t.Errorf("%v allocations to add nothing", n)
		}
	}
}

// TestAddKeepsCopies checks that Add does not modify earlier copies of an SQLChanges, so that they can
// serve as savepoints.
func TestAddKeepsCopies(t *testing.T) {
	var all record.SQLChanges
	var copies []record.SQLChanges
	var encoded []string
	for _, table := range []string{"f", "e", "d", "c", "b", "a"} {
		copies, encoded = append(copies, all), append(encoded, string(all.Append(nil)))
		all.Add(changeOf(table, textKey(record.MaxSQLKeyBytes/11)))
	}
	for i := len(copies) - 1; i >= 0; i-- {
		if all = copies[i]; string(all.Append(nil)) != encoded[i] {
			t.Errorf("copy %d has changed", i)
		}
		if all.Add(changeOf("0", textKey(1))); all.More || len(all.Rows) != i+1 {
			t.Errorf("copy %d: %d rows, more: %v", i, len(all.Rows), all.More)
		}
	}
}

func TestDecodeRefusesMalformedKey(t *testing.T) {
	key := textKey(3)
	e := record.Event{Type: record.SQLExecuted, Offset: 1, Changes: changeOf("t", key[:len(key)-1])}
	if _, err := record.DecodeEvent(e.Append(nil)); !errors.Is(err, record.ErrCorrupt) {
		t.Error(err)
	}
}
