package main

import (
	"context"
	"os"
	"os/signal"
)

// notifyContext listens for the given signals and returns a child of ctx. When a signal s arrives, the child
// is canceled if ends(s) returns true. A signal that was ignored at startup, like SIGHUP under nohup, remains
// ignored. If the signals include SIGPIPE, writing to a closed output returns an error instead of ending the
// process.
func (p *Program) notifyContext(
	ctx context.Context, ends func(os.Signal) bool, wanted ...os.Signal,
) (context.Context, context.CancelFunc) {
	ctx, end := context.WithCancel(ctx)
	if p.Notify == nil {
		return ctx, end
	}
	signals := make(chan os.Signal, len(wanted))
	for _, s := range wanted {
		if !signal.Ignored(s) {
			p.Notify(signals, s)
		}
	}
	go func() {
		for {
			select {
			case <-ctx.Done():
				return
			case s := <-signals:
				if ends(s) {
					end()
				}
			}
		}
	}()
	return ctx, end
}

// hasTerminal reports whether this process has a controlling terminal.
func hasTerminal() bool {
	terminal, err := os.Open("/dev/tty")
	if err != nil {
		return false
	}
	terminal.Close()
	return true
}
