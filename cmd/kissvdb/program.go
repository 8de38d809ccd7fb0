package main

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/commands"
)

// Program is a run of kissvdb. It contains what the process provides, so that tests can
// run it in their own process.
type Program struct {
	Args    []string // without the program's name
	Environ []string // "NAME=value"
	Stdin   io.Reader
	Stdout  io.Writer
	Stderr  io.Writer

	// Notify registers for signals like signal.Notify; nil = signals are ignored.
	Notify func(c chan<- os.Signal, wanted ...os.Signal)

	// Tune adapts the Go runtime to a node like tuning.Start; nil = it is left unchanged.
	Tune func(ctx context.Context) (builders int)

	// Economize adapts it to reading a backup like tuning.Economize; nil = it is left unchanged.
	Economize func()

	// ApplyFailpoint lets a test fail the entries that a node or a restore applies; nil = none fails.
	ApplyFailpoint func(entry []byte) error
}

// Run runs the command until it is done or ctx ends, and returns the exit code. It
// writes an error to Stderr as one line.
func (p *Program) Run(ctx context.Context) int {
	verb, err := parse(p.Args, newEnvironment(p.Environ), p.Stdout)
	if err == nil && verb != nil {
		err = verb.Run(ctx, p)
	}
	if err == nil {
		return exitOK
	}
	if failed, ok := errors.AsType[*commands.ExitError](err); ok {
		return failed.Status // the subprocess has reported why
	}
	p.report(ctx, strings.Join(strings.FieldsFunc(commands.Explain(err), isControl), "; "))
	code := exitCode(verb, err)
	if code == exitUnavailable && ctx.Err() != nil {
		return exitError // interrupted, which says nothing about the cluster
	}
	return code
}
