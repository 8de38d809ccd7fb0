package main

import (
	"os"
	"testing"
	"time"
)

// TestMain lets the program of the tests be the nodes, too.
func TestMain(m *testing.M) {
	runChild()
	os.Exit(m.Run())
}

// TestChaos is a short run with another seed each time. The seed of one that
// failed is in its output.
func TestChaos(t *testing.T) {
	if testing.Short() {
		t.Skip("kills processes for a while")
	}
	seed := uint64(time.Now().UnixNano())
	dir, err := os.MkdirTemp("", "kissvdb-chaos-")
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("seed %d", seed)
	p := processPlan(t.Output())
	p.Seed, p.Dir, p.Faults = seed, dir, processFaults(t.Output())
	p.Duration, p.Progress = 10*time.Second, 30*time.Second // the machine may be busy
	report, err := new(run).execute(p)
	if err != nil {
		t.Error(err)
	}
	if report != nil {
		t.Logf("\n%s", report)
	}
}
