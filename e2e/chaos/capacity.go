package main

import (
	"io/fs"
	"path/filepath"
	"syscall"
)

// usedSpace returns the total size of the files below dir. A file with several hard links counts once. A file that is
// removed during the call may be left out.
func usedSpace(dir string) (bytes uint64) {
	seen := map[uint64]bool{}
	// The walk cannot fail, because it skips whatever it cannot read.
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, _ error) error {
		if info == nil || info.IsDir() {
			return nil
		}
		if inode := info.Sys().(*syscall.Stat_t).Ino; !seen[inode] {
			seen[inode] = true
			bytes += uint64(info.Size())
		}
		return nil
	})
	return bytes
}

// freeSpace returns the free space of a disk that has the given capacity and holds only dir.
func freeSpace(dir string, capacity uint64) uint64 {
	return capacity - min(usedSpace(dir), capacity)
}

// limitSpace shrinks the disk of p so that the given number of bytes is free now. Until unlimitSpace is called, the
// free space then falls and rises as the node writes and removes files.
func (c *cluster) limitSpace(p *member, free uint64) {
	if d := c.disks[p.config.ID]; d != nil {
		d.Limit(int64(free))
		return
	}
	capacity := usedSpace(p.config.Dir) + free
	p.configure(func(env *environment) { env.Capacity = capacity })
}

// unlimitSpace gives p ample disk space again.
func (c *cluster) unlimitSpace(p *member) {
	if d := c.disks[p.config.ID]; d != nil {
		d.Unlimit()
		return
	}
	p.configure(func(env *environment) { env.Capacity = ampleSpace })
}
