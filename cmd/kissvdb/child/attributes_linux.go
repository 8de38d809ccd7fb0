package child

import "syscall"

// attributes returns process attributes that put a child in its own process group, so that Ctrl-C reaches
// only this process. They also make the kernel send the child SIGTERM when this process exits.
func attributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
}
