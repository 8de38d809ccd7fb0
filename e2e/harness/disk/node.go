package disk

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// node is the inode of a file or directory. Read-only operations are delegated to
// LoopbackNode.
type node struct {
	*fs.LoopbackNode
	disk *Disk
}

// WrapChild implements fs.NodeWrapChilder.
func (n *node) WrapChild(_ context.Context, child fs.InodeEmbedder) fs.InodeEmbedder {
	return &node{LoopbackNode: child.(*fs.LoopbackNode), disk: n.disk}
}

func errno(err error) syscall.Errno { return fs.ToErrno(err) }

func (n *node) path() string { return filepath.Join(n.disk.backing(), n.Path(n.Root())) }

// retryByPath runs an operation that accesses this file by path, and retries it on ENOENT.
// go-fuse builds the path from the newest hard link, and updates its tree only after a rename
// or unlink has completed, so the path of an existing file can be briefly stale.
func (n *node) retryByPath(do func() syscall.Errno) syscall.Errno {
	status := do()
	for range 100 {
		if status != syscall.ENOENT {
			break
		}
		time.Sleep(100 * time.Microsecond)
		status = do()
	}
	return status
}

// change runs the callback do, which modifies the named entry of this directory, and records the operation
// in the journal if it succeeds. kind is the value for Step.Op.
func (n *node) change(kind, name string, do func(op *dirOp) error) syscall.Errno {
	n.disk.announce(kind, filepath.Join(n.path(), name))
	at, err := openEntry(n.path(), name)
	if err != nil {
		return errno(err)
	}
	op := &dirOp{entries: []entry{at}}
	if err := do(op); err != nil {
		_ = op.close()
		return errno(err)
	}
	return errno(n.disk.journal.add(op))
}

// Create implements fs.NodeCreater.
func (n *node) Create(
	ctx context.Context, name string, flags, mode uint32, out *fuse.EntryOut,
) (child *fs.Inode, h fs.FileHandle, _ uint32, _ syscall.Errno) {
	status := n.addEntry("create", name, func() syscall.Errno {
		var loopback fs.FileHandle
		var status syscall.Errno
		child, loopback, _, status = n.LoopbackNode.Create(ctx, name, flags|syscall.O_EXCL, mode, out)
		if status != 0 {
			return status
		}
		loopback.(fs.FileReleaser).Release(ctx)
		h, status = n.disk.open(filepath.Join(n.path(), name))
		return status
	})
	return child, h, 0, status
}

// addEntry is like change, for an operation that creates an entry. A new entry takes one page of free
// space.
func (n *node) addEntry(kind, name string, do func() syscall.Errno) syscall.Errno {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	if got, err := n.disk.allocate(pageBytes); err != nil || got < pageBytes {
		return syscall.ENOSPC
	}
	return n.change(kind, name, func(op *dirOp) error {
		if status := do(); status != 0 {
			return status
		}
		st, err := op.entries[0].stat()
		if st.Nlink == 1 || st.Mode&unix.S_IFMT == unix.S_IFDIR {
			op.created = st.Ino
			delete(n.disk.captured, st.Ino) // The inode may have belonged to a removed file.
		}
		return err
	})
}

// Mkdir implements fs.NodeMkdirer.
func (n *node) Mkdir(
	ctx context.Context, name string, mode uint32, out *fuse.EntryOut,
) (child *fs.Inode, status syscall.Errno) {
	status = n.addEntry("create", name, func() syscall.Errno {
		child, status = n.LoopbackNode.Mkdir(ctx, name, mode, out)
		return status
	})
	return child, status
}

// Mknod implements fs.NodeMknoder.
func (n *node) Mknod(
	ctx context.Context, name string, mode, dev uint32, out *fuse.EntryOut,
) (child *fs.Inode, status syscall.Errno) {
	status = n.addEntry("create", name, func() syscall.Errno {
		child, status = n.LoopbackNode.Mknod(ctx, name, mode, dev, out)
		return status
	})
	return child, status
}

// Symlink implements fs.NodeSymlinker.
func (n *node) Symlink(
	ctx context.Context, target, name string, out *fuse.EntryOut,
) (child *fs.Inode, status syscall.Errno) {
	status = n.addEntry("create", name, func() syscall.Errno {
		child, status = n.LoopbackNode.Symlink(ctx, target, name, out)
		return status
	})
	return child, status
}

// Link implements fs.NodeLinker.
func (n *node) Link(
	ctx context.Context, target fs.InodeEmbedder, name string, out *fuse.EntryOut,
) (child *fs.Inode, status syscall.Errno) {
	status = n.addEntry("link", name, func() syscall.Errno {
		return n.retryByPath(func() syscall.Errno {
			child, status = n.LoopbackNode.Link(ctx, target, name, out)
			return status
		})
	})
	return child, status
}

// Tmpfile implements fs.NodeTmpfiler. O_TMPFILE is not supported.
func (n *node) Tmpfile(
	context.Context, uint32, uint32, *fuse.EntryOut,
) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	return nil, nil, 0, syscall.EOPNOTSUPP
}

