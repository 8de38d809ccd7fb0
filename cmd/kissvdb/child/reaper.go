package child

import (
	"fmt"
	"io"
	"os/exec"
	"syscall"
)

// reaperScript reads a process id from standard input, waits until the input is closed, and then sends that
// process SIGTERM and, 0.5 s later, SIGKILL. The delay is short so that a program run by "kissvdb lock" is
// dead before another client can get the lock. Even with the shortest TTL, the lock does not expire until
// two thirds of a second after "kissvdb lock" was killed.
const reaperScript = `read -r target || exit; read -r _; ` +
	`kill -s TERM -- "$target" || exit; sleep 0.5; kill -s KILL -- "$target"`

// A reaper is a watchdog process that terminates a subprocess and its children if this process is killed.
// The kernel's parent-death signal is not enough: it reaches only the subprocess itself, and exists only on
// Linux. A nil reaper does nothing.
type reaper struct {
	cmd   *exec.Cmd
	input io.Writer // the reaper's stdin, which closes when this process dies
}

// startReaper returns a reaper, or nil if the machine has no shell. stop must be called.
func startReaper() *reaper {
	cmd := exec.Command("/bin/sh", "-c", reaperScript)
	// A separate session protects the reaper from signals sent to this process's group.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	input, err := cmd.StdinPipe()
	if err != nil || cmd.Start() != nil {
		return nil
	}
	return &reaper{cmd, input}
}

// watch tells the reaper which process to terminate. As in kill(2), a negative target names a process
// group.
func (r *reaper) watch(target int) {
	if r != nil {
		fmt.Fprintln(r.input, target)
	}
}

// stop kills the reaper without affecting the process that it watches.
func (r *reaper) stop() {
	if r != nil {
		// Both errors are ignored: the reaper may be dead already, and Wait only reports that it was
		// killed.
		_ = r.cmd.Process.Kill()
		_ = r.cmd.Wait()
	}
}
