package host

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestReservedBlocksAreNoFiles checks that an operator is not told to remove the blocks that ext4 reserves for root.
func TestReservedBlocksAreNoFiles(t *testing.T) {
	image, dir := filepath.Join(t.TempDir(), "image"), t.TempDir()
	const script = `truncate -s 64M "$0" && mkfs.ext4 -q -m 25 "$0" && mount -o loop "$0" "$1"`
	if out, err := exec.Command("sh", "-c", script, image, dir).CombinedOutput(); err != nil {
		t.Skipf("this machine cannot mount ext4: %v: %s", err, out)
	}
	defer syscall.Unmount(dir, syscall.MNT_DETACH)
	if err := os.WriteFile(filepath.Join(dir, "foreign"), make([]byte, 2<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	d := NewDisk(dir, nil)
	d.Measure()
	if got := d.Explain(filepath.Join(dir, "sql.db"), true); !strings.Contains(got, "uses 2 MiB for other files") {
		t.Error(got)
	}
}
