package bulk

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
)

// TestVectorsOfOtherPrograms checks that an import recognizes the JSON field names that other programs use
// for vectors and metadata, and that any further fields become metadata.
func TestVectorsOfOtherPrograms(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`{"id":7,"embedding":[1,2.5],"title":"a"}`:         `7 [1,2.5] {"title":"a"}`,
		`{"id":"a","values":[1],"metadata":{"b":1}}`:       `a [1] {"b":1}`,
		`{"_id":"a","vector":"[1.  2.5\n -3e-2]"}`:         `a [1,2.5,-0.03] null`,
		`{"id":"a","vector":[1,null]}`:                     `the vector has null, which is not a 32-bit number`,
		`{"id":"a","vector":[[1],[2]]}`:                    `the vector has [1], which is not a 32-bit number`,
		`{"id":"a","vector":[1e39]}`:                       `the vector has 1e39, which is not a 32-bit number`,
		`{"id":"a","title":"b"}`:                           errNoVector.Error(),
		`{"id":"a","vector":[1],"meta":{"b":1},"title":2}`: `a [1] {"b":1,"title":2}`,
		`{"id":"a","vector":[1],"meta":null,"title":2}`:    `a [1] {"title":2}`,
		`{"id":"a","vector":[1],"meta":{"b":1},"b":2}`:     `has different values for b in the metadata and beside it`,
		`{"id":"a","vector":[1],"meta":7,"b":2}`:           `has b beside metadata that is not an object`,
		`{"_id":{"$numberLong":"12"},"vector":[1]}`:        `12 [1] null`,
		`{"_id":{"$numberInt":"13"},"vector":[1]}`:         `13 [1] null`,
	} {
		src, err := formats.Open("-", strings.NewReader(text), formats.Options{}, formats.Target{Kind: formats.KindVectors}, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		defer src.Close()
		in, err := src.Rows("", func() {})
		if err != nil {
			t.Fatal(err)
		}
		r, err := in.Next()
		if err = errors.Join(err, r.Err); err != nil {
			t.Fatal(err)
		}
		p, err := (&Vectors{}).point(r)
		var got string
		if err != nil {
			got = err.Error()
		} else {
			meta, err := json.Marshal(p.Meta)
			if err != nil {
				t.Fatal(err)
			}
			got = p.ID + " " + strings.ReplaceAll(fmt.Sprint(p.Vector), " ", ",") + " " + string(meta)
		}
		if got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}
