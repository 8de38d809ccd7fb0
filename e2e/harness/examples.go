package harness

import (
	"io/fs"
	"os"
	"slices"
	"testing"
)

// CopyExamples copies a directory of the checkout, such as docs/examples, to target. It leaves out the packages that a
// reader of the tutorial has installed there.
func CopyExamples(t testing.TB, target, name string) {
	t.Helper()
	if err := os.CopyFS(target, withoutPackages{os.DirFS(Path(name))}); err != nil {
		t.Fatal(err)
	}
}

type withoutPackages struct{ fs.FS }

func (w withoutPackages) ReadDir(name string) ([]fs.DirEntry, error) {
	entries, err := fs.ReadDir(w.FS, name)
	return slices.DeleteFunc(entries, func(entry fs.DirEntry) bool {
		return entry.Name() == "node_modules" || entry.Name() == "package-lock.json"
	}), err
}
