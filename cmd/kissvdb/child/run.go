package child

import (
	"context"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"slices"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/commands"
)

// terminateGrace is how long a subprocess may take to exit after SIGTERM, once the lock or
// claim that it works under is lost.
const terminateGrace = time.Second

// Parent is what a subprocess gets from this process.
type Parent struct {
	Environ        []string
	Stdout, Stderr io.Writer
	Notify         func(c chan<- os.Signal, wanted ...os.Signal) // like signal.Notify; nil = none are forwarded
	IsTerminal     func(stream any) bool
}

// Run runs a subprocess, and terminates it when ctx is done.
//
// The subprocess gets a process group of its own, so that signals reach its children too.
// If it reads from a terminal it must stay in the foreground group, to which the terminal
// itself sends SIGINT and SIGQUIT.
func (p Parent) Run(ctx context.Context, sub commands.Subprocess) error {
	runtime.LockOSThread() // the kernel ends the subprocess with the thread that started it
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
	if err := cmd.Start(); err != nil {
		return err
	}
	target := cmd.Process.Pid
	if grouped {
		target = -target
	}
	reaper.watch(target)
	send := func(s syscall.Signal) { _ = syscall.Kill(target, s) } // it may just have exited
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
				send(syscall.SIGKILL) // its children
			}
			return exitStatus(cmd.ProcessState, err)
		}
	}
}

// exitStatus returns the result of a subprocess, given the error of waiting for it.
func exitStatus(state *os.ProcessState, err error) error {
	if state == nil {
		return err
	}
	if state.Success() {
		return nil
	}
	if status := state.Sys().(syscall.WaitStatus); status.Signaled() {
		return &commands.ExitError{Status: 128 + int(status.Signal())}
	}
	return &commands.ExitError{Status: state.ExitCode()}
}
