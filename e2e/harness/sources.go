package harness

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Root returns the absolute path of the repository, also for a test in one of its nested modules. For a test binary
// that runs outside the repository, it returns the working directory.
func Root() string {
	start, _ := os.Getwd()
	declaration := "module " + strings.TrimSuffix(Module, "/") + "\n"
	for dir := start; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if text, _ := os.ReadFile(filepath.Join(dir, "go.mod")); strings.Contains(string(text), declaration) {
			return dir
		}
	}
	return start
}

// Path returns the absolute path of a file or directory that is named relative to the root of the repository. A cached
// result of the calling test is discarded when anything below that path changes.
func Path(name string) string {
	path := filepath.Join(Root(), name)
	dependOn(path)
	return path
}

// ReadFile returns the text of a file that is named relative to the root of the repository.
func ReadFile(t testing.TB, name string) string {
	t.Helper()
	text, err := os.ReadFile(Path(name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// dependOn makes the result of the calling test depend on a file or on a tree of files. Go's test cache notices only
// the files that the test process itself examines, and not those that a compiler or an interpreter reads for it.
// Errors are left to whoever uses the files.
func dependOn(path string) {
	_ = filepath.WalkDir(path, func(path string, _ fs.DirEntry, _ error) error {
		_, _ = os.Stat(path)
		return nil
	})
}
