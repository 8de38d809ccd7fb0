package archive

import (
	"os"
	"path/filepath"
	"testing"
)

// TestExclusiveLockIsOnAWritableFile: NFS refuses any other. A reader needs no permission to write.
func TestExclusiveLockIsOnAWritableFile(t *testing.T) {
	f := folder(t.TempDir())
	if err := f.put(t.Context(), repositoryFile, []byte(repositoryMagic)); err != nil {
		t.Fatal(err)
	}
	file, _ := os.Stat(f.path(repositoryFile))
	for use, want := range map[use]os.FileMode{toRead: 0o400, toRemove: 0o600} {
		unlock, err := f.lock(t.Context(), use)
		if err != nil {
			t.Fatal(err)
		}
		var got os.FileMode
		descriptors, _ := filepath.Glob("/proc/self/fd/*")
		for _, link := range descriptors {
			if open, err := os.Stat(link); err == nil && os.SameFile(open, file) {
				info, _ := os.Lstat(link) // has the access mode as its permissions
				got = info.Mode() & 0o600
			}
		}
		if unlock(); got != want {
			t.Errorf("the file for use %d is open as %v", use, got)
		}
	}
}
