package archive

import (
	"slices"
	"testing"
)

// TestListOfChangingFolder: a cluster renames and removes files while a restore lists them. Those
// behind such a file must not be left out.
func TestListOfChangingFolder(t *testing.T) {
	f := folder(t.TempDir())
	all := []string{"log/a", "log/b", "log/c"}
	for _, name := range all {
		if err := f.put(t.Context(), name, []byte(name)); err != nil {
			t.Fatal(err)
		}
	}
	var listed []string
	err := f.list(t.Context(), "log/", func(name string, _ int64) error {
		if listed = append(listed, name); name == "log/a" {
			return f.remove(t.Context(), "log/b")
		}
		return nil
	})
	if err != nil || !slices.Equal(listed, all) {
		t.Errorf("listed %q, %v", listed, err)
	}
}
