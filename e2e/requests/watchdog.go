package main

import (
	"runtime/pprof"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

// maxSlowdown is the ratio of elapsed time to CPU time that a busy machine can explain. The watchdog counts a
// step as blocked only if its ratio is higher.
const maxSlowdown = 50

// watchdog distinguishes a hang from slow progress. It detects an endless loop by its CPU time, and a
// deadlock by elapsed time during which almost no CPU time is used.
type watchdog struct {
	maxCPU, maxWait time.Duration // the limits between two calls of progress
	beats           atomic.Int64
}

func (w *watchdog) progress() { w.beats.Add(1) }

// watch calls work and returns its result. If work hangs, watch leaves it running and returns a failure
// with all goroutine stacks.
func (w *watchdog) watch(work func() error) error {
	done := make(chan error, 1)
	go func() { done <- work() }()
	const interval = 100 * time.Millisecond
	// Count ticks instead of reading the clock, so that time during which the process is suspended does not
	// count.
	tick := time.NewTicker(interval)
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
