package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"
)

// killTimeout is how long a process may take to exit after SIGTERM. A node promises 5 s.
const killTimeout = 6 * time.Second

// processGroup runs this program several times as child processes. They exit when this
// process does, even if it is killed.
type processGroup struct {
	program  string
	environ  []string
	output   *lockedWriter
	starts   chan func() // run on the thread that starts children
	children []*child
}

// child is a process of a group.
type child struct {
	cmd  *exec.Cmd
	done chan struct{} // closed when the process has exited
	err  error         // result of the process; valid after done
}

// newProcessGroup returns a group whose output is written to w, with the name of the
// process before each line. stop must be called.
func newProcessGroup(environ []string, w io.Writer) (*processGroup, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	f := &processGroup{program: program, environ: environ, output: &lockedWriter{w: w}, starts: make(chan func())}
	go f.starter()
	return f, nil
}

// starter starts all children on one thread, which it keeps until stop: the kernel
// kills a child when the thread that started it exits, not when the process does.
func (f *processGroup) starter() {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	for start := range f.starts {
		start()
	}
}

// start runs this program with arguments.
func (f *processGroup) start(name string, arguments []string) (*child, error) {
	cmd := exec.Command(f.program, arguments...)
	output := &prefixWriter{prefix: name + " | ", to: f.output}
	cmd.Env, cmd.Stdout, cmd.Stderr = f.environ, output, output
	cmd.SysProcAttr = childAttributes()
	cmd.WaitDelay = time.Second
	started := make(chan error)
	f.starts <- func() { started <- cmd.Start() }
	if err := <-started; err != nil {
		return nil, fmt.Errorf("start %s: %w", name, err)
	}
	c := &child{cmd: cmd, done: make(chan struct{})}
	f.children = append(f.children, c)
	go func() {
		c.err = cmd.Wait()
		close(c.done)
	}()
	return c, nil
}

// stop ends all children, first with SIGTERM, and waits for them.
func (f *processGroup) stop() {
	for _, c := range f.children {
		c.signal(syscall.SIGTERM)
	}
	timer := time.NewTimer(killTimeout)
	defer timer.Stop()
	for _, c := range f.children {
		select {
		case <-c.done:
		case <-timer.C:
			for _, straggler := range f.children {
				straggler.signal(syscall.SIGKILL)
			}
			<-c.done
		}
	}
	close(f.starts)
}

// commandLine returns the shell command that starts a process with arguments.
func (f *processGroup) commandLine(arguments []string) string {
	words := append([]string{f.program}, arguments...)
	for i, word := range words {
		words[i] = shellWord(word)
	}
	return strings.Join(words, " ")
}

// shellWord quotes a word for a shell if necessary.
func shellWord(word string) string {
	plain := func(r rune) bool { return isNameByte(r) || strings.ContainsRune("/:,=@%+", r) }
	if word != "" && !strings.ContainsFunc(word, func(r rune) bool { return !plain(r) }) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

func (c *child) pid() int { return c.cmd.Process.Pid }

// signal sends a signal to a process that may have exited.
func (c *child) signal(s os.Signal) {
	select {
	case <-c.done:
	default:
		_ = c.cmd.Process.Signal(s) // it may just have exited
	}
}

// outcome describes how the process exited. It must be called after done.
func (c *child) outcome() string {
	var exit *exec.ExitError
	switch {
	case c.err == nil:
		return "exit code 0"
	case errors.As(c.err, &exit):
		return exit.String()
	}
	return c.err.Error()
}

// lockedWriter is shared by several processes.
type lockedWriter struct {
	mu sync.Mutex
	w  io.Writer
}

// Write implements io.Writer.
func (l *lockedWriter) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(b)
}

// prefixWriter writes complete lines with a prefix. It is used by one goroutine.
type prefixWriter struct {
	prefix string
	to     io.Writer
	part   []byte // an incomplete line
}

// maxLine is the maximum length of an incomplete line.
const maxLine = 64 << 10

// Write implements io.Writer.
func (w *prefixWriter) Write(b []byte) (int, error) {
	w.part = append(w.part, b...)
	for {
		end := bytes.IndexByte(w.part, '\n')
		if end < 0 && len(w.part) < maxLine {
			return len(b), nil
		}
		if end < 0 {
			end = len(w.part) - 1
		}
		line := append([]byte(w.prefix), w.part[:end+1]...)
		w.part = w.part[end+1:]
		if _, err := w.to.Write(line); err != nil {
			return 0, err
		}
	}
}
