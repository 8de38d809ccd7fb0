package main

import (
	"context"
	"os"
	"os/signal"
)

// notifyContext returns a child of ctx that is canceled when a signal s from the list wanted arrives and
// ends(s) returns true. A signal that was ignored at startup, like SIGHUP under nohup, remains ignored. If
// the list includes SIGPIPE, writing to a closed output returns an error instead of ending the process.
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
