package archive

import (
	"bytes"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// nodeFiles are the files of a node, in backup order. Each may grow.
type nodeFiles []struct {
	id      string
	content []byte
}

func (n nodeFiles) size() (size int) {
	for _, f := range n {
		size += len(f.content)
	}
	return size
}

func (n nodeFiles) content() []byte {
	content := make([]byte, 0, n.size())
	for _, f := range n {
		content = append(content, f.content...)
	}
	return content
}

// save adds a backup of the files, and returns the number of bytes read from them.
func (n nodeFiles) save(t *testing.T, to Target, offset uint64) (read int) {
	t.Helper()
	r, err := Create(t.Context(), to)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	_, _, err = r.Save(t.Context(), func(stored Stored) (*Backup, error) {
		b := &Backup{Info: Info{Cluster: "0123456789abcdef", Offset: offset}}
		var parts []io.Reader
		for _, f := range n {
			sum := crc32.Checksum(f.content, castagnoli)
			from := stored.Omitted()(f.id, int64(len(f.content)), sum)
			b.Files = append(b.Files, File{ID: f.id, Size: int64(len(f.content)), Sum: sum, From: from})
			parts = append(parts, bytes.NewReader(f.content[from:]))
			read += len(f.content[from:])
		}
		b.ReadCloser = io.NopCloser(io.MultiReader(parts...))
		return b, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return read
}

// TestFilesAreReadOnce checks that a backup reads only the appended part of a file that the previous backup
// holds, and is still complete. A file that has changed, or is no longer stored, is read again.
func TestFilesAreReadOnce(t *testing.T) {
	t.Parallel()
	to := Target{Name: t.TempDir() + "/"}
	n := nodeFiles{{"", noise(100)}, {"growing", noise(3 * maxChunk)}, {"empty", nil}, {"same", noise(maxChunk + 1)}, {"old", noise(10)}}
	var want [][]byte
	save := func(least, most int) {
		t.Helper()
		want = append(want, n.content())
		if read := n.save(t, to, uint64(len(want))); read < least || read > most {
			t.Errorf("backup %d: %d bytes were read", len(want), read)
		}
	}
	save(n.size(), n.size())

	n[0].content = noise(200)
	save(200, 200)

	n[1].content = append(n[1].content, noise(1000)...)
	n = slices.Insert(slices.Delete(n, 4, 5), 2, nodeFiles{{"new", noise(300)}}...)
	save(1500, 1500+maxChunk)

	n[1].content = append(bytes.Clone(n[1].content), 1)
	n[1].content[0]++
	save(n.size(), 2*n.size())

	if got := contents(t, to); !slices.EqualFunc(got, want, bytes.Equal) {
		t.Error("the backups have other contents")
	}
	paths, err := filepath.Glob(to.Name + "chunks/*/*")
	if err != nil || len(paths) == 0 {
		t.Fatal("no chunks", err)
	}
	for _, path := range paths {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
	save(n.size(), n.size())
	if got := contentsOf(t, to, len(want)); !bytes.Equal(got, n.content()) {
		t.Error("the last backup does not repair what was lost")
	}
}

// contentsOf returns the content of the backup at an offset.
func contentsOf(t *testing.T, from Target, offset int) []byte {
	t.Helper()
	r, err := Open(t.Context(), from)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	list, err := r.List(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	content, err := io.ReadAll(r.Open(t.Context(), &list[offset-1]))
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func TestLargestStoredFiles(t *testing.T) {
	stored := Stored{{File: File{ID: "a", Size: 1}}, {File: File{ID: "b", Size: 3}}, {File: File{ID: "c", Size: 2}}}
	omitted := stored.Largest(2).Omitted()
	for i, want := range []int64{0, 3, 2} {
		if f := stored[i]; omitted(f.ID, f.Size, f.Sum) != want {
			t.Errorf("a list of the two largest files omits %d bytes of %s, want %d", omitted(f.ID, f.Size, f.Sum), f.ID, want)
		}
	}
}
