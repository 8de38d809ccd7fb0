package client

import (
	"encoding/json"
	"errors"
	"testing"
)

func TestRestoreNumbers(t *testing.T) {
	type record struct{ ID any }
	for _, test := range []struct {
		old   string
		value any
		want  string // the expected JSON, or empty if an error is expected
	}{
		{`{"ID":9007199254740993}`, &record{float64(1 << 53)}, `{"ID":9007199254740993}`},
		{`[9007199254740993]`, []any{1.5, float64(1 << 53), "9007199254740992"}, `[1.5,9007199254740993,"9007199254740992"]`},
		{`9007199254740993`, int64(1 << 53), `9007199254740992`}, // Only float64s are restored, not integers.
		{`[5.0,5,9007199254740993]`, []float64{5, 5}, `[5,5]`},
		{`[9007199254740992,9007199254740993]`, []float64{1 << 53, 1 << 53}, ``},
	} {
		value, err := restoreNumbers([]byte(test.old), test.value)
		got, _ := json.Marshal(value)
		if test.want == "" && !errors.Is(err, ErrInvalidArgument) || test.want != "" && (err != nil || string(got) != test.want) {
			t.Errorf("%s to %v: %s, %v; want %s", test.old, test.value, got, err, test.want)
		}
	}
}
