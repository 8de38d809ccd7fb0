package e2e

import (
	"io/fs"
	"os"
	"path/filepath"
)

// statSources makes the result of the calling test depend on the files of its module. Go's test cache notices only
// the files that the test process itself examines, and not those that a compiler or an interpreter reads for it.
// Errors are ignored, because a test binary may run without its sources, and is then not cached.
func statSources() {
	root, _ := os.Getwd()
	for {
		if _, err := os.Stat(filepath.Join(root, "go.mod")); err == nil {
			break
		}
		if root == filepath.Dir(root) {
			return
		}
		root = filepath.Dir(root)
	}
	for _, folder := range []string{"api", "cmd", "docs", "e2e", "fsm", "internal", "node", "replication"} {
		_ = filepath.WalkDir(filepath.Join(root, folder), func(path string, _ fs.DirEntry, _ error) error {
			_, _ = os.Stat(path)
			return nil
		})
	}
}
