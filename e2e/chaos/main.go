// Command chaos runs a cluster, lets clients use all its models, injects faults, and checks
// every response against the stream of events. The nodes run as processes in real time, or
// in simulated time with far more faults:
//
//	go run ./e2e/chaos --duration 10m --faults kill,pause,wipe
//	go run ./e2e/chaos --duration 10m --simulate
//
// The seed determines the faults, but not the order of goroutines. A failed run keeps its files:
// the history of the clients, the stream, and the logs and data of the nodes.
//
//	run.go, verify.go, report.go      a run, the checks at its end, and its result
//	work.go, clients.go               the clients; readers.go and viewer.go follow the stream
//	ledger.go, transaction.go         transfers between SQL accounts, and SQL transactions
//	largerows.go                      SQL rows of several megabytes
//	calls.go                          calls of a statement set whose text keeps changing
//	drafts.go                         SQL transactions with drafts, and faults at their requests
//	script.go, midway.go              SQL scripts and their flaws; restarts within a transaction
//	coordination.go, catalog.go       counters, a lock and a queue; filters, searches and rules
//	rush.go                           bursts of expensive requests whose callers give up
//	strand.go                         clients that die with their node while they wait for the SQL write lock
//	export.go                         slow readers of row streams, also on a tight disk
//	faults.go, datafaults.go          faults; also copy.go, members.go and restore.go
//	liveness.go, majority.go          the phase that heals only a bare majority, and requires writes from it
//	lasting.go                        the faults of that phase
//	oversized.go                      a phase in which a needed voter waits for disk space
//	capacity.go, space.go             free disk space, and faults that reduce it
//	volumes.go, twins.go              volumes that are lost or missing; two processes of one node
//	cluster.go, member.go, node.go    the nodes; links.go is the network between them
//	process.go, disks.go              nodes as processes, on disks that can lose data
//	seeds.go, simulation.go           simulated runs, one process for each seed
//	simnode.go, machine.go            a simulated node and its computer
//	quiesce.go                        waiting until no goroutine can change a file
//	steps.go, invariants.go           faults and assertions at single steps of replication
//	geography.go, progress.go         wide-area networks, and deadlines for progress on them
//	scenarios.go                      precisely timed combinations of faults
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"syscall"
	"time"
)

func main() {
	runChild()
	exit(command(os.Args[1:], os.Stdout))
}

// runChild runs a node or simulates a seed, and then exits, if this process was started for that purpose.
// Otherwise it returns at once.
func runChild() {
	if text := os.Getenv(nodeEnv); text != "" {
		exit(runProcess(text, os.Stdin, os.Stderr))
	}
	if text := os.Getenv(seedEnv); text != "" {
		exit(runSeed(text))
	}
}

func exit(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

func command(args []string, out io.Writer) error {
	flags := flag.NewFlagSet("chaos", flag.ExitOnError)
	p, c := processPlan(out), campaign{Out: out}
	flags.Uint64Var(&p.Seed, "seed", uint64(time.Now().UnixNano()),
		"determines the faults; with --simulate, the first seed")
	flags.DurationVar(&p.Duration, "duration", time.Minute, "how long to inject faults, in real time")
	list := flags.String("faults", "", "kinds of faults, separated by commas; empty = all")
	flags.DurationVar(&p.Progress, "progress", p.Progress,
		"without --simulate: how soon writes must resume after a fault")
	flags.IntVar(&p.Nodes, "nodes", p.Nodes, "without --simulate: number of nodes")
	flags.IntVar(&p.Clients, "clients", p.Clients, "without --simulate: number of clients")
	simulated := flags.Bool("simulate", false,
		"run in simulated time; each seed picks the cluster, its limits and its faults")
	flags.IntVar(&c.Seeds, "seeds", 0, "with --simulate: the most seeds to run; 0 = no limit")
	flags.IntVar(&c.Workers, "workers", runtime.GOMAXPROCS(0), "with --simulate: seeds that run at a time")
	flags.BoolVar(&c.Continue, "continue", false, "with --simulate: continue after a seed has failed")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() > 0 || p.Duration <= 0 || min(p.Nodes, p.Clients, c.Workers) < 1 || c.Seeds < 0 {
		return errors.New("chaos takes only flags; " +
			"--duration, --nodes, --clients and --workers must be positive, and --seeds not negative")
	}
	if err := checkMode(flags, *simulated); err != nil {
		return err
	}
	names := strings.FieldsFunc(*list, func(c rune) bool { return c == ',' })
	if *simulated {
		if _, err := simulationPlan(p.Seed, names, nil); err != nil {
			return err
		}
		c.First, c.Duration, c.Faults = p.Seed, p.Duration, names
		fmt.Fprintf(out, "seeds from %d\n", c.First)
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		return c.run(ctx)
	}
	p.Majority = p.Progress
	if err := p.pickFaults(processFaults(out), names); err != nil {
		return err
	}
	var err error
	if p.Dir, err = os.MkdirTemp("", "kissvdb-chaos-"); err != nil {
		return err
	}
	fmt.Fprintf(out, "seed %d, %s\n", p.Seed, p.Dir)
	report, err := new(run).execute(p)
	if report != nil {
		fmt.Fprint(out, report)
	}
	return err
}

// checkMode refuses a flag that would have no effect in the chosen mode.
func checkMode(flags *flag.FlagSet, simulated bool) (err error) {
	other := "with --simulate"
	if simulated {
		other = "without --simulate"
	}
	flags.Visit(func(f *flag.Flag) {
		if strings.HasPrefix(f.Usage, other+":") {
			err = fmt.Errorf("--%s applies only %s", f.Name, other)
		}
	})
	return err
}

// processPlan returns the default configuration of a chaos test whose nodes are real processes.
func processPlan(out io.Writer) plan {
	return plan{
		Progress: 10 * time.Second, Majority: majorityTimeout, Nodes: 3, Clients: 6, Overlap: 2, Out: out,
		Platform: processes{}, Tuning: processTuning,
		Workload: workload{LargeValue: 30 << 10, LargeRows: true, BulkRows: 400, Coordinated: true, Products: largeCatalog},
	}
}
