package main

import (
	"runtime"
	"syscall"

	"github.com/kissvdb/kissvdb/e2e/requests/grammar"
)

// A request may raise the peak memory of the process by peakBase bytes, plus peakFactor times its own size. The process
// holds the node, the twin and the oracles, and each of them may fill the caches of SQLite.
const (
	peakBase   = 256 << 20
	peakFactor = 32
)

// watchPeak returns a function that checks that the memory for a request grows with its bytes, and not with what
// they stand for.
func watchPeak(req *grammar.Request) (check func() error) {
	before := peakMemory()
	return func() error {
		size := int64(len(req.Path) + len(req.Body))
		if grown := peakMemory() - before; grown > peakBase+peakFactor*size {
			return fail("a request takes too much memory", "%d bytes have raised the peak by %d MiB", size, grown>>20)
		}
		return nil
	}
}

// peakMemory returns the highest resident memory that the process has had, in bytes.
func peakMemory() int64 {
	var usage syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	if runtime.GOOS == "darwin" {
		return usage.Maxrss
	}
	return usage.Maxrss << 10
}
