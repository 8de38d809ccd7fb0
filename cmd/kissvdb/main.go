// Command kissvdb is a node of a replicated store, and the tools around it.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/tuning"
)

func main() {
	tuning.LimitArenas()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// The first signal starts an orderly shutdown. After that, signals have their
	// default effect, so a second one ends the process at once.
	context.AfterFunc(ctx, stop)
	program := Program{
		Args: os.Args[1:], Environ: os.Environ(), Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr,
		Notify: signal.Notify, Tune: tuning.Start, Economize: tuning.Economize,
	}
	os.Exit(program.Run(ctx))
}
