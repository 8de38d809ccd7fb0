package archive

import (
	"os"
	"path/filepath"
	"testing"
)

// TestExclusiveLockIsOnAWritableFile checks that the file is opened for writing for an exclusive lock, as
// NFS requires, and that a reader needs no write permission.
func TestExclusiveLockIsOnAWritableFile(t *testing.T) {
	f := directory(t.TempDir())
	if err := f.put(t.Context(), repositoryFile, []byte(repositoryMagic)); err != nil {
		t.Fatal(err)
	}
	file, _ := os.Stat(f.path(repositoryFile))
	for mode, want := range map[lockMode]os.FileMode{lockRead: 0o400, lockRemove: 0o600} {
		unlock, err := f.lock(t.Context(), mode)
		if err != nil {
			t.Fatal(err)
		}
		var got os.FileMode
		descriptors, _ := filepath.Glob("/proc/self/fd/*")
		for _, link := range descriptors {
			if open, err := os.Stat(link); err == nil && os.SameFile(open, file) {
				// The permission bits of the link show the mode in which the file was opened.
				info, _ := os.Lstat(link)
				got = info.Mode() & 0o600
			}
		}
		unlock()
		if got != want {
			t.Errorf("the file for use %d is open as %v", mode, got)
		}
	}
}
