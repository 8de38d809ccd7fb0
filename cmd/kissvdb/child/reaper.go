package child

import (
	"fmt"
	"io"
	"os/exec"
	"syscall"
)

// reaperScript reads the target of kill, and ends it when the input closes. Its grace is shorter
// than the two thirds of a second for which the shortest lock outlives its holder.
const reaperScript = `read -r target || exit; read -r _; ` +
	`kill -s TERM -- "$target" || exit; sleep 0.5; kill -s KILL -- "$target"`

// A reaper is a process that ends a subprocess and its children if this process is killed. The
// kernel can do that only for the subprocess itself, and only on Linux. A nil reaper does nothing.
type reaper struct {
	cmd   *exec.Cmd
	input io.Writer // closed by the death of this process
}

// startReaper returns a reaper, or nil if the machine has no shell. stop must be called.
func startReaper() *reaper {
	cmd := exec.Command("/bin/sh", "-c", reaperScript)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // out of reach of signals to this process's group
	input, err := cmd.StdinPipe()
	if err != nil || cmd.Start() != nil {
		return nil
	}
	return &reaper{cmd, input}
}

// watch names the process to end, or with a negative number the process group.
func (r *reaper) watch(target int) {
	if r != nil {
		fmt.Fprintln(r.input, target)
	}
}

// stop ends the reaper, which leaves its target alone.
func (r *reaper) stop() {
	if r != nil {
		_ = r.cmd.Process.Kill() // it may have been killed already
		_ = r.cmd.Wait()         // reports that signal
	}
}
