package harness

import (
	"os"
	"runtime"

	"golang.org/x/sys/unix"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// SmallDisk is the mount option that sets the disk size of each node in TestSmallMachines. It is large
// enough that an empty node does not consider its disk low on space and start to clean up.
const SmallDisk = "size=420m"

// OnSmallMachines gives each node its own small disk, 1,024 open files and 512 MiB of memory.
func (c *Processes) OnSmallMachines(disk string) {
	c.OnOwnDisks(func(p *Process) { p.MountTmpfs(disk) })
	for _, p := range c.nodes {
		p.SetWrapper("sh", "-c", `ulimit -n 1024 && GOMEMLIMIT=512MiB exec "$@"`, "sh")
	}
}

// OnOwnDisks calls mount to put a file system on each node's data directory. Only this goroutine and the
// processes that it starts see the disks, which disappear with them.
func (c *Processes) OnOwnDisks(mount func(*Process)) {
	// The thread is never unlocked, because no other goroutine may run in its mount namespace.
	runtime.LockOSThread()
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		testenv.CannotMount(c.t, err)
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		testenv.CannotMount(c.t, err)
	}
	for _, p := range c.nodes {
		if err := os.Mkdir(p.Dir, 0o700); err != nil {
			c.t.Fatal(err)
		}
		mount(p)
		c.t.Cleanup(func() {
			if err := unix.Unmount(p.Dir, 0); err != nil {
				c.t.Error(err)
			}
		})
		// Let the node derive the size limit of its log from the size of the disk.
		p.SetEnv()
	}
}

// MountTmpfs mounts a file system in memory on the data directory. It is meant to be called by OnOwnDisks.
func (p *Process) MountTmpfs(options string) {
	if err := unix.Mount("tmpfs", p.Dir, "tmpfs", 0, options); err != nil {
		testenv.CannotMount(p.t, err)
	}
}
