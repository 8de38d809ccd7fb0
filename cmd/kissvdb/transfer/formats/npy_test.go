package formats

import (
	"bytes"
	"strings"
	"testing"
	"testing/iotest"
)

func TestTransposedInSteps(t *testing.T) {
	t.Parallel()
	for step := range int64(20) {
		r := &transposer{stored: strings.NewReader("a1b1c1d1e1a2b2c2d2e2"), shape: &npyShape{rows: 5, columns: 2, size: 2}, step: 4 + step}
		if err := iotest.TestReader(r, []byte("a1a2b1b2c1c2d1d2e1e2")); err != nil {
			t.Errorf("%d bytes at once: %v", r.step, err)
		}
	}
}

func FuzzNPYHeader(f *testing.F) {
	f.Add([]byte(npyMagic + "\x01\x00\x3f\x00{'descr': '<f4', 'fortran_order': False, 'shape': (2, 1), }   \n"))
	f.Add([]byte(npyMagic + "\x02\x00\x3f\x00\x00\x00{'descr': '|i1', 'fortran_order': False, 'shape': (2, 1), } \n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		shape, err := readNPYHeader(bytes.NewReader(text))
		if err != nil {
			return
		}
		if shape.rows < 0 || shape.columns < 0 || shape.columns > maxDimension {
			t.Fatalf("%+v", shape)
		}
		shape.value(make([]byte, shape.size))
	})
}
