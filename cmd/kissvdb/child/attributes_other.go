//go:build unix && !linux

package child

import "syscall"

// attributes starts a child in its own process group, so that Ctrl-C reaches only
// this process.
func attributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
