// Package child runs child processes that end when this process does. On Linux, they also end if it is killed.
package child

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"time"
)

// killTimeout is how long a child may take to exit after SIGTERM before it gets SIGKILL. A node normally
// stops within 5 s.
const killTimeout = 6 * time.Second

// A Group runs this program several times as child processes.
type Group struct {
	program  string
	environ  []string
	output   *lockedWriter
	starts   chan func() // functions for starter to run on its locked OS thread
	children []*Process
}

// A Process is a member of a Group.
type Process struct {
	cmd  *exec.Cmd
	done chan struct{} // closed when the process has exited
	err  error         // the result of cmd.Wait; valid once done is closed
}

// NewGroup returns a group whose output is written to w, with the name of the
// process before each line. Stop must be called.
func NewGroup(environ []string, w io.Writer) (*Group, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	g := &Group{program: program, environ: environ, output: &lockedWriter{w: w}, starts: make(chan func())}
	go g.starter()
	return g, nil
}

// starter starts all children from one OS thread, and keeps that thread alive until Stop is called. Linux
// terminates a child as soon as the thread that started the child exits, even if the parent process keeps
// running.
func (g *Group) starter() {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	for start := range g.starts {
		start()
	}
}

// Start starts this program as a child process with the given arguments. Each line of the child's output is
// prefixed with name.
func (g *Group) Start(name string, arguments []string) (*Process, error) {
	cmd := exec.Command(g.program, arguments...)
	output := &prefixWriter{prefix: name + " | ", to: g.output}
	cmd.Env, cmd.Stdout, cmd.Stderr = g.environ, output, output
	cmd.SysProcAttr = attributes()
	cmd.WaitDelay = time.Second
	started := make(chan error)
	g.starts <- func() { started <- cmd.Start() }
	if err := <-started; err != nil {
		return nil, fmt.Errorf("start %s: %w", name, err)
	}
	p := &Process{cmd: cmd, done: make(chan struct{})}
	g.children = append(g.children, p)
	go func() {
		p.err = cmd.Wait()
		close(p.done)
	}()
	return p, nil
}

// Stop sends SIGTERM to all children and waits for them to exit. Children still running after killTimeout
// get SIGKILL.
func (g *Group) Stop() {
	for _, p := range g.children {
		p.signal(syscall.SIGTERM)
	}
	timer := time.NewTimer(killTimeout)
	defer timer.Stop()
	for _, p := range g.children {
		select {
		case <-p.done:
		case <-timer.C:
			for _, straggler := range g.children {
				straggler.signal(syscall.SIGKILL)
			}
			<-p.done
		}
	}
	close(g.starts)
}

// CommandLine returns the shell command that starts a process with arguments.
func (g *Group) CommandLine(arguments []string) string {
	words := append([]string{g.program}, arguments...)
	for i, word := range words {
		words[i] = ShellWord(word)
	}
	return strings.Join(words, " ")
}

var plainWord = regexp.MustCompile(`^[\w./:,=@%+-]+$`)

// ShellWord quotes a word for a shell if necessary.
func ShellWord(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// Done is closed when the process has exited.
func (p *Process) Done() <-chan struct{} { return p.done }

// PID returns the id of the process.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// signal sends a signal to a process that may have exited.
func (p *Process) signal(s os.Signal) {
	select {
	case <-p.done:
	default:
		// The error is ignored because the process may just have exited.
		_ = p.cmd.Process.Signal(s)
	}
}

// Outcome describes how the process exited. It must be called after Done is closed.
func (p *Process) Outcome() string {
	var exit *exec.ExitError
	switch {
	case p.err == nil:
		return "exit code 0"
	case errors.As(p.err, &exit):
		return exit.String()
	}
	return p.err.Error()
}
