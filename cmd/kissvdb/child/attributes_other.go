//go:build unix && !linux

package child

import "syscall"

// attributes returns process attributes that put a child in its own process group, so that Ctrl-C reaches
// only this process.
func attributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
