package dbfile

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// TestCompressedCopy checks that a copy counts as complete on a file system that reports compressed sizes, as ZFS and
// EROFS do. The difference would otherwise be owed to the next snapshot.
func TestCompressedCopy(t *testing.T) {
	source, mounted, image := t.TempDir(), t.TempDir(), filepath.Join(t.TempDir(), "image")
	if err := os.WriteFile(filepath.Join(source, "000000-1"), bytes.Repeat([]byte{1}, ChunkBytes), 0o600); err != nil {
		t.Fatal(err)
	}
	const script = `mkfs.erofs -zlz4 "$0" "$1" && mount -o loop,ro "$0" "$2"`
	if out, err := exec.Command("sh", "-c", script, image, source, mounted).CombinedOutput(); err != nil {
		t.Skipf("needs erofs-utils and the right to mount: %v\n%s", err, out)
	}
	defer unix.Unmount(mounted, unix.MNT_DETACH)
	c, err := OpenCopy(mounted, nil)
	if err != nil {
		t.Fatal(err)
	}
	if c.Used() != ChunkBytes {
		t.Errorf("the copy has %d bytes, want %d", c.Used(), ChunkBytes)
	}
}
