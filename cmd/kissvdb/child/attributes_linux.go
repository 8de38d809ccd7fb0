package main

import "syscall"

// childAttributes starts a child in its own process group, so that Ctrl-C reaches only
// this process, and makes the kernel kill it when this process exits.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
}
