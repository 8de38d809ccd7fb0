package disk

import (
	"context"
	"os"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"golang.org/x/sys/unix"
)

// file is a handle of an open file. Read-only operations are delegated to LoopbackFile.
type file struct {
	*fs.LoopbackFile
	disk    *Disk
	backing *os.File // closed by LoopbackFile
	ino     uint64
}

// open always opens a file read-write, because a write first saves the pages that it
// overwrites.
func (d *Disk) open(path string) (*file, syscall.Errno) {
	backing, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, errno(err)
	}
	var st unix.Stat_t
	if err := unix.Fstat(int(backing.Fd()), &st); err != nil {
		backing.Close()
		return nil, errno(err)
	}
	return &file{LoopbackFile: fs.NewLoopbackFileFromOS(backing), disk: d, backing: backing, ino: st.Ino}, 0
}

// PassthroughFd disables passthrough, with which the kernel would write to the backing file
// directly.
func (f *file) PassthroughFd() (int, bool) { return 0, false }

// unsynced returns the undo log of the file, creating it if needed. The caller holds disk.mu, and is about to
// change the file.
func (f *file) unsynced() (*unsynced, error) {
	delete(f.disk.captured, f.ino)
	if u, ok := f.disk.files[f.ino]; ok {
		return u, nil
	}
	fd, err := unix.FcntlInt(f.backing.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	u, err := newUnsynced(os.NewFile(uintptr(fd), f.backing.Name()))
	f.disk.files[f.ino] = u
	return u, err
}

// grow allocates the space to extend the file to size, and returns the size that the free
// space allows.
func (f *file) grow(size int64) (int64, error) {
	current, err := sizeOf(f.backing)
	if err != nil || size <= current {
		return size, err
	}
	got, err := f.disk.allocate(size - current)
	return current + got, err
}

// Write implements fs.FileWriter.
func (f *file) Write(_ context.Context, data []byte, off int64) (uint32, syscall.Errno) {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	end, err := f.grow(off + int64(len(data)))
	if err != nil {
		return 0, errno(err)
	}
	if end <= off && len(data) > 0 {
		return 0, syscall.ENOSPC
	}
	u, err := f.unsynced()
	if err == nil {
		err = u.save(off, end)
	}
	if err != nil {
		return 0, errno(err)
	}
	f.disk.faults.noteWrite(data)
	n, err := f.backing.WriteAt(data[:end-off], off)
	if len(u.old) > maxDirtyPages {
		err = u.synced()
	}
	return uint32(n), errno(err)
}

// truncate updates the free space and the undo log before the size changes. The caller holds
// disk.mu.
func (f *file) truncate(size int64) error {
	current, err := sizeOf(f.backing)
	if err != nil {
		return err
	}
	if size < current {
		_, _ = f.disk.allocate(size - current)
	}
	u, err := f.unsynced()
	if err != nil {
		return err
	}
	return u.truncate(size)
}

// Allocate implements fs.FileAllocater. It supports only mode 0, which extends the file.
func (f *file) Allocate(ctx context.Context, off, size uint64, mode uint32) syscall.Errno {
	if mode != 0 {
		return syscall.EOPNOTSUPP
	}
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	want := int64(off + size)
	got, err := f.grow(want)
	if err != nil {
		return errno(err)
	}
	if got < want {
		if current, err := sizeOf(f.backing); err == nil {
			// Release the partial reservation, because the allocation must succeed or fail as a whole.
			_, _ = f.disk.allocate(current - got)
		}
		return syscall.ENOSPC
	}
	if _, err := f.unsynced(); err != nil {
		return errno(err)
	}
	return f.LoopbackFile.Allocate(ctx, off, size, mode)
}

// synced records a successful sync. The caller holds disk.mu.
func (f *file) synced() error {
	if u, ok := f.disk.files[f.ino]; ok {
		if err := u.synced(); err != nil {
			return err
		}
		if len(u.lost) == 0 {
			delete(f.disk.files, f.ino)
			u.file.Close()
		}
	}
	return f.disk.journal.commit(func(op *dirOp) bool { return op.created == f.ino })
}

// failed records a failed sync. The caller holds disk.mu.
func (f *file) failed() error {
	if u, ok := f.disk.files[f.ino]; ok {
		u.failed()
	}
	return nil
}

// prune drops the undo logs of files whose removal is durable. The caller holds d.mu.
func (d *Disk) prune() error {
	for ino, u := range d.files {
		var st unix.Stat_t
		if err := unix.Fstat(int(u.file.Fd()), &st); err != nil {
			return err
		}
		if st.Nlink == 0 {
			u.file.Close()
			delete(d.files, ino)
		}
	}
	return nil
}
