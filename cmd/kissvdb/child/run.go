package child

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"slices"
	"syscall"
	"time"
)

// terminateGrace is how long a subprocess may take to exit after SIGTERM before it gets SIGKILL. A
// subprocess is terminated when the lock or the queue job that it runs under is lost.
const terminateGrace = time.Second

// A Subprocess is a program that a command runs for the user.
type Subprocess struct {
	Args    []string
	Environ []string // variables to add to the inherited environment
	Stdin   io.Reader

	// ForwardSignals passes the signals that would end this process on to the subprocess.
	ForwardSignals bool
}

// An ExitError reports the exit status of a subprocess, as a shell would.
type ExitError struct{ Status int }

// Error implements error.
func (e *ExitError) Error() string { return fmt.Sprintf("exit status %d", e.Status) }

// Parent holds the environment, output streams and signals that this process passes on to a subprocess.
type Parent struct {
	Environ        []string
	Stdout, Stderr io.Writer
	// Notify registers for signals, like signal.Notify. If it is nil, no signals are forwarded.
	Notify     func(c chan<- os.Signal, wanted ...os.Signal)
	IsTerminal func(stream any) bool
}

// Run runs a subprocess, and terminates it when ctx is done.
//
// The subprocess gets a process group of its own, so that signals reach its children too.
// If it reads from a terminal it must stay in the foreground group, to which the terminal
// itself sends SIGINT and SIGQUIT.
func (p Parent) Run(ctx context.Context, sub Subprocess) error {
	// Keep this OS thread alive, because Linux terminates the subprocess when the thread that started it
	// exits.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	grouped := !p.IsTerminal(sub.Stdin)
	cmd := exec.Command(sub.Args[0], sub.Args[1:]...)
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = slices.Concat(p.Environ, sub.Environ), sub.Stdin, p.Stdout, p.Stderr
	cmd.SysProcAttr, cmd.WaitDelay = attributes(), terminateGrace
	cmd.SysProcAttr.Setpgid = grouped

	forwarded := []os.Signal{
		syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGUSR2,
	}
	signals := make(chan os.Signal, len(forwarded))
	if sub.ForwardSignals && p.Notify != nil {
		p.Notify(signals, slices.DeleteFunc(forwarded, signal.Ignored)...)
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	reaper := startReaper()
	defer reaper.stop()
	launcher := insertLauncher(cmd)
	defer launcher.close()
	if err := cmd.Start(); err != nil {
		return err
	}
	target := cmd.Process.Pid
	if grouped {
		target = -target
	}
	reaper.watch(target)
	if err := launcher.release(); err != nil {
		return err
	}
	// The error is ignored because the subprocess may just have exited.
	send := func(s syscall.Signal) { _ = syscall.Kill(target, s) }
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	var kill <-chan time.Time
	for terminate := ctx.Done(); ; {
		select {
		case s := <-signals:
			if grouped || s != syscall.SIGINT && s != syscall.SIGQUIT {
				send(s.(syscall.Signal))
			}
		case <-terminate:
			send(syscall.SIGTERM)
			terminate, kill = nil, time.After(terminateGrace)
		case <-kill:
			send(syscall.SIGKILL)
		case err := <-exited:
			if grouped && ctx.Err() != nil {
				// Kill any children that the subprocess has left behind.
				send(syscall.SIGKILL)
			}
			return exitStatus(cmd.ProcessState, err)
		}
	}
}

// exitStatus converts the result of cmd.Wait to nil or a *ExitError. As in a shell, death by a
// signal gives the status 128 plus the signal number.
func exitStatus(state *os.ProcessState, err error) error {
	if state == nil {
		return err
	}
	if state.Success() {
		return nil
	}
	if status := state.Sys().(syscall.WaitStatus); status.Signaled() {
		return &ExitError{Status: 128 + int(status.Signal())}
	}
	return &ExitError{Status: state.ExitCode()}
}
