package transfer

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
)

// TestVectors checks that export and import preserve every bit of the vectors, and the
// metric.
func TestVectors(t *testing.T) {
	t.Parallel()
	c := start(t)
	const dim = 5
	if err := c.Vectors("from").Create(t.Context(), dim, client.Euclidean); err != nil {
		t.Fatal(err)
	}
	r := rand.New(rand.NewPCG(1, 2))
	special := []float32{0, float32(math.Copysign(0, -1)), 1, 0.1, math.MaxFloat32, -math.SmallestNonzeroFloat32, 1e21, 16777217}
	for i, id := range texts {
		p := client.Point{ID: id, Vector: make([]float32, dim)}
		for j := range p.Vector {
			p.Vector[j] = special[r.IntN(len(special))]
			if j == 0 {
				// Clearing an exponent bit rules out NaN and infinity.
				p.Vector[j] = math.Float32frombits(r.Uint32() &^ (1 << 30))
			}
		}
		if i%3 > 0 {
			p.Meta = json.RawMessage(scalars[i%len(scalars)])
		}
		if id == "" {
			p.ID = "last"
		}
		if i%2 == 0 {
			p.TTL = time.Hour
		}
		if err := c.Vectors("from").Upsert(t.Context(), p); err != nil {
			t.Fatal(err)
		}
	}
	for _, format := range append(textFormats, formats.NPY) {
		t.Run(string(format), func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "v."+string(format))
			if n, err := (&Export{Client: c, From: "vector/from", File: file, Report: t.Output()}).Run(t.Context()); err != nil || n != len(texts) {
				t.Fatalf("%d exported, %v", n, err)
			}
			im := &Import{Client: c, Into: "vector/" + string(format), File: file, Report: t.Output()}
			if done, err := im.Run(t.Context()); err != nil || done != (bulk.Result{Written: len(texts)}) {
				t.Fatalf("%+v, %v", done, err)
			}
			if into, err := c.Vectors(string(format)).Describe(t.Context()); err != nil || into.Metric != client.Euclidean {
				t.Errorf("the collection is %+v, %v", into, err)
			}
			for want, err := range c.Vectors("from").List(t.Context()) {
				got, err2 := c.Vectors(string(format)).Get(t.Context(), want.ID)
				bits := func(x, y float32) bool { return math.Float32bits(x) == math.Float32bits(y) }
				if err != nil || err2 != nil || !slices.EqualFunc(got.Vector, want.Vector, bits) || !bytes.Equal(got.Meta.(json.RawMessage), want.Meta.(json.RawMessage)) ||
					got.Expires.IsZero() != want.Expires.IsZero() || got.Expires.Sub(want.Expires).Abs() > time.Minute {
					t.Errorf("%q: %+v, want %+v; %v, %v", want.ID, got, want, err, err2)
				}
			}
		})
	}
}

// TestArrays checks that NumPy arrays of various element types and layouts are imported as the right
// vectors, and that truncated or unsupported files are refused.
func TestArrays(t *testing.T) {
	t.Parallel()
	c := start(t)
	array := func(header, values string) string {
		header = "{" + header + ", }\n"
		return "\x93NUMPY\x01\x00" + string(rune(len(header))) + "\x00" + header + values
	}
	for _, tt := range []struct{ name, text, want string }{
		{"float16", array(`'descr': '<f2', 'fortran_order': False, 'shape': (2, 2)`, "\x00\x3c\x00\xc0\x01\x00\xff\x7b"), `[1,-2][5.9604645e-08,65504]`},
		{"float64", array(`'descr': '<f8', 'fortran_order': False, 'shape': (1, 1)`, "\x9a\x99\x99\x99\x99\x99\xb9\x3f"), `[0.1]`},
		{"big-endian float32", array(`'descr': '>f4', 'fortran_order': False, 'shape': (1, 1)`, "\x3f\x80\x00\x00"), `[1]`},
		{"int8", array(`'descr': '|i1', 'fortran_order': False, 'shape': (1, 2)`, "\xff\x7f"), `[-1,127]`},
		{"by columns", array(`'descr': '|u1', 'fortran_order': True, 'shape': (2, 3)`, "\x01\x04\x02\x05\x03\x06"), `[1,2,3][4,5,6]`},
		{"columns cut off", array(`'descr': '|u1', 'fortran_order': True, 'shape': (2, 3)`, "\x01\x04\x02\x05\x03"), "the file is cut off"},
		{"one dimension", array(`'descr': '<f4', 'fortran_order': False, 'shape': (1,)`, "\x00\x00\x00\x00"), "the shape (1,), not (vectors, dimension)"},
		{"complex", array(`'descr': '<c8', 'fortran_order': False, 'shape': (1, 1)`, ""), `values of type "<c8"`},
		{"cut off", array(`'descr': '<f4', 'fortran_order': False, 'shape': (2, 1)`, "\x00\x00\x00\x00\x00"), "row 1: the file is cut off"},
		{"no array", "id,vector\n", "not a NumPy array"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "a.npy")
			if err := os.WriteFile(file, []byte(tt.text), 0o600); err != nil {
				t.Fatal(err)
			}
			name := strings.ReplaceAll(tt.name, " ", "-")
			got := ""
			_, err := (&Import{Client: c, Into: "vector/" + name, File: file, Metric: "dot", Report: t.Output()}).Run(t.Context())
			if err != nil {
				got = err.Error()
			} else {
				for p, err := range c.Vectors(name).List(t.Context()) {
					if err != nil {
						t.Fatal(err)
					}
					got += strings.ReplaceAll(fmt.Sprint(p.Vector), " ", ",")
				}
			}
			if got != tt.want && (err == nil || !strings.Contains(got, tt.want)) {
				t.Errorf("%s, want %s", got, tt.want)
			}
		})
	}
}
