package archive

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"
)

// TestStoredBackups reads backups in every format that was ever written, and adds a new backup to them. The
// files in testdata must never change.
func TestStoredBackups(t *testing.T) {
	t.Parallel()
	first, second := bytes.Repeat([]byte("of the first file "), 70000), bytes.Repeat([]byte("of the second file "), 1000)
	changed := bytes.Clone(first)
	copy(changed[500000:], "something else")
	for format, want := range map[string][2][]byte{
		"1": {append(bytes.Clone(first), second...), bytes.Join([][]byte{first, []byte("more"), second}, nil)},
		// Format 2 compresses the second backup with the first as its dictionary.
		"2": {first, changed},
		// Format 3 adds deltas and file lists.
		"3": {first, changed},
	} {
		dir := filepath.Join("testdata", format)
		for name, key := range map[string]string{"": "", "encrypted-": filepath.Join(dir, "key")} {
			t.Run(name+format, func(t *testing.T) {
				b, err := OpenFile(Target{Name: filepath.Join(dir, name+"file"), KeyFile: key})
				if err != nil {
					t.Fatal(err)
				}
				if content, err := io.ReadAll(b); err != nil || !bytes.Equal(content, want[0]) || b.Offset != 1 {
					t.Errorf("file: %d bytes of offset %d, %v", len(content), b.Offset, err)
				}
				b.Close()
				from := Target{Name: t.TempDir(), KeyFile: key}
				if err := os.CopyFS(from.Name, os.DirFS(filepath.Join(dir, name+"folder"))); err != nil {
					t.Fatal(err)
				}
				add(t, from, backup(3, first))
				got := contents(t, from)
				if len(got) != 3 || !bytes.Equal(got[0], want[0]) || !bytes.Equal(got[1], want[1]) || !bytes.Equal(got[2], first) {
					t.Errorf("folder: %d backups, or other content", len(got))
				}
			})
		}
	}
}
