package host

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// TestVolumeNeedsASize checks that a file system without a size is not taken for a full disk.
func TestVolumeNeedsASize(t *testing.T) {
	for kind, want := range map[string]bool{"tmpfs": true, "ramfs": false} {
		dir, mount := t.TempDir(), t.TempDir()
		if err := syscall.Mount(kind, mount, kind, 0, ""); err != nil {
			testenv.CannotMount(t, err)
		}
		defer syscall.Unmount(mount, syscall.MNT_DETACH)
		if err := os.WriteFile(filepath.Join(dir, lockFile), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		d := NewDisk(dir, nil)
		if err := d.FindSQLVolume(filepath.Join(mount, "sql.db")); err != nil {
			t.Fatal(err)
		}
		if measured := d.SQLVolume() != nil; measured != want {
			t.Errorf("%s: measured is %t, want %t", kind, measured, want)
		}
	}
}
