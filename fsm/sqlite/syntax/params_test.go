package syntax

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// nameAsValue gives each parameter its own key as the value.
func nameAsValue(key string) (record.SQLValue, bool) {
	return record.SQLValue{Type: record.SQLText, Bytes: []byte(key)}, key != "missing" && key != ":missing"
}

func TestUsedKeys(t *testing.T) {
	used := UsedKeys([]byte("SELECT :a, ':b', ?7; SELECT @c -- $d"))
	for key, want := range map[string]bool{"a": true, ":a": true, "@a": false, "b": false, "7": true, "c": true, "d": false} {
		if used([]byte(key)) != want {
			t.Errorf("%s is used: got %t", key, !want)
		}
	}
	var script []byte
	for i := range 3 * MaxParams {
		script = fmt.Appendf(script, "SELECT :p%d;", i)
	}
	if !UsedKeys(script)(fmt.Append(nil, "p", 3*MaxParams-1)) {
		t.Error("the last parameter of a long script is not used")
	}
}

func TestNamedParams(t *testing.T) {
	for sql, want := range map[string]string{
		"SELECT 1":                    "",
		"SELECT :a, @b, :a, $a":       "a,b,a,",
		"SELECT ?3, :a, ?1":           "1,,3,a,",
		"SELECT :a, :b, ?1, ':c":      "1,b,",
		"SELECT :missing":             `params has no "missing"`,
		"SELECT ?":                    "a ? has no name",
		"SELECT ?32767":               "from 1 to 32766",
		"SELECT ?32766, :one_too_far": "at most 32766 parameters",
	} {
		values, err := NamedParams([]byte(sql), nameAsValue)
		if err != nil {
			if want == "" || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %s", sql, err, want)
			}
			continue
		}
		got := ""
		for v := range values {
			got += string(v.Bytes) + ","
		}
		if got != want {
			t.Errorf("%s: %s, want %s", sql, got, want)
		}
	}
}

// FuzzScriptSize checks that Size covers the record of a script, and exceeds it by little.
func FuzzScriptSize(f *testing.F) {
	f.Add("SELECT ?300; ; SELECT :a, :b -- ;")
	f.Add("INSERT INTO sqlite_schema VALUES('CREATE VIRTUAL TABLE x USING fts5(a,b)'); INSERT INTO x_content VALUES(1,:a,3)")
	f.Add("INSERT INTO sqlite_schema VALUES('CREATE VIRTUAL TABLE x USING fts5(a,content=t)'); SELECT 'a")
	f.Fuzz(func(t *testing.T, text string) {
		const limit = 1 << 20
		script := Script{Text: []byte(text), Values: nameAsValue}
		size, sizeErr := script.Size(limit)
		if size > limit {
			return
		}
		x, err := script.Record(size)
		if fmt.Sprint(err) != fmt.Sprint(sizeErr) {
			t.Fatalf("Size fails with %v, and Record with %v", sizeErr, err)
		}
		if err != nil {
			return
		}
		actual := 0
		for _, s := range x.All {
			actual += s.Size()
		}
		if actual > size || actual < size-paramCountBytes*x.Len() {
			t.Errorf("Size is %d, but the statements take %d bytes", size, actual)
		}
	})
}
