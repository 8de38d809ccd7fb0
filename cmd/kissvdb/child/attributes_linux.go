package child

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// attributes returns process attributes that put a child in its own process group, so that Ctrl-C reaches
// only this process. They also make the kernel send the child SIGTERM when this process exits.
func attributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
}

// keepDeathSignal gives the calling thread the signal that attributes has set for the main thread. Exec keeps only the
// signal of its own thread.
func keepDeathSignal() {
	_ = unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(syscall.SIGTERM), 0, 0, 0) // It fails only for an invalid signal.
}

// executable returns a path of this program that stays valid if an upgrade replaces its file.
func executable() (string, error) { return "/proc/self/exe", nil }
