package main

import (
	"runtime/pprof"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

// maxSlowdown is how many times its CPU time a step may take on a busy machine without counting as waiting.
const maxSlowdown = 50

// watchdog tells a hang from slow progress: a loop by its CPU time, and a deadlock by the time that
// passes almost without any.
type watchdog struct {
	maxCPU, maxWait time.Duration // between two calls of progress
	beats           atomic.Int64
}

func (w *watchdog) progress() { w.beats.Add(1) }

// watch returns the result of work, or a failure with all stacks if work hangs. Then work is left running.
func (w *watchdog) watch(work func() error) error {
	done := make(chan error, 1)
	go func() { done <- work() }()
	const interval = 100 * time.Millisecond
	tick := time.NewTicker(interval) // drops the ticks of a suspended process
	defer tick.Stop()
	beats, cpu, waited := w.beats.Load(), cpuTime(), time.Duration(0)
	for {
		select {
		case err := <-done:
			return err
		case <-tick.C:
			waited += interval
		}
		if latest := w.beats.Load(); latest != beats {
			beats, cpu, waited = latest, cpuTime(), 0
		}
		if used := cpuTime() - cpu; used > w.maxCPU || waited > w.maxWait+maxSlowdown*used {
			return fail("a step hangs", "after %s, with %s of CPU\n%s", waited, used, stacks())
		}
	}
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func stacks() string {
	var text strings.Builder
	pprof.Lookup("goroutine").WriteTo(&text, 1)
	return text.String()
}
