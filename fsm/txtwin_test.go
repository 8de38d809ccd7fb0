package fsm_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
)

// txTwin is a reference model of the store. It keeps the data in maps, and copies the maps so that it can
// roll a transaction back.
type txTwin struct {
	items  map[string]txItem
	last   map[string]uint64 // the last revision of every key, including deleted keys
	points map[string]string // id -> vector and meta data
	rows   map[string]int64  // the rows of the SQL table t
	offset uint64
}

type txItem struct {
	value               string
	revision, expiresAt uint64
}

func (w *txTwin) clone() *txTwin {
	c := *w
	c.items, c.last = maps.Clone(w.items), maps.Clone(w.last)
	c.points, c.rows = maps.Clone(w.points), maps.Clone(w.rows)
	return &c
}

// revision returns the revision of a live key, or 0.
func (w *txTwin) revision(key string) uint64 {
	if item := w.items[key]; item.expiresAt == 0 || item.expiresAt > storeTime {
		return item.revision
	}
	return 0
}

// apply applies one operation. If it returns false, the state is undefined.
func (w *txTwin) apply(op appender) bool {
	switch op := op.(type) {
	case *record.StateCheck:
		return w.revision(string(op.Key)) == op.Revision
	case *record.StateDelete:
		key := string(op.Key)
		if op.IfRevision.Set && w.revision(key) != op.IfRevision.Value {
			return false
		}
		if _, there := w.items[key]; there {
			w.offset++
		}
		delete(w.items, key)
	case *record.StatePut:
		key := string(op.Key)
		if op.IfRevision.Set && w.revision(key) != op.IfRevision.Value {
			return false
		}
		if _, there := w.items[key]; there && w.revision(key) == 0 {
			w.offset++ // The old value expires first, which emits an event.
		}
		w.offset++
		w.last[key]++
		item := txItem{value: string(op.Value), revision: w.last[key]}
		if op.TTL.Set {
			item.expiresAt = storeTime + op.TTL.Value
		}
		w.items[key] = item
	case *record.DocPatch: // Every test document is either a string or an object with the patched field.
		key := string(op.Key)
		if w.revision(key) == 0 || op.IfRevision.Set && w.revision(key) != op.IfRevision.Value || len(op.Patch) > int(op.MaxBytes) {
			return false
		}
		w.offset++
		w.last[key]++
		w.items[key] = txItem{value: string(op.Patch), revision: w.last[key], expiresAt: w.items[key].expiresAt}
	case *record.DocDelete:
		for key, item := range w.items {
			if w.revision(key) != 0 && item.value[0] == '{' {
				w.offset++
				delete(w.items, key)
			}
		}
	case *record.VectorPut:
		if len(op.Vector) != 8 {
			return false
		}
		w.offset++
		w.points[string(op.ID)] = string(op.Vector) + string(op.Meta)
	case *record.VectorDelete:
		if _, there := w.points[string(op.ID)]; !there {
			return false
		}
		w.offset++
		delete(w.points, string(op.ID))
	case *record.VectorDeleteMatching:
		for id, point := range w.points {
			if strings.HasSuffix(point, string(op.Filter)) {
				w.offset++
				delete(w.points, id)
			}
		}
	case *record.SQLExec:
		return w.exec(op.Statement(0))
	}
	return true
}

func (w *txTwin) exec(x record.SQLStatement) bool {
	params := slices.Collect(x.Params.All)
	id := string(params[0].Bytes)
	_, there := w.rows[id]
	switch string(x.SQL) {
	case sqlDelete:
		delete(w.rows, id)
	case sqlUpsert:
		w.rows[id] = params[1].Int
	default:
		if there {
			return false
		}
		w.rows[id] = params[1].Int
	}
	w.offset++
	return true
}

const (
	sqlCreate   = "CREATE TABLE t(id TEXT PRIMARY KEY, n INTEGER)"
	sqlInsert   = "INSERT INTO t VALUES(?, ?)"
	sqlRollback = "INSERT OR ROLLBACK INTO t VALUES(?, ?)" // ends SQLite's own transaction when it fails
	sqlUpsert   = "INSERT OR REPLACE INTO t VALUES(?, ?)"
	sqlDelete   = "DELETE FROM t WHERE id = ?"
	sqlRead     = "UPDATE t SET n = n RETURNING id, n"
)

func exec(sql string, params ...record.SQLValue) *record.SQLExec {
	return record.NewSQLExec(record.SQLStatement{SQL: []byte(sql), Params: record.NewSQLParams(params...)})
}

func text(s string) record.SQLValue   { return record.SQLValue{Type: record.SQLText, Bytes: []byte(s)} }
func integer(n int64) record.SQLValue { return record.SQLValue{Type: record.SQLInteger, Int: n} }

// compareRows compares the model's rows with the rows that a logged statement has returned in results.
func (w *txTwin) compareRows(t *testing.T, results []record.Result) {
	t.Helper()
	w.offset++
	rows := map[string]int64{}
	for _, row := range results[0].SQL[0].Rows {
		rows[string(row[0].Bytes)] = row[1].Int
	}
	if !maps.Equal(rows, w.rows) {
		t.Fatalf("the table has %v, want %v", rows, w.rows)
	}
}

// transact applies all operations or none. It returns the index of the failed operation, or -1.
func (w *txTwin) transact(operations []appender) (failed int) {
	before := w.clone()
	for i, op := range operations {
		if !w.apply(op) {
			*w = *before
			return i
		}
	}
	return -1
}

func (w *txTwin) compare(t *testing.T, f *fsm.FSM) {
	t.Helper()
	f.View(func(v *fsm.View) {
		if v.Offset != w.offset || v.State.Len() != len(w.items) {
			t.Fatalf("offset %d with %d keys, want %d with %d", v.Offset, v.State.Len(), w.offset, len(w.items))
		}
		for _, item := range v.State.List("", "", len(w.items), 0, state.AllKeys) {
			if got := (txItem{item.Value(), item.Revision, item.ExpiresAt}); got != w.items[item.Key()] {
				t.Fatalf("%s is %+v, want %+v", item.Key(), got, w.items[item.Key()])
			}
		}
		reader, _ := v.Vectors.Reader("docs", v.Offset, v.Time)
		if live := reader.Info().Live; live != uint64(len(w.points)) {
			t.Fatalf("%d points, want %d", live, len(w.points))
		}
		for id, want := range w.points {
			if p, _, found := v.Vectors.Get("docs", id, v.Time); !found || string(record.AppendVector(nil, p.Vector))+p.Meta != want {
				t.Fatalf("point %s is %+v", id, p)
			}
		}
	})
}

// compareDocs reads all documents through the document index, and compares them with the model.
func (w *txTwin) compareDocs(t *testing.T, f *fsm.FSM) {
	t.Helper()
	var reader *doc.Reader
	f.View(func(v *fsm.View) { reader = v.Docs.Reader("c", v.Offset, v.Time) })
	found, _, err := reader.Find(t.Context(), &doc.Query{Limit: 100})
	if err != nil {
		t.Fatal(err)
	}
	for _, item := range found {
		if item.Revision != w.revision(item.Key()) || item.Value() != w.items[item.Key()].value {
			t.Fatalf("found %s = %s at revision %d", item.Key(), item.Value(), item.Revision)
		}
	}
	count := 0
	for key := range w.items {
		if strings.HasPrefix(key, "doc:") && w.revision(key) != 0 {
			count++
		}
	}
	if len(found) != count {
		t.Fatalf("found %d documents, want %d", len(found), count)
	}
}
