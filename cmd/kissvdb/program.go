package main

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/child"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/commands"
	"github.com/kissvdb/kissvdb/internal/permission"
)

// Program represents one invocation of kissvdb. It holds the arguments, environment and standard streams
// explicitly, so that tests can run the program in-process.
type Program struct {
	Args    []string // the command-line arguments, without the program name
	Environ []string // the environment, as "NAME=value" pairs
	Stdin   io.Reader
	Stdout  io.Writer
	Stderr  io.Writer

	// Notify registers for signals, like signal.Notify. If it is nil, commands handle no signals.
	Notify func(c chan<- os.Signal, wanted ...os.Signal)

	// Tune configures the Go runtime for running a node, like tuning.Start. If it is nil, the runtime is
	// left unchanged.
	Tune func(ctx context.Context) (builders int, memoryLimit func() uint64)

	// Economize configures the Go runtime for reading a backup, like tuning.Economize. If it is nil, the
	// runtime is left unchanged.
	Economize func()

	// ApplyFailpoint, if not nil, lets a test inject an error when a node or a restore applies a log entry.
	ApplyFailpoint func(entry []byte) error
}

// Run runs the command until it is done or ctx ends, and returns the exit code. It
// writes an error to Stderr as one line.
func (p *Program) Run(ctx context.Context) int {
	verb, err := parse(p.Args, newEnvironment(p.Environ), p.Stdout)
	if err == nil && verb != nil {
		err = explainUnreachable(verb, verb.Run(ctx, p))
	}
	if err == nil {
		return exitOK
	}
	if failed, ok := errors.AsType[*child.ExitError](err); ok {
		// The subprocess has already reported its own error.
		return failed.Status
	}
	p.report(ctx, strings.Join(strings.FieldsFunc(commands.Explain(permission.Explain(err)), isControl), "; "))
	code := exitCode(verb, err)
	if code == exitUnavailable && ctx.Err() != nil {
		// The command was interrupted, which does not mean that the cluster is unavailable.
		return exitError
	}
	return code
}
