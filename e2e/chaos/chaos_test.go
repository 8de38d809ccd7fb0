package main

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// TestMain lets the test binary also serve as the executable of the nodes.
func TestMain(m *testing.M) {
	runChild()
	testenv.Main(m, 1)
}

// TestChaos is a short chaos run with a new seed each time. A failed run prints its seed.
func TestChaos(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("kills processes for a while")
	}
	seed := uint64(time.Now().UnixNano())
	dir, err := os.MkdirTemp(testenv.MemoryDir(), "kissvdb-chaos-")
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("seed %d", seed)
	p := processPlan(t.Output())
	p.Seed, p.Dir, p.Faults = seed, dir, processFaults(t.Output())
	// The progress timeout is generous, because the machine may be busy.
	p.Duration, p.Progress = 6*time.Second, 30*time.Second
	p.Liveness, p.Majority = true, p.Progress
	// Without pauses, the clients would use all the CPU time that other tests leave.
	p.Workload.Think = 30 * time.Millisecond
	p.Workload.Products = smallCatalog
	report, err := new(run).execute(p)
	if err != nil {
		t.Error(err)
	}
	if report != nil {
		t.Logf("\n%s", report)
	}
}

// TestSimulation runs one seed; .ci/run runs many.
func TestSimulation(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("runs a cluster for a while")
	}
	t.Parallel()
	c := campaign{First: 1, Seeds: 1, Duration: time.Minute, Workers: 1, Out: t.Output()}
	if err := c.run(t.Context()); err != nil {
		t.Fatal(err)
	}
	if c.total.faults() == 0 || c.total.Events == 0 {
		t.Errorf("nothing has happened:\n%s", &c.total)
	}
}

func TestFlagsWithoutEffectAreRefused(t *testing.T) {
	for _, args := range []string{"--simulate --nodes 5", "--seeds 3", "--simulate --seeds -1"} {
		if err := command(strings.Fields(args+" --duration 1ns"), t.Output()); err == nil {
			t.Errorf("%s is accepted", args)
		}
	}
}