// Unlink implements fs.NodeUnlinker.
func (n *node) Unlink(_ context.Context, name string) syscall.Errno {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	return n.change("remove", name, func(op *dirOp) (err error) {
		if op.trash, err = n.disk.journal.newTrashEntry(); err != nil {
			return err
		}
		return op.entries[0].move(op.trash)
	})
}

// Rmdir implements fs.NodeRmdirer.
func (n *node) Rmdir(_ context.Context, name string) syscall.Errno {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	return n.change("remove", name, func(op *dirOp) error {
		if entries, err := os.ReadDir(filepath.Join(n.path(), name)); err != nil || len(entries) > 0 {
			return syscall.ENOTEMPTY
		}
		st, err := op.entries[0].stat()
		if err != nil {
			return err
		}
		op.removed = st.Ino
		if op.trash, err = n.disk.journal.newTrashEntry(); err != nil {
			return err
		}
		return op.entries[0].move(op.trash)
	})
}

// Rename implements fs.NodeRenamer. It replaces files only.
func (n *node) Rename(
	_ context.Context, name string, parent fs.InodeEmbedder, newName string, flags uint32,
) syscall.Errno {
	if flags != 0 {
		return syscall.EINVAL
	}
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	return n.change("rename", name, func(op *dirOp) error {
		to, err := openEntry(parent.(*node).path(), newName)
		if err != nil {
			return err
		}
		op.entries = append(op.entries, to)
		if old, err := to.stat(); err == nil {
			if old.Mode&unix.S_IFMT == unix.S_IFDIR {
				return syscall.ENOTEMPTY
			}
			if op.trash, err = n.disk.journal.newTrashEntry(); err != nil {
				return err
			}
			// Save the file that is about to be replaced by hard-linking it into the trash directory.
			// Moving it there would leave a moment in which the target name does not exist.
			if err := unix.Linkat(to.fd, to.name, op.trash.fd, op.trash.name, 0); err != nil {
				return err
			}
		}
		return op.entries[0].move(to)
	})
}

// Getattr implements fs.NodeGetattrer.
func (n *node) Getattr(ctx context.Context, h fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	return n.retryByPath(func() syscall.Errno { return n.LoopbackNode.Getattr(ctx, h, out) })
}

// Setattr implements fs.NodeSetattrer.
func (n *node) Setattr(ctx context.Context, h fs.FileHandle, in *fuse.SetAttrIn, out *fuse.AttrOut) syscall.Errno {
	return n.retryByPath(func() syscall.Errno { return n.setattr(ctx, h, in, out) })
}

func (n *node) setattr(ctx context.Context, h fs.FileHandle, in *fuse.SetAttrIn, out *fuse.AttrOut) syscall.Errno {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	if size, ok := in.GetSize(); ok {
		f, opened := h.(*file)
		if !opened {
			var status syscall.Errno
			if f, status = n.disk.open(n.path()); status != 0 {
				return status
			}
			defer f.Release(ctx)
		}
		if err := f.truncate(int64(size)); err != nil {
			return errno(err)
		}
	}
	return n.LoopbackNode.Setattr(ctx, h, in, out)
}

// Open implements fs.NodeOpener.
func (n *node) Open(context.Context, uint32) (h fs.FileHandle, _ uint32, _ syscall.Errno) {
	status := n.retryByPath(func() (status syscall.Errno) {
		h, status = n.disk.open(n.path())
		return status
	})
	return h, 0, status
}

// dirHandle is a handle of an open directory. It hides the Fsyncdir method of the loopback
// handle, which would bypass the journal.
type dirHandle struct {
	fs.FileReaddirenter
	fs.FileSeekdirer
	fs.FileReleasedirer
}

// OpendirHandle implements fs.NodeOpendirHandler.
func (n *node) OpendirHandle(ctx context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	h, fuseFlags, status := n.LoopbackNode.OpendirHandle(ctx, flags)
	if status != 0 {
		return nil, 0, status
	}
	return dirHandle{h.(fs.FileReaddirenter), h.(fs.FileSeekdirer), h.(fs.FileReleasedirer)}, fuseFlags, 0
}

// Fsync implements fs.NodeFsyncer for files and directories.
func (n *node) Fsync(_ context.Context, h fs.FileHandle, _ uint32) syscall.Errno {
	d := n.disk
	if f, ok := h.(*file); ok {
		return d.sync(n.path(), f.synced, f.failed)
	}
	var st unix.Stat_t
	if err := unix.Lstat(n.path(), &st); err != nil {
		return errno(err)
	}
	return d.sync(n.path(), func() error {
		err := d.journal.commit(func(op *dirOp) bool { return op.created == st.Ino || op.modifies(st.Ino) })
		return errors.Join(err, d.prune())
	}, func() error { return nil })
}

// Statfs implements fs.NodeStatfser.
func (n *node) Statfs(ctx context.Context, out *fuse.StatfsOut) syscall.Errno {
	status := n.LoopbackNode.Statfs(ctx, out)
	// Free space is counted in units of Frsize. Bsize, the preferred I/O size, is much larger
	// on network file systems and in containers on macOS; imitate them.
	out.Bsize = 256 * out.Frsize
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	if f := n.disk.faults; f.limited {
		out.Bfree = uint64(f.free+n.disk.journal.freed) / uint64(out.Frsize)
		out.Bavail = out.Bfree
	}
	return status
}
