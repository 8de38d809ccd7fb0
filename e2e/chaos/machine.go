package main

import (
	"bytes"
	"errors"
	"io/fs"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// machine is the simulated computer of a node. It holds the state that survives restarts of the node.
type machine struct {
	links *links
	// diskSize holds environment.Capacity.
	diskSize atomic.Uint64
	// shortage is the most recent shortage of disk space, or nil.
	shortage atomic.Pointer[shortage]
	// exhausted makes the peer listener fail as if the process had run out of file descriptors.
	exhausted atomic.Bool
	cache     pageCache
	traps     traps
	// booted is the machine's boot time. It changes only while the node is down.
	booted time.Time
}

// A shortage limits the capacity of a disk for some time.
type shortage struct {
	capacity uint64
	until    time.Time
}

// capacity returns how many bytes the node's files may take up.
func (m *machine) capacity() uint64 {
	if s := m.shortage.Load(); s != nil && time.Now().Before(s.until) {
		return min(m.diskSize.Load(), s.capacity)
	}
	return m.diskSize.Load()
}

// peerListener is the listener of a machine's peer port.
type peerListener struct {
	net.Listener
	machine *machine
}

// Accept implements net.Listener.
func (l peerListener) Accept() (net.Conn, error) {
	if l.machine.exhausted.Load() {
		return nil, syscall.EMFILE
	}
	return l.Listener.Accept()
}

// pageCache tracks the unsynced writes to the Raft log, which a power failure would lose. It treats writes to
// all other files as immediately durable. Losing writes to those files is simulated separately, by package
// disk.
type pageCache struct {
	mu sync.Mutex
	// onDisk maps the path of each segment that has unsynced writes to its last synced content.
	onDisk map[string][]byte
}

// observe records the writes and syncs that the failpoint p reports. An append to the Raft log must be
// durable when it completes. If a file still has unsynced writes at that point, observe returns its path,
// and otherwise "".
func (c *pageCache) observe(p failpoint.Point) (unsynced string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch p.Name {
	case failpoint.BeforeWrite:
		if c.onDisk == nil {
			c.onDisk = map[string][]byte{}
		}
		if _, dirty := c.onDisk[p.Path]; !dirty {
			// The file is readable, because the node has it open.
			c.onDisk[p.Path], _ = os.ReadFile(p.Path)
		}
	case failpoint.AfterSync:
		delete(c.onDisk, p.Path)
	case failpoint.AfterAppend:
		for path := range c.onDisk {
			if _, err := os.Stat(path); err == nil {
				return path
			}
		}
	}
	return ""
}

// dirtyFiles returns the current content of each file that has unsynced writes, by path. It stops tracking
// files that were removed or are unchanged.
func (c *pageCache) dirtyFiles() map[string][]byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	files := map[string][]byte{}
	for path, old := range c.onDisk {
		if content, err := os.ReadFile(path); err != nil || bytes.Equal(content, old) {
			delete(c.onDisk, path)
		} else {
			files[path] = content
		}
	}
	return files
}

// stillDirty takes an earlier result of dirtyFiles, and returns the path of a file in it that has been
// neither changed nor synced since. It returns "" if there is no such file.
func (c *pageCache) stillDirty(before map[string][]byte) string {
	if len(before) == 0 {
		return ""
	}
	for path, content := range c.dirtyFiles() {
		if bytes.Equal(content, before[path]) {
			return path
		}
	}
	return ""
}

// drop simulates a power failure. Each sector with unsynced writes has a 50% chance of reverting to its last
// synced content.
func (c *pageCache) drop(r *rand.Rand) (err error) {
	const sector = 512
	files := c.dirtyFiles()
	c.mu.Lock()
	defer c.mu.Unlock()
	for path, content := range files {
		old := append(c.onDisk[path], make([]byte, len(content))...)
		for i := 0; i < len(content); i += sector {
			if r.IntN(2) == 0 {
				copy(content[i:], old[i:min(i+sector, len(old))])
			}
		}
		err = errors.Join(err, os.WriteFile(path, content, 0o600))
	}
	clear(c.onDisk)
	return err
}

// copyDir copies a data directory, if it exists, and keeps its hard links.
func copyDir(to, from string) error {
	// copies maps each inode to the path of its first copy.
	copies := map[uint64]string{}
	err := filepath.WalkDir(from, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		target := to + path[len(from):]
		if entry.IsDir() {
			return os.Mkdir(target, 0o700)
		}
		// This file is large and never modified, so link it instead of copying it.
		if entry.Name() == "SPARE" {
			return os.Link(path, target)
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		inode := info.Sys().(*syscall.Stat_t).Ino
		if first, ok := copies[inode]; ok {
			return os.Link(first, target)
		}
		copies[inode] = target
		content, err := os.ReadFile(path)
		return errors.Join(err, os.WriteFile(target, content, 0o600))
	})
	if _, missing := os.Stat(from); errors.Is(missing, fs.ErrNotExist) {
		return os.Mkdir(to, 0o700)
	}
	return err
}

// replaceDir deletes dir and moves the other directory into its place.
func replaceDir(dir, from string) error {
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	return os.Rename(from, dir)
}
