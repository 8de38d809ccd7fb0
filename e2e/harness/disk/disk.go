// Package disk is a fault-injecting disk for tests: it can lose unsynced writes, fail, delay
// or stall syncs, and run out of space. It is a FUSE file system over a backing directory, so
// it needs Linux, root and /dev/fuse.
//
// # What a power cut leaves
//
// Cut simulates a power failure under the kernel's page cache: everything that was synced
// survives, and a random part of the rest.
//
//   - Data. fsync and fdatasync make the content of a file durable. Of the 4 KiB
//     pages dirtied since, any subset survives, and a page may be torn at a sector
//     boundary. An extended file may revert to its old size, or keep the new one
//     with zeros for the lost data. A truncation may be rolled back.
//   - Directory entries. fsync of a directory makes its entries durable. fsync of a
//     new file or directory also makes its first entry durable, as on ext4, XFS and
//     Btrfs. Rename, link and unlink need an fsync of the directory. Unsynced
//     operations are rolled back newest first, as in a journaling file system. A
//     rename is atomic.
//   - Failed syncs. As on Linux, a failed sync marks the dirty pages clean: the next
//     sync succeeds, the data stays readable in the page cache, and a power cut
//     loses it.
//
// Modes, owners and timestamps are durable immediately. Killing a process loses nothing, not
// even its writes to memory-mapped files: the kernel writes those back when it exits.
//
// Observe captures what a kill or a power cut would leave at each step of a program, without stopping the program.
package disk

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// Disk is a mounted file system. Its methods are safe for concurrent use, except for Cut and
// Close.
type Disk struct {
	dir       string
	server    *fuse.Server // nil while the disk is not mounted
	unmounter io.Closer

	mu      sync.Mutex // guards the fields below, and serializes changes to the files
	files   map[uint64]*unsynced
	journal journal
	faults  faults
	wake    chan struct{} // closed to end the slow syncs in progress

	observer func(Step, func() (*Image, error))
	captured map[uint64]*content // the files that have not changed since an Image was captured
}

// ErrUnavailable is wrapped by the error that Open returns if this machine cannot mount a FUSE file system.
var ErrUnavailable = errors.New("no file system in user space can be mounted here: " +
	"that needs Linux, root and /dev/fuse")

// Available returns nil if a Disk can be mounted on this machine, and the reason otherwise.
func Available() error {
	dir, err := os.MkdirTemp("", "disk-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	d, err := Open(dir)
	if err != nil {
		return err
	}
	return d.Close()
}

// Open mounts a disk in the directory dir, which may hold the files of an earlier disk. The
// files persist in dir/files.
func Open(dir string) (*Disk, error) {
	d := &Disk{dir: dir, files: map[uint64]*unsynced{}, captured: map[uint64]*content{}, wake: make(chan struct{})}
	d.journal.trash = filepath.Join(dir, "attic")
	if err := os.RemoveAll(d.journal.trash); err != nil {
		return nil, err
	}
	for _, path := range []string{d.backing(), d.Path(), d.journal.trash} {
		if err := os.MkdirAll(path, 0o700); err != nil {
			return nil, err
		}
	}
	if err := d.mount(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, errors.Join(err, d.Close()))
	}
	var err error
	if d.unmounter, err = unmountOnExit(d.Path()); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// Path returns the mount point.
func (d *Disk) Path() string { return filepath.Join(d.dir, "disk") }

// backing returns the directory that stores the files.
func (d *Disk) backing() string { return filepath.Join(d.dir, "files") }

func (d *Disk) mount() error {
	root, err := fs.NewLoopbackRoot(d.backing())
	if err != nil {
		return err
	}
	// The kernel may cache metadata for a long time, because all changes go through the mount.
	cacheTTL := time.Hour
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	defer closeFUSEOnExec()
	d.server, err = fs.Mount(d.Path(), &node{LoopbackNode: root.(*fs.LoopbackNode), disk: d}, &fs.Options{
		EntryTimeout: &cacheTTL, AttrTimeout: &cacheTTL,
		MountOptions: fuse.MountOptions{
			DirectMountStrict: true,
			Name:              "kissvdb-test",
			FsName:            d.dir,
			MaxWrite:          1 << 20,
		},
	})
	if err != nil {
		d.server = nil
	}
	return err
}

// closeFUSEOnExec keeps child processes from inheriting the FUSE connections. An inherited
// connection stays open after this process exits, and every request to the file system then
// blocks forever, even those that the kernel makes to end the child.
func closeFUSEOnExec() {
	const dir = "/proc/self/fd"
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if target, _ := os.Readlink(filepath.Join(dir, e.Name())); target == "/dev/fuse" {
			fd, _ := strconv.Atoi(e.Name())
			syscall.CloseOnExec(fd)
		}
	}
}

// unmount unmounts the file system. It fails if a process still uses the files.
func (d *Disk) unmount() error {
	if d.server == nil {
		return nil
	}
	d.SlowSync(0) // release the delayed syncs
	err := d.server.Unmount()
	// Retry while the mount is busy. The files of an exited process stay open briefly if another program is
	// inspecting that process. Each attempt takes about 0.2 s.
	for range 50 {
		if !errors.Is(err, syscall.EBUSY) {
			break
		}
		err = d.server.Unmount()
	}
	if err != nil {
		return fmt.Errorf("unmount %s: %w", d.Path(), err)
	}
	d.server = nil
	return nil
}

// unmountOnExit starts a process that unmounts path when this process exits for any reason, or when the
// returned Closer is closed.
func unmountOnExit(path string) (io.Closer, error) {
	cmd := exec.Command("sh", "-c", `read -r _; umount -l "$0" 2>/dev/null`, path)
	// Use a separate process group, so that Ctrl-C does not kill the process.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	end, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return closer(func() error {
		_ = end.Close()
		_ = cmd.Wait() // there may be nothing left to unmount
		return nil
	}), nil
}

type closer func() error

func (c closer) Close() error { return c() }

// Close unmounts the disk without losing data. Processes that still use the files get errors
// from then on.
func (d *Disk) Close() error {
	err := d.unmount()
	if d.unmounter != nil {
		err = errors.Join(err, d.unmounter.Close()) // forces the unmount
	}
	return errors.Join(err, d.Sync(), os.Remove(d.Path()), os.RemoveAll(d.journal.trash))
}

// Sync makes all changes so far durable.
func (d *Disk) Sync() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	for ino, u := range d.files {
		u.file.Close()
		delete(d.files, ino)
	}
	return d.journal.commit(all)
}

// Cut simulates a power cut: it discards unsynced changes, chosen by r. No process may be
// using the files.
func (d *Disk) Cut(r *rand.Rand) error {
	if err := d.unmount(); err != nil {
		return err
	}
	d.mu.Lock()
	clear(d.captured)
	errs := []error{d.journal.cut(r), d.prune()}
	inos := make([]uint64, 0, len(d.files))
	for ino := range d.files {
		inos = append(inos, ino)
	}
	slices.Sort(inos) // a fixed order, so that r determines the outcome
	for _, ino := range inos {
		errs = append(errs, d.files[ino].cut(r), d.files[ino].file.Close())
		delete(d.files, ino)
	}
	d.mu.Unlock()
	return errors.Join(append(errs, d.mount())...)
}
