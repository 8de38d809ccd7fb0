package node

import (
	"context"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/node/host"
)

// A signal wakes a loop. Notifications that arrive while the loop is busy are coalesced.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) notify() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// serve calls do after each notification, with a pause after each call, until ctx ends.
func (s signal) serve(ctx context.Context, pause time.Duration, do func(context.Context)) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s:
		}
		do(ctx)
		if !host.Sleep(ctx, pause) {
			return
		}
	}
}

// An errorSlot passes the first of several errors to a loop.
type errorSlot chan error

func newErrorSlot() errorSlot { return make(errorSlot, 1) }

// report never blocks: it drops err if an earlier error is pending.
func (s errorSlot) report(err error) {
	select {
	case s <- err:
	default:
	}
}

// startLoops runs each loop on a goroutine. stop cancels their context and waits for them.
func startLoops(loops []func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	for _, loop := range loops {
		running.Go(func() { loop(ctx) })
	}
	return func() {
		cancel()
		running.Wait()
	}
}
