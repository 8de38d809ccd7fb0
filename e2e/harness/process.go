package harness

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"syscall"
	"time"
)

// Process is one node, which may be down. Changes to its command line and environment take effect at its next start.
type Process struct {
	ID, URL string
	Dir     string // the data directory
	*Client

	owner
	log  *Log
	peer string // the address at which the other nodes reach it
	// The command line consists of the wrapper, the program and its arguments.
	wrapper []string
	program string
	args    []string
	// environ holds environment variables that are added to the defaults of all nodes.
	environ []string
	cmd     *exec.Cmd
	done    chan struct{} // closed when cmd has exited
	err     error         // the result of cmd.Wait; read after done
}

// zones maps node ids to time zones. The nodes run in different zones to show that the zone does not affect
// their data.
var zones = map[string]string{"n1": "America/Lima", "n2": "Asia/Kathmandu"}

// Start starts the process.
func (p *Process) Start() {
	p.t.Helper()
	line := p.CommandLine()
	cmd := exec.Command(line[0], line[1:]...)
	base := []string{"PATH=" + os.Getenv("PATH"), "HOME=" + os.Getenv("HOME"), "TZ=" + zones[p.ID]}
	cmd.Env = append(base, p.environ...)
	cmd.Stdout, cmd.Stderr = p.log, p.log
	if err := cmd.Start(); err != nil {
		p.t.Fatal(err)
	}
	p.cmd, p.done = cmd, make(chan struct{})
	go func() {
		p.err = cmd.Wait()
		close(p.done)
	}()
}

// Up reports whether the process has been started and has not exited.
func (p *Process) Up() bool {
	if p.cmd == nil {
		return false
	}
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// Signal sends a signal to the process, which must be up.
func (p *Process) Signal(s syscall.Signal) {
	p.t.Helper()
	if !p.Up() {
		p.t.Fatalf("%s is not up: %v", p.ID, p.err)
	}
	if err := p.cmd.Process.Signal(s); err != nil {
		p.t.Fatal(err)
	}
}

// Kill kills the process and waits for it to exit.
func (p *Process) Kill() {
	p.t.Helper()
	p.Signal(syscall.SIGKILL)
	<-p.done
}

// Wait waits up to limit for the process to exit, and returns its error.
func (p *Process) Wait(limit time.Duration) error {
	select {
	case <-p.done:
		return p.err
	case <-time.After(limit):
		return fmt.Errorf("%s is still running after %s", p.ID, limit)
	}
}

// Stop sends SIGTERM to the process and waits for it to exit.
func (p *Process) Stop() {
	p.t.Helper()
	p.Signal(syscall.SIGTERM)
	if err := p.Wait(time.Minute); err != nil {
		p.t.Fatal(err)
	}
}

// Program returns the path of the node's kissvdb binary.
func (p *Process) Program() string { return p.program }

// SetProgram chooses another kissvdb binary, such as an earlier release.
func (p *Process) SetProgram(path string) { p.program = path }

// SetWrapper makes the node start through another command, which gets the node's command line as its last arguments.
// Without arguments, it removes the wrapper.
func (p *Process) SetWrapper(command ...string) { p.wrapper = command }

// AddFlags appends flags to the command line.
func (p *Process) AddFlags(flags ...string) { p.args = append(p.args, flags...) }

// CommandLine returns the command that starts the node.
func (p *Process) CommandLine() []string {
	return slices.Concat(p.wrapper, []string{p.program}, p.args)
}

// AddEnv adds environment variables of the form NAME=VALUE.
func (p *Process) AddEnv(variables ...string) { p.environ = append(p.environ, variables...) }

// SetEnv is like AddEnv, but first removes all settings from the environment, including the small limit on the size
// of the Raft log that NewProcesses sets.
func (p *Process) SetEnv(variables ...string) { p.environ = slices.Clone(variables) }

// Peer returns the address at which the other nodes reach the node.
func (p *Process) Peer() string { return p.peer }

// PID returns the id of the process that was started last.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Log returns the output of the node, from all its starts.
func (p *Process) Log() *Log { return p.log }

// Exited returns a channel that is closed when the process that was started last has exited.
func (p *Process) Exited() <-chan struct{} { return p.done }

// ExitError returns the error of a process that has exited.
func (p *Process) ExitError() error { return p.err }

// Run runs kissvdb with args, and fails the test if the command fails.
func (p *Process) Run(args ...string) {
	p.t.Helper()
	if out, err := exec.Command(p.program, args...).CombinedOutput(); err != nil {
		p.t.Fatalf("%s: %v\n%s", args, err, out)
	}
}

// Wipe kills p if it is up, and removes its data.
func (p *Process) Wipe() error {
	if p.Up() {
		p.Kill()
	}
	return os.RemoveAll(p.Dir)
}

// Await calls check until it returns nil. Its timeout is unusually long, because the node may hold a lot of
// data.
func (p *Process) Await(what string, check func() error) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	if err := Poll(ctx, check); err != nil {
		p.t.Fatalf("%s: no %s: %v", p.ID, what, err)
	}
}

// ProcCounter returns a field of /proc/PID/FILE, or 0 on systems other than Linux.
func ProcCounter(pid int, file, field string) int64 {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
	found := regexp.MustCompile(`(?m)^` + field + `:?\s+(\d+)`).FindSubmatch(text)
	if found == nil {
		return 0
	}
	n, _ := strconv.ParseInt(string(found[1]), 10, 64)
	return n
}
