package durable

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestSparse(t *testing.T) {
	zeros := make([]byte, 1<<20)
	content := slices.Concat(zeros, []byte("first"), zeros, []byte("second"), zeros[11:])
	for _, step := range []int{len(content), 100_001} {
		f, err := os.Create(filepath.Join(t.TempDir(), "file"))
		if err != nil {
			t.Fatal(err)
		}
		w := Sparse(f)
		for part := range slices.Chunk(content, step) {
			if n, err := w.Write(part); n != len(part) || err != nil {
				t.Fatalf("wrote %d of %d bytes: %v", n, len(part), err)
			}
		}
		info, err := f.Stat()
		if err = errors.Join(err, f.Close()); err != nil {
			t.Fatal(err)
		}
		if allocated, _ := Allocated(info); allocated > int64(len(content))/10 {
			t.Errorf("a file of zeros takes %d bytes", allocated)
		}
		if data := DataBytes(f.Name(), info.Size()); data == 0 || data > int64(len(content))/10 {
			t.Errorf("a file with two words has %d bytes of data", data)
		}
		if got, err := os.ReadFile(f.Name()); !bytes.Equal(got, content) {
			t.Errorf("the content differs: %d of %d bytes, %v", len(got), len(content), err)
		}
	}
}
