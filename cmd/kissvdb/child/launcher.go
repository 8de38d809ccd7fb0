package child

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// launcherFlag makes this program a launcher. It is followed by the descriptor of a socket to the parent, and by the path
// and the arguments of the subprocess.
const launcherFlag = "--launch-subprocess"

// A launcher is a copy of this program that waits until its parent releases it, and then replaces itself with a
// subprocess. The reaper can thereby know the id of the subprocess before that has children. Go cannot wait between fork
// and exec, and a shell in this role would change the environment. A nil launcher does nothing.
type launcher struct {
	cmd          *exec.Cmd
	path         string   // the path of the subprocess
	socket, peer *os.File // the ends of the socket for this process and for the launcher
}

// Launch does the work of a launcher, and returns only if this process is not one. A program that calls Parent.Run must
// begin with Launch.
func Launch() {
	if len(os.Args) < 5 || os.Args[1] != launcherFlag {
		return
	}
	runtime.LockOSThread()
	keepDeathSignal()
	socket, _ := strconv.Atoi(os.Args[2]) // The parent has written a number.
	syscall.CloseOnExec(socket)
	parent := os.NewFile(uintptr(socket), "parent")
	if _, err := parent.Read(make([]byte, 1)); err == nil {
		errno := syscall.Exec(os.Args[3], os.Args[4:], os.Environ())
		fmt.Fprintf(parent, "%d", errno)
	}
	os.Exit(1)
}

// insertLauncher changes cmd to start a launcher. It returns nil if that is impossible, for example because the file of
// this program has been removed. close must be called.
func insertLauncher(cmd *exec.Cmd) *launcher {
	self, err := executable()
	if err != nil || unix.Access(self, unix.X_OK) != nil {
		return nil
	}
	syscall.ForkLock.RLock() // No other child may inherit the socket.
	defer syscall.ForkLock.RUnlock()
	ends, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err != nil {
		return nil
	}
	unix.CloseOnExec(ends[0])
	unix.CloseOnExec(ends[1])
	l := &launcher{cmd: cmd, path: cmd.Path}
	l.socket, l.peer = os.NewFile(uintptr(ends[0]), "launcher"), os.NewFile(uintptr(ends[1]), "parent")
	cmd.ExtraFiles = append(slices.Clone(inheritedFiles()), l.peer)
	socket := strconv.Itoa(syscall.Stderr + len(cmd.ExtraFiles))
	cmd.Path, cmd.Args = self, slices.Concat([]string{self, launcherFlag, socket, cmd.Path}, cmd.Args)
	return l
}

// inheritedFiles returns the consecutive descriptors after standard error that this process has inherited.
// The subprocess inherits them too, so the socket must not take the place of one. They are neither copied nor closed,
// because closing any descriptor of a file releases the record locks of this process on it.
var inheritedFiles = sync.OnceValue(func() (files []*os.File) {
	for fd := uintptr(syscall.Stderr + 1); ; fd++ {
		if flags, err := unix.FcntlInt(fd, unix.F_GETFD, 0); err != nil || flags&unix.FD_CLOEXEC != 0 {
			return files
		}
		files = append(files, os.NewFile(fd, "inherited"))
	}
})

// release lets the started launcher run the subprocess, and waits until it has. If it cannot, release waits for its exit,
// and returns the error that exec.Cmd.Start has for that subprocess.
func (l *launcher) release() error {
	if l == nil {
		return nil
	}
	l.peer.Close()
	fmt.Fprintln(l.socket)
	var errno syscall.Errno
	if scanned, _ := fmt.Fscan(l.socket, &errno); scanned == 0 {
		return nil // The socket has closed because the subprocess runs, or because a signal has ended the launcher.
	}
	_ = l.cmd.Wait() // The exit status adds nothing to errno.
	return &os.PathError{Op: "fork/exec", Path: l.path, Err: errno}
}

// close closes both ends of the socket.
func (l *launcher) close() {
	if l != nil {
		l.socket.Close()
		l.peer.Close()
	}
}
