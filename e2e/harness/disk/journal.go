package disk

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"
)

// maxJournalOps limits the uncommitted directory operations. Above it, the oldest is committed
// without a sync.
const maxJournalOps = 512

// journal holds the directory operations that are not yet durable, oldest first.
type journal struct {
	trash string // directory that holds removed files until their removal is durable
	next  int    // the last name used in trash
	freed int64  // bytes freed by committed removals
	ops   []*dirOp
}

// directory is an open directory. Unlike a path, it stays valid across renames.
type directory struct {
	fd  int
	ino uint64
}

func openDirectory(path string) (*directory, error) {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return &directory{fd: fd, ino: st.Ino}, nil
}

// entry is a directory entry, which need not exist.
type entry struct {
	*directory
	name string
}

func openEntry(dir, name string) (entry, error) {
	f, err := openDirectory(dir)
	return entry{f, name}, err
}

func (p entry) same(q entry) bool { return p.ino == q.ino && p.name == q.name }

func (p entry) move(to entry) error { return unix.Renameat(p.fd, p.name, to.fd, to.name) }

func (p entry) stat() (st unix.Stat_t, err error) {
	return st, unix.Fstatat(p.fd, p.name, &st, unix.AT_SYMLINK_NOFOLLOW)
}

// remove removes a file or an empty directory.
func (p entry) remove() error {
	err := unix.Unlinkat(p.fd, p.name, 0)
	if errors.Is(err, unix.EISDIR) {
		err = unix.Unlinkat(p.fd, p.name, unix.AT_REMOVEDIR)
	}
	return err
}

// dirOp is one directory operation: a create, link, unlink or rename.
type dirOp struct {
	entries []entry // the entries that changed: one, or the source and target of a rename
	created uint64  // the inode that the operation created, if any
	removed uint64  // the inode of the directory that the operation removed, if any
	// trash holds the file that the operation unlinked or replaced. It is the zero entry if there was no
	// such file.
	trash entry
}

// undo rolls the operation back.
func (op *dirOp) undo() error {
	last := op.entries[len(op.entries)-1]
	var err error
	switch {
	case len(op.entries) == 2:
		err = last.move(op.entries[0])
	case op.trash.directory == nil:
		err = last.remove()
	}
	if err == nil && op.trash.directory != nil {
		err = op.trash.move(last)
	}
	return errors.Join(err, op.close())
}

// commit makes the operation durable and returns the number of bytes that this frees.
func (op *dirOp) commit() (freed int64, err error) {
	if op.trash.directory != nil {
		st, statErr := op.trash.stat()
		if statErr == nil && st.Nlink == 1 {
			freed = st.Size
		}
		err = errors.Join(statErr, op.trash.remove())
	}
	return freed, errors.Join(err, op.close())
}

func (op *dirOp) close() (err error) {
	for _, p := range append(op.entries, op.trash) {
		if p.directory != nil {
			err = errors.Join(err, unix.Close(p.fd))
		}
	}
	return err
}

// dependsOn reports whether op builds on the earlier operation, so that op cannot become durable without
// it.
func (op *dirOp) dependsOn(earlier *dirOp) bool {
	return slices.ContainsFunc(op.entries, func(p entry) bool {
		return p.ino == earlier.created || slices.ContainsFunc(earlier.entries, p.same)
	}) || op.removed != 0 && earlier.modifies(op.removed)
}

// modifies reports whether op changes an entry of the directory with inode dir.
func (op *dirOp) modifies(dir uint64) bool {
	return slices.ContainsFunc(op.entries, func(p entry) bool { return p.ino == dir })
}

// add appends an operation that has been performed.
func (j *journal) add(op *dirOp) error {
	j.ops = append(j.ops, op)
	if len(j.ops) <= maxJournalOps {
		return nil
	}
	oldest := j.ops[0]
	return j.commit(func(op *dirOp) bool { return op == oldest })
}

// newTrashEntry returns an unused entry in the trash directory.
func (j *journal) newTrashEntry() (entry, error) {
	j.next++
	return openEntry(j.trash, strconv.Itoa(j.next))
}

// commit makes the wanted operations durable, along with those that they depend on.
func (j *journal) commit(wanted func(*dirOp) bool) error {
	var durable, pending []*dirOp
	for _, op := range slices.Backward(j.ops) {
		if wanted(op) || slices.ContainsFunc(durable, func(later *dirOp) bool { return later.dependsOn(op) }) {
			durable = append(durable, op)
		} else {
			pending = append(pending, op)
		}
	}
	if len(durable) == 0 {
		return nil
	}
	slices.Reverse(pending)
	j.ops = pending
	var errs []error
	for _, op := range durable {
		freed, err := op.commit()
		j.freed += freed
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func all(*dirOp) bool { return true }

// survivingOps decides how many of n operations survive a power cut.
func survivingOps(r *rand.Rand, n int) int {
	some := r.IntN(n + 1)
	return []int{0, n, some, some}[r.IntN(4)]
}

// cut simulates a power cut: it rolls back a random suffix of the journal, which may be empty
// or all of it.
func (j *journal) cut(r *rand.Rand) error {
	kept := survivingOps(r, len(j.ops))
	var errs []error
	for i, op := range slices.Backward(j.ops) {
		if i >= kept {
			errs = append(errs, op.undo())
		} else {
			_, err := op.commit()
			errs = append(errs, err)
		}
	}
	j.ops = nil
	return errors.Join(errs...)
}
