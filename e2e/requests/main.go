// Command requests sends generated requests to a node without a network, and applies the node's log to
// a twin: a second state machine that is snapshotted, restored, restarted and stripped of its caches.
// Neither may fail, both must stay equal, and the responses must satisfy some oracles.
//
//	go run ./e2e/requests --duration 10m
//	go run ./e2e/requests --seed 7 --seeds 1
//	go run ./e2e/requests --replay FILE
//
// A failure is shrunk, and printed as the steps that --replay reads. Package grammar generates them.
//
//	run.go, failure.go              the steps of one seed, and how they can fail
//	rush.go                         concurrent requests whose callers give up
//	process.go, watchdog.go         a process for each run, and what counts as a hang
//	primary.go, twin.go             the node, and the second state machine
//	order.go, rules.go, plain.go    oracles: a naive sort, the rules of tokens, plain SQLite
//	calls.go, fallback.go           oracles for the calls of a statement set, and for those that fall back to the public set
//	peak.go                         the memory that a request may take
//	shrink.go                       the fewest and shortest steps that still fail
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/e2e/requests/grammar"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// scenes is the number of scenes, or short request sequences, that are generated from each seed.
const scenes = 120

// Each seed ends with a rush, and with laterScenes scenes that show whether the node has recovered from it.
const laterScenes = 10

func main() {
	var err error
	if dir := os.Getenv(dirEnv); dir != "" {
		err = runChild(dir, os.Stdin, os.Stdout)
	} else {
		err = command(os.Args[1:], os.Stdout)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

type options struct {
	seed, seeds         uint64
	duration, shrinking time.Duration
	keepGoing           bool
}

func command(args []string, out io.Writer) error {
	var o options
	flags := flag.NewFlagSet("requests", flag.ExitOnError)
	flags.Uint64Var(&o.seed, "seed", rand.Uint64N(1e9), "the first seed")
	flags.Uint64Var(&o.seeds, "seeds", math.MaxUint64, "stop after this many seeds")
	flags.DurationVar(&o.duration, "duration", time.Minute, "begin no seed after this time")
	flags.DurationVar(&o.shrinking, "shrink", time.Minute, "how long to shrink a failure")
	flags.BoolVar(&o.keepGoing, "keep-going", false, "go on after a failure, and print each kind of failure once")
	file := flags.String("replay", "", "run the steps in this `file`, and print each with its response")
	printOnly := flags.Bool("print", false, "print the steps of the first seed, and do not run them")
	flags.Parse(args)
	if *file != "" {
		return replay(*file, out)
	}
	rules, err := grammar.Load()
	if err != nil {
		return err
	}
	if *printOnly {
		printSteps(out, generate(rules, o.seed))
		return nil
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	return o.search(ctx, rules, out)
}

func replay(file string, out io.Writer) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp(testenv.MemoryDir(), "kissvdb-requests-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	_, err = run(dir, grammar.Steps(string(text)), out)
	return err
}

// search runs one seed after the other.
func (o *options) search(ctx context.Context, rules *grammar.Grammar, out io.Writer) (err error) {
	var total tally
	seedsByKind := map[string][]uint64{}
	seed := o.seed
	for start := time.Now(); seed-o.seed < o.seeds && time.Since(start) < o.duration; seed++ {
		steps := generate(rules, seed)
		done, err := runIsolated(ctx, steps)
		total.add(done)
		if ctx.Err() != nil {
			break
		}
		var f *failure
		if errors.As(err, &f) {
			seedsByKind[f.Kind] = append(seedsByKind[f.Kind], seed)
			if len(seedsByKind[f.Kind]) == 1 {
				fmt.Fprintf(out, "# seed %d fails after %s\n", seed, total)
				report(out, shrink(ctx, counterexample{steps[:done.Steps], f}, o.shrinking))
			}
		}
		if err != nil && (f == nil || !o.keepGoing) {
			return fmt.Errorf("seed %d: %.200w", seed, err)
		}
	}
	fmt.Fprintf(out, "%d seeds from %d: %s\n", seed-o.seed, o.seed, total)
	for kind, seeds := range seedsByKind {
		err = errors.Join(err, fmt.Errorf("seeds %v: %s", seeds, kind))
	}
	return err
}

// generate returns the steps of a seed.
func generate(rules *grammar.Grammar, seed uint64) []grammar.Step {
	g := rules.Generator(seed)
	steps := g.Setup()
	for range scenes {
		steps = append(steps, g.Scene()...)
	}
	steps = append(steps, g.Rush()...)
	for range laterScenes {
		steps = append(steps, g.Scene()...)
	}
	return steps
}
