package client

import (
	"database/sql"
	"errors"
	"math"
	"math/big"
	"testing"
)

func TestArrayParams(t *testing.T) {
	type item struct {
		Name    string `json:"name"`
		Ignored []byte `json:"-"`
	}
	for want, value := range map[string]any{
		`[9007199254740993]`:     []int64{1<<53 + 1},
		`[[5.0,9e999],null]`:     [][]float64{{5, math.Inf(1)}, nil},
		`[7]`:                    []big.Int{*big.NewInt(7)},
		`["a",null]`:             &[2]sql.NullString{{String: "a", Valid: true}},
		`[{"name":"<é"}]`:        []item{{"<é", []byte{1}}},
		`[]`:                     []string{},
		`null`:                   []string(nil),
		`{"blob":"AQ"}`:          []byte{1},
		`[null,{"blob":"text"}]`: []any{(*Blob)(nil), map[string]string{"blob": "text"}},
	} {
		if got, err := encode(param{value}); string(got) != want || err != nil {
			t.Errorf("%#v: got %s, %v; want %s", value, got, err, want)
		}
	}
	cycle := []any{nil}
	cycle[0] = cycle
	for name, value := range map[string]any{
		"byte slices":                 [][]byte{{1}},
		"blobs":                       []Blob{{1}},
		"an array of bytes":           [32]byte{},
		"bytes in sql.Null":           []sql.Null[[]byte]{{V: []byte{1}, Valid: true}},
		"a blob in a field":           []struct{ B *Blob }{{&Blob{1}}},
		"invalid UTF-8 in an element": []string{"\xff"},
		"invalid UTF-8 in a field":    []item{{Name: "\xff"}},
		"invalid UTF-8 in a key":      []map[string]int{{"\xff": 1}},
		"NaN":                         []float32{float32(math.NaN())},
		"a cycle":                     cycle,
		"a driver.Valuer in a field":  []struct{ Name sql.NullString }{{}},
	} {
		if got, err := encode(param{value}); !errors.Is(err, ErrInvalidArgument) {
			t.Errorf("%s: got %s, %v", name, got, err)
		}
	}
}
