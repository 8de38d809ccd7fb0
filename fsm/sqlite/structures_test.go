package sqlite

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// These strings list all fields of SQLite's structs with their sizes. The size * marks a pointer, of which only the
// presence is compared, and s a pointer to a string. They do not use the offsets of package engine, which they check.
const (
	tableStruct = "zName:s aCol:* pIndex:* zColAff:s pCheck:* tnum:4 nTabRef:4 tabFlags:4 iPKey:2 nCol:2 nNVCol:2 " +
		"nRowLogEst:2 szTabRow:2 keyConf:1 eTabType:1 u0:* u1:* u2:* pTrigger:* pSchema:* aHx:16"
	columnStruct = "zCnName:s eCType:1 affinity:1 szEst:1 hName:1 iDflt:2 colFlags:2"
	indexStruct  = "zName:s aiColumn:* aiRowLogEst:* pTable:* zColAff:s pNext:* pSchema:* aSortOrder:* azColl:* " +
		"pPartIdxWhere:* aColExpr:* tnum:4 szIdxRow:2 nKeyCol:2 nColumn:2 onError:1 flags:5 nSample:4 mxSample:4 " +
		"nSampleCol:4 aAvgEq:* aSample:* aiRowEst:* padding:4 nRowEst0:8 colNotIdxed:8"
)

// harmless lists the fields that the work of a single node may change, and why no write depends on that.
var harmless = map[string]string{
	"table.zColAff":        "It is derived from the columns, and SQLite replaces the whole struct when they change.",
	"index.zColAff":        "It is derived from the columns, which cannot change while the index exists.",
	"table.tabFlags&0x100": "Only PRAGMA optimize reads TF_MaybeReanalyze, and that pragma never reaches SQLite.",
	"table column.colFlags&0x80": "SQLite sets COLFLAG_NOTAVAIL anew whenever it computes generated columns, and leaves it " +
		"set only in a table whose columns form a loop, which cannot have rows.",
	"view.szTabRow": "Only a view with a list of column names has it, and SQLite sets it whenever it computes the columns.",
	"view.nNVCol":   "SQLite sets it again whenever it computes the columns of the view.",
}

// structures maps "kind.field of object" to a value.
type structures map[string]string

// heap reads the engine's memory.
type heap []byte

func (h heap) word(at uint32) uint32 { return binary.LittleEndian.Uint32(h[at:]) }
func (h heap) half(at uint32) uint32 { return uint32(binary.LittleEndian.Uint16(h[at:])) }

func (h heap) text(at uint32) string {
	if at == 0 {
		return ""
	}
	return string(h[at:][:bytes.IndexByte(h[at:], 0)])
}

// add adds the fields of the struct at the given address. It returns their addresses, and the end of the struct.
func (s structures) add(h heap, kind, object, layout string, at uint32) (addresses map[string]uint32, end uint32) {
	addresses = map[string]uint32{}
	for field := range strings.FieldsSeq(layout) {
		name, form, _ := strings.Cut(field, ":")
		key, size := kind+"."+name+" of "+object, uint32(4)
		switch {
		case form == "s":
			s[key] = h.text(h.word(at))
		case form == "*":
			s[key] = fmt.Sprint(h.word(at) != 0)
		case name == "tabFlags" || name == "colFlags":
			fmt.Sscan(form, &size)
			for bit := range 8 * size {
				s[fmt.Sprintf("%s.%s&%#x of %s", kind, name, 1<<bit, object)] = fmt.Sprint(h.word(at) >> bit & 1)
			}
		default:
			fmt.Sscan(form, &size)
			s[key] = fmt.Sprintf("%x", h[at:at+size])
		}
		addresses[name] = at
		at += size
	}
	return addresses, at
}

