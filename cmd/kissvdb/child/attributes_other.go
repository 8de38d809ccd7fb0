//go:build unix && !linux

package child

import (
	"os"
	"syscall"
)

// attributes returns process attributes that put a child in its own process group, so that Ctrl-C reaches
// only this process.
func attributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// keepDeathSignal does nothing, because only Linux has such a signal.
func keepDeathSignal() {}

// executable returns the path of this program.
func executable() (string, error) { return os.Executable() }
