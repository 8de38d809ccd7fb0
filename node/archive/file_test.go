package archive

import (
	"bytes"
	"io"
	"testing"

	"github.com/kissvdb/kissvdb/internal/rawzstd"
)

// TestChanges checks that ReadChanges detects corruption and truncation.
func TestChanges(t *testing.T) {
	for _, size := range []int{0, 1, rawzstd.MaxBlock, rawzstd.MaxBlock + 1, 3*rawzstd.MaxBlock + 5} {
		content := noise(size)
		var file bytes.Buffer
		b := backup(1, content)
		if err := WriteChanges(&file, b.Info, b); err != nil {
			t.Fatal(err)
		}
		read := func(file []byte) ([]byte, error) {
			b, err := ReadChanges(bytes.NewReader(file))
			if err != nil {
				return nil, err
			}
			defer b.Close()
			return io.ReadAll(b)
		}
		whole := file.Bytes()
		if got, err := read(whole); err != nil || !bytes.Equal(got, content) {
			t.Errorf("%d bytes: %d read, %v", size, len(got), err)
		}
		for cut := 1; cut < min(len(whole), 20); cut++ {
			if _, err := read(whole[:len(whole)-cut]); err == nil {
				t.Errorf("%d bytes: the end is not missed without %d", size, cut)
			}
		}
		if size > 0 {
			whole[len(whole)-8] ^= 1 // the last byte of the content
			if _, err := read(whole); err == nil {
				t.Errorf("%d bytes: damage is not noticed", size)
			}
		}
	}
}