// addTable adds a table or view with its columns and indexes.
func (s structures) addTable(t *testing.T, h heap, at uint32) {
	const eTabType = 43
	name, kind := h.text(h.word(at)), []string{"table", "virtual", "view"}[h[at+eTabType]]
	table, _ := s.add(h, kind, name, tableStruct, at)
	column := h.word(table["aCol"])
	for i := range h.half(table["nCol"]) {
		_, column = s.add(h, kind+" column", fmt.Sprint(name, i), columnStruct, column)
	}
	for at, position := h.word(table["pIndex"]), 0; at != 0; position++ {
		object := fmt.Sprint(name, position)
		index, end := s.add(h, "index", object, indexStruct, at)
		if name == "notes" && h.word(index["azColl"]) != end { // The arrays of an ordinary index follow the struct.
			t.Fatalf("struct Index has %d bytes, but indexStruct has %d", h.word(index["azColl"])-at, end-at)
		}
		estimates := h[h.word(index["aiRowLogEst"]):][:2+2*h.half(index["nKeyCol"])]
		s["index.estimates of "+object] = fmt.Sprintf("%x", estimates)
		at = h.word(index["pNext"])
	}
}

// structures returns the in-memory schema as the next write finds it.
func (w *twin) structures() structures {
	const aDb, pSchema, firstTable, data = 16, 12, 16, 8
	// The statement connects the virtual table, as any statement does before it uses that table.
	rehearsal := w.rehearse(record.NewSQLExec(record.SQLStatement{SQL: []byte("PRAGMA table_info(words)")}))
	host := reflect.ValueOf(&w.w.c.host).Elem()
	h := heap((*sqlite3.ExtEnv)(host.FieldByName("env").UnsafePointer()).Buf)
	schema := h.word(h.word(uint32(host.FieldByName("db").Int())+aDb) + pSchema)
	s := structures{}
	for element := h.word(schema + firstTable); element != 0; element = h.word(element) {
		s.addTable(w.t, h, h.word(element+data))
	}
	w.must(rehearsal.End())
	return s
}

// TestOwnWorkLeavesTheSchemaAlone compares the engine's structures for tables, views and indexes before and after work
// that only one node does. Unlike TestHistories, it finds a leftover even if no generated write depends on it.
func TestOwnWorkLeavesTheSchemaAlone(t *testing.T) {
	t.Parallel()
	w := openHistory(t, false)
	w.cfg.RehearsalTime = time.Hour
	g := generator{rand.New(rand.NewPCG(1, 1))}
	changed := map[string]bool{}
	before := w.structures()
	for range 400 {
		work := w.workAlone(g)
		after := w.structures()
		for _, key := range slices.Sorted(maps.Keys(before)) {
			field, _, _ := strings.Cut(key, " of ")
			if before[key] == after[key] || changed[field] {
				continue
			}
			if changed[field] = true; harmless[field] == "" {
				t.Errorf("%s has changed from %q to %q through %s", key, before[key], after[key], work)
			}
		}
	}
	for field := range harmless {
		if !changed[field] {
			t.Errorf("%s is listed as harmless, but has never changed", field)
		}
	}
}

// TestOnlyShadowNamesAreLookedUp checks that a write to a table that is named after a virtual table does not list all
// tables, and that the shadow tables of all modules are still recognized.
func TestOnlyShadowNamesAreLookedUp(t *testing.T) {
	t.Parallel()
	w := openTwin(t, "", false)
	w.entry(1, `CREATE VIRTUAL TABLE search USING fts5(a); CREATE VIRTUAL TABLE boxes USING rtree(id, x, y);
		CREATE VIRTUAL TABLE shapes USING geopoly(); CREATE TABLE search_log(a)`)
	w.entry(2, "INSERT INTO search_log VALUES (1)")
	if len(w.w.log.shadow) > 0 {
		t.Errorf("the write has looked up %v", w.w.log.shadow)
	}
	shadows := 0
	w.must(w.w.c.queryEach("PRAGMA table_list", func(row *sqlite3.Stmt) error {
		name := row.ColumnText(1)
		shadow, err := w.w.log.isShadow(name)
		if shadow != (row.ColumnText(2) == "shadow") {
			t.Errorf("isShadow(%s) is %t", name, shadow)
		}
		if shadow {
			shadows++
		}
		return err
	}))
	if shadows != 11 {
		t.Errorf("there are %d shadow tables, want 11", shadows)
	}
}
