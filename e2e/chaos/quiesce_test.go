package main

import (
	"os"
	"os/exec"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// TestQuiesce checks that a goroutine which resumes by itself does not count as blocked.
func TestQuiesce(t *testing.T) {
	// The test needs its own process, which has one processor and no goroutines of other tests.
	const childEnv = "KISSVDB_CHAOS_QUIESCE"
	if os.Getenv(childEnv) == "" {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=2m")
		child.Env = append(os.Environ(), childEnv+"=1")
		if out, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	runtime.GOMAXPROCS(1)
	for _, c := range []struct {
		does   string
		rounds int
		work   func()
	}{
		{"collects garbage", 10, runtime.GC},
		{"makes system calls", 500, func() {
			for range 4 {
				_, _ = unix.Select(0, nil, nil, nil, &unix.Timeval{Usec: 100})
			}
		}},
	} {
		for range c.rounds {
			done := make(chan struct{})
			go func() {
				defer close(done)
				c.work()
			}()
			quiesce()
			select {
			case <-done:
			default:
				t.Errorf("a goroutine that %s was taken for blocked", c.does)
				<-done
			}
		}
	}
}
