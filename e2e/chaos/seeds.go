package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// seedEnv is the environment variable that makes this program simulate one seed. Its value is a seedJob in
// JSON.
const seedEnv = "KISSVDB_CHAOS_SEED"

// seedJob is the input of a process that simulates one seed. The process writes the schedule to
// its standard error, and its report as JSON to its standard output.
type seedJob struct {
	Seed   uint64
	Faults []string
	Dir    string
}

// runSeed runs a seedJob and exits.
func runSeed(text string) error {
	var job seedJob
	if err := json.Unmarshal([]byte(text), &job); err != nil {
		return err
	}
	// After an interrupt, the parent process waits for this seed to finish.
	signal.Ignore(os.Interrupt)
	simulate(job.Seed, job.Faults, job.Dir, os.Stderr, func(r *report, err error) {
		if err != nil && r != nil {
			fmt.Fprint(os.Stderr, r)
		}
		if err == nil {
			err = json.NewEncoder(os.Stdout).Encode(r)
		}
		exit(err)
	})
	return nil
}

// campaign simulates consecutive seeds, each in its own process.
type campaign struct {
	First uint64 // the first seed
	// Seeds is the maximum number of seeds to run. Zero means no limit.
	Seeds int
	// Duration is the real time after which no further seed is started.
	Duration time.Duration
	Workers  int
	// Faults names the faults to inject. If it is empty, each seed picks its own.
	Faults []string
	// Continue keeps the campaign running after a seed has failed.
	Continue bool
	Out      io.Writer

	mu      sync.Mutex
	started int
	passed  int
	total   report
	cpu     time.Duration
	errs    []error
}

// hangTimeout is how much real time a seed may take. A simulation can hang, because simulated time stands
// still while a goroutine spins or waits for a mutex whose holder sleeps. Such a hang is permanent, so the
// limit can be generous enough for a busy machine.
const hangTimeout = 10 * time.Minute

// run simulates seeds until the time is up or ctx is done, and prints the combined report.
func (c *campaign) run(ctx context.Context) error {
	began := time.Now()
	var workers sync.WaitGroup
	for range c.Workers {
		workers.Go(func() {
			for time.Since(began) < c.Duration && ctx.Err() == nil {
				seed, ok := c.next()
				if !ok {
					return
				}
				c.runOne(seed)
			}
		})
	}
	workers.Wait()
	faults := c.total.faults()
	fmt.Fprintf(c.Out, "%sseeds    %d passed, %d failed\n"+
		"speed    %s simulated in %s; %d faults, %.0f per hour, %.0f per hour and busy core\n",
		&c.total, c.passed, len(c.errs), c.total.Took.Round(time.Second), time.Since(began).Round(time.Second),
		faults, float64(faults)/time.Since(began).Hours(), float64(faults)/c.cpu.Hours())
	return errors.Join(c.errs...)
}

func (c *campaign) next() (seed uint64, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.Seeds > 0 && c.started == c.Seeds || len(c.errs) > 0 && !c.Continue {
		return 0, false
	}
	c.started++
	return c.First + uint64(c.started-1), true
}

func (c *campaign) runOne(seed uint64) {
	var schedule bytes.Buffer
	r, cpu, err := spawnSeed(seedJob{Seed: seed, Faults: c.Faults}, &schedule)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		c.passed++
		c.cpu += cpu
		c.total.add(r)
		return
	}
	again := fmt.Sprintf("go run ./e2e/chaos --simulate --seed %d --seeds 1", seed)
	if len(c.Faults) > 0 {
		again += " --faults " + strings.Join(c.Faults, ",")
	}
	fmt.Fprintf(c.Out, "seed %d\n%s\n", seed, &schedule)
	c.errs = append(c.errs, fmt.Errorf("seed %d: %w; to repeat these faults, run: %s", seed, err, again))
}

// spawnSeed runs a job in a new process and a new directory, which remains after a failure.
func spawnSeed(job seedJob, schedule io.Writer) (r *report, cpu time.Duration, err error) {
	program, err := os.Executable()
	if err != nil {
		return nil, 0, err
	}
	if job.Dir, err = os.MkdirTemp(testenv.MemoryDir(), fmt.Sprintf("kissvdb-seed-%d-", job.Seed)); err != nil {
		return nil, 0, err
	}
	text, err := json.Marshal(job)
	if err != nil {
		return nil, 0, err
	}
	var stdout bytes.Buffer
	cmd := exec.Command(program)
	cmd.Env = append(os.Environ(), seedEnv+"="+string(text))
	cmd.Stdout, cmd.Stderr = &stdout, schedule
	if err := cmd.Start(); err != nil {
		return nil, 0, err
	}
	// SIGQUIT makes a hung process print its goroutine stacks.
	defer time.AfterFunc(hangTimeout, func() { _ = cmd.Process.Signal(syscall.SIGQUIT) }).Stop()
	if err := cmd.Wait(); err != nil {
		return nil, 0, fmt.Errorf("%w, files in %s", err, job.Dir)
	}
	return r, cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), json.Unmarshal(stdout.Bytes(), &r)
}
