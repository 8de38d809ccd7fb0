// Package disk is a disk for tests that can lose what was not synced, fail to
// sync, be slow at it, stall, and be full. It is a file system in user space (FUSE)
// over a folder, so it needs Linux, root and /dev/fuse.
//
// # What a power cut leaves
//
// Cut does what a loss of power does to a disk whose files were written through
// the cache of the system: what was synced is there, and of the rest some.
//
//   - Data. fsync and fdatasync make all durable that the file has. Of what was
//     written since, some pages of 4 KiB are there and some are not; one may be
//     torn between two sectors. A file that has grown may be as long as it was,
//     or long and full of zeros. One that was cut short may be as it was before.
//   - Names. fsync of a folder makes the names in it durable. fsync of a file or
//     folder that is new does that for its first name, as ext4, XFS and Btrfs do.
//     All else (rename, link, unlink) needs the sync of a folder. What was not
//     synced is undone from the end: such file systems keep a journal. A rename
//     happens as a whole or not at all.
//   - A sync that fails takes what it should have written for written, as Linux
//     does: the next one succeeds, the data is still in the cache, and a power cut
//     takes it.
//
// Modes, owners and times are durable at once. A process that is killed loses
// nothing, and neither does one whose memory-mapped files are written by the
// system when it ends.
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

// Disk is a mounted file system. Its methods may be called from any goroutine,
// but for Cut and Close.
type Disk struct {
	dir    string
	server *fuse.Server // nil when it is not mounted
	guard  io.Closer

	mu      sync.Mutex // guards what follows, and each change of the files
	files   map[uint64]*unsynced
	journal journal
	faults  faults
	calm    chan struct{} // closed when the slow syncs under way are to end
}

// ErrUnavailable is wrapped by the error of Open where no file system can be
// mounted.
var ErrUnavailable = errors.New("no file system in user space can be mounted here: that needs Linux, root and /dev/fuse")

// Available returns why there can be no Disk here, nil when there can.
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

// Open makes a disk in the folder dir, which may hold what an earlier one has
// left. What is on it stays in dir/files.
func Open(dir string) (*Disk, error) {
	d := &Disk{dir: dir, files: map[uint64]*unsynced{}, calm: make(chan struct{})}
	d.journal.attic = filepath.Join(dir, "attic")
	if err := os.RemoveAll(d.journal.attic); err != nil {
		return nil, err
	}
	for _, path := range []string{d.backing(), d.Path(), d.journal.attic} {
		if err := os.MkdirAll(path, 0o700); err != nil {
			return nil, err
		}
	}
	if err := d.mount(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, errors.Join(err, d.Close()))
	}
	var err error
	if d.guard, err = unmountAfterUs(d.Path()); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// Path is the folder in which the files are.
func (d *Disk) Path() string { return filepath.Join(d.dir, "disk") }

// backing is where they really are.
func (d *Disk) backing() string { return filepath.Join(d.dir, "files") }

func (d *Disk) mount() error {
	root, err := fs.NewLoopbackRoot(d.backing())
	if err != nil {
		return err
	}
	long := time.Hour // nobody else changes the files
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	defer keepConnections()
	d.server, err = fs.Mount(d.Path(), &node{LoopbackNode: root.(*fs.LoopbackNode), disk: d}, &fs.Options{
		EntryTimeout: &long, AttrTimeout: &long,
		MountOptions: fuse.MountOptions{DirectMountStrict: true, Name: "kissvdb-test", FsName: d.dir, MaxWrite: 1 << 20},
	})
	if err != nil {
		d.server = nil
	}
	return err
}

// keepConnections sees to it that no process that we start gets our connections
// with the system. Ours ends with them open otherwise, and whoever uses the files
// then waits for an answer for ever, even the system when it is to end that process.
func keepConnections() {
	const dir = "/proc/self/fd"
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if target, _ := os.Readlink(filepath.Join(dir, e.Name())); target == "/dev/fuse" {
			fd, _ := strconv.Atoi(e.Name())
			syscall.CloseOnExec(fd)
		}
	}
}

// unmount fails while a process uses the files.
func (d *Disk) unmount() error {
	if d.server == nil {
		return nil
	}
	d.SlowSync(0) // nobody is to wait for it any longer
	err := d.server.Unmount()
	for range 50 { // of some 0.2 s: whoever looks at a process that has ended keeps its files for a moment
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

// unmountAfterUs unmounts path when this process ends, in whatever way, or the
// result is closed.
func unmountAfterUs(path string) (io.Closer, error) {
	cmd := exec.Command("sh", "-c", `read -r _; umount -l "$0" 2>/dev/null`, path)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // no Ctrl-C for it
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

// Close unmounts the disk. It loses nothing. Processes that still use the files
// get errors from then on.
func (d *Disk) Close() error {
	err := d.unmount()
	if d.guard != nil {
		err = errors.Join(err, d.guard.Close()) // which unmounts by force
	}
	return errors.Join(err, d.Sync(), os.Remove(d.Path()), os.RemoveAll(d.journal.attic))
}

// Sync makes everything durable that is on the disk now.
func (d *Disk) Sync() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	for ino, u := range d.files {
		u.file.Close()
		delete(d.files, ino)
	}
	return d.journal.settle(all)
}

// Cut is a power cut: some of what was not synced is lost; r says what. No
// process may use the files.
func (d *Disk) Cut(r *rand.Rand) error {
	if err := d.unmount(); err != nil {
		return err
	}
	d.mu.Lock()
	errs := []error{d.journal.cut(r), d.prune()}
	inos := make([]uint64, 0, len(d.files))
	for ino := range d.files {
		inos = append(inos, ino)
	}
	slices.Sort(inos) // r must meet them in the same order each time
	for _, ino := range inos {
		errs = append(errs, d.files[ino].cut(r), d.files[ino].file.Close())
		delete(d.files, ino)
	}
	d.mu.Unlock()
	return errors.Join(append(errs, d.mount())...)
}
