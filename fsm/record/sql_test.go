package record_test

import (
	"errors"
	"math"
	"slices"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

func sqlSamples() []sample {
	return slices.Concat(sqlRecordSamples(), sqlResultSamples(), sqlEventSamples())
}

// scriptSamples returns samples of SQL scripts, which record format 1 added.
func scriptSamples() []sample {
	total := record.SQLTotal{Statements: 100_000, RowsAffected: 99_990, LastInsertID: -1}
	refused := fault.New(fault.SQLite, "statement 3, INSERT INTO t: no such table: t").At(9)
	refused.Operation, refused.HasOperation = 2, true
	result := func(name string, r record.Result) sample {
		r.Kind = record.KindSQLScript
		return sampleOf(name, r, record.DecodeResult)
	}
	return []sample{
		sampleOf("script", *record.NewSQLScript(
			record.SQLStatement{SQL: []byte("PRAGMA foreign_keys=OFF"), Action: record.SQLForeignKeysOff},
			record.SQLStatement{SQL: []byte("BEGIN"), Action: record.SQLSkip},
			record.SQLStatement{SQL: []byte("INSERT INTO t VALUES (?)"), Params: record.NewSQLParams(sqlValues()...)},
			record.SQLStatement{SQL: []byte("PRAGMA defer_foreign_keys=ON"), Action: record.SQLDeferForeignKey},
			record.SQLStatement{SQL: []byte("PRAGMA foreign_keys=ON"), Action: record.SQLForeignKeysOn},
		), record.DecodeSQLExec),
		result("script done", record.Result{Offset: 42, SQLTotal: total, SQL: []record.SQLResult{{}, {RowsAffected: 1, LastInsertID: 7, Columns: []string{"a"}}}}),
		result("script refused", record.Result{Offset: 9, Fault: refused}),
	}
}

// changesSamples returns SQL events with changed rows, which record format 3 added.
func changesSamples() []sample {
	event := func(name string, changes record.SQLChanges) sample {
		return sampleOf(name, record.Event{Type: record.SQLExecuted, Offset: 9, Time: 1, RowsAffected: 3, Statements: 1, Changes: &changes}, record.DecodeEvent)
	}
	id := func(id int64) record.Optional { return record.Some(uint64(id)) }
	return []sample{
		event("no changes", record.SQLChanges{Tables: []string{}}),
		event("changes", record.SQLChanges{Tables: []string{"a", "b c", "ñ"}, More: true, Rows: []record.SQLChange{
			{Table: "b c", Op: record.SQLInsert, RowID: id(math.MinInt64)}, {Table: "a", Op: record.SQLUpdate, RowID: id(1)}, {Table: "ñ", Op: record.SQLDelete},
		}}),
	}
}

// keySamples returns samples with the primary keys of changed rows, which record format 7 added.
func keySamples() []sample {
	var all []byte
	for _, v := range sqlValues() {
		all = record.AppendSQLKey(all, "ñ", v)
	}
	changes := record.SQLChanges{Tables: []string{"t"}}
	changes.AddRow(record.SQLChange{Table: "t", Op: record.SQLDelete, RowID: record.Some(7), Key: textKey(1)})
	changes.AddRow(record.SQLChange{Table: "t", Op: record.SQLUpdate, Key: record.SQLKey(all), OldKey: textKey(0)})
	return []sample{sampleOf("keys", record.Event{Type: record.SQLExecuted, Offset: 9, Time: 1, Statements: 1, Changes: &changes}, record.DecodeEvent)}
}

func sqlValues() []record.SQLValue {
	return []record.SQLValue{
		{},
		{Type: record.SQLInteger, Int: math.MinInt64},
		{Type: record.SQLInteger, Int: 1},
		{Type: record.SQLReal, Real: 0.1},
		{Type: record.SQLReal, Real: math.Inf(-1)},
		{Type: record.SQLText, Bytes: []byte("ñ")},
		{Type: record.SQLBlob, Bytes: []byte{}},
		{Type: record.SQLBlob, Bytes: []byte{0, 255}},
	}
}

func sqlRecordSamples() []sample {
	exec := func(name string, statements ...record.SQLStatement) sample {
		return sampleOf(name, *record.NewSQLExec(statements...), record.DecodeSQLExec)
	}
	create := record.SQLStatement{SQL: []byte("CREATE TABLE t(x)")}
	return []sample{
		exec("sql exec", create),
		exec("sql exec of several", create, record.SQLStatement{SQL: []byte("INSERT INTO t VALUES (?)"), Params: record.NewSQLParams(sqlValues()...)}),
		exec("sql exec of none"),
	}
}

func sqlResultSamples() []sample {
	result := func(name string, r record.Result) sample {
		r.Kind = record.KindSQLExec
		return sampleOf(name, r, record.DecodeResult)
	}
	second := fault.New(fault.SQLite, "no such table: t").At(9)
	second.Operation, second.HasOperation = 1, true
	return []sample{
		result("sql inserted", record.Result{Offset: 42, SQL: []record.SQLResult{{RowsAffected: 300, LastInsertID: -1}}}),
		result("sql returned rows", record.Result{Offset: 43, SQL: []record.SQLResult{
			{},
			{RowsAffected: 1, LastInsertID: 7, Columns: []string{"a", "a", "", "d", "e", "f", "g", "h"}, Rows: [][]record.SQLValue{sqlValues(), sqlValues()}},
			{Columns: []string{"no rows"}},
		}}),
		result("sql refused", record.Result{Offset: 9, Fault: second}),
	}
}

func sqlEventSamples() []sample {
	return []sample{
		sampleOf("sql executed", record.Event{Offset: 42, Time: sampleTime, Type: record.SQLExecuted, RowsAffected: 300, Statements: 2}, record.DecodeEvent),
	}
}

// TestDecodeSQLRefuses checks that encodings which Append never produces fail to decode.
func TestDecodeSQLRefuses(t *testing.T) {
	exec, result := decoder(record.DecodeSQLExec), decoder(record.DecodeResult)
	for _, tc := range []struct {
		name   string
		bytes  []byte
		decode func([]byte) (any, []byte, error)
	}{
		{"exec of another kind", []byte{13, 0}, exec},
		{"exec with a forged number of statements", []byte{14, 0x7f, 0, 0}, exec},
		{"exec with a forged number of params", []byte{14, 1, 0, 0x7f, 0}, exec},
		{"param of an unknown type", []byte{14, 1, 0, 1, 5}, exec},
		{"half a real", []byte{14, 1, 0, 1, 2, 0, 0, 0, 0}, exec},
		{"a real that is no number", []byte{14, 1, 0, 1, 2, 0, 0, 0, 0, 0, 0, 0xf8, 0x7f}, exec},
		{"a row that is too short", []byte{1, 14, 0, 1, 1, 0, 0, 2, 0, 0, 1, 0}, result},
		{"a script's statement with an unknown action", []byte{18, 1, 5, 0, 0}, exec},
		{"a script with a forged number of statements", []byte{18, 0x7f, 0, 0, 0}, exec},
		{"rows without columns", []byte{1, 14, 0, 1, 1, 0, 0, 0, 1, 0}, result},
	} {
		if v, _, err := tc.decode(tc.bytes); !errors.Is(err, record.ErrCorrupt) {
			t.Errorf("%s: got %+v, %v", tc.name, v, err)
		}
	}
}

// TestSQLNaN checks that NaN is encoded as NULL, because SQL has no NaN.
func TestSQLNaN(t *testing.T) {
	x := record.NewSQLExec(record.SQLStatement{Params: record.NewSQLParams(record.SQLValue{Type: record.SQLReal, Real: math.NaN()})})
	got, err := record.DecodeSQLExec(x.Append(nil))
	if err != nil || slices.Collect(got.Statement(0).Params.All)[0].Type != record.SQLNull {
		t.Errorf("%+v, %v", got, err)
	}
}

// TestSQLStaysEncoded checks that a record takes no memory for its statements and parameters, however many it has.
func TestSQLStaysEncoded(t *testing.T) {
	const statements, params = 1000, 100
	s := record.SQLStatement{SQL: []byte("a"), Params: record.NewSQLParams(make([]record.SQLValue, params)...)}
	rec := record.Encode(record.NewSQLScript(slices.Repeat([]record.SQLStatement{s}, statements)...))
	if cap(rec) > len(rec)+100 {
		t.Errorf("a record of %d bytes takes %d", len(rec), cap(rec))
	}
	var values int
	allocations := testing.AllocsPerRun(1, func() {
		values = 0
		x, _ := record.DecodeSQLExec(rec)
		for _, s := range x.All {
			for range s.Params.All {
				values++
			}
		}
	})
	if allocations > 10 || values != statements*params {
		t.Errorf("reading %d values took %.0f allocations", values, allocations)
	}
}

func TestSQLValueSize(t *testing.T) {
	values := append(sqlValues(), record.SQLValue{Type: record.SQLReal, Real: math.NaN()})
	for shift := range 64 {
		values = append(values, record.SQLValue{Type: record.SQLInteger, Int: 1 << shift})
	}
	for _, v := range values {
		if encoded := v.Append(nil); v.Size() != len(encoded) {
			t.Errorf("%+v has the size %d, but is encoded as %x", v, v.Size(), encoded)
		}
	}
}
