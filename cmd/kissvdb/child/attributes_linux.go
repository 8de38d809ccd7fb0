package child

import "syscall"

// attributes starts a child in its own process group, so that Ctrl-C reaches only
// this process, and makes the kernel kill it when this process exits.
func attributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
}
