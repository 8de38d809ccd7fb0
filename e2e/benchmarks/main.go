// Command benchmarks measures and prints the tables of docs/BENCHMARKS.md and of RESULTS.md.
// Run it in the repository's root, on Linux, while nothing else runs:
//
//	go run ./e2e/benchmarks -vectors DIR -cranfield DIR -questions DIR -models DIR [-write] [TABLE...]
//
// Every figure comes from a Go benchmark, or from a program that prints the same format.
// The raw results go to standard error, where benchstat can read them. The comparisons need
// the Debian packages that README.md names.
//
//	plan.go      the programs to build, and the commands behind each table
//	programs.go  the command lines of these programs
//	results.go   parsing of results; medians
//	tables.go    rendering of tables.tmpl, and its place in the pages
//	machine.go   the description of the machine and the commit; whether it is idle
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const instructions = "e2e/benchmarks/README.md"

func main() {
	vectors := flag.String("vectors", "", "directory with the data set glove100; see "+instructions)
	cranfield := flag.String("cranfield", "", "directory with the Cranfield collection; see "+instructions)
	questions := flag.String("questions", "", "directory with the sets of judged questions; see "+instructions)
	models := flag.String("models", "", "directory into which e2e/thirdparty/models/install.sh has installed")
	write := flag.Bool("write", false, "replace the tables in "+strings.Join(pages(), " and "))
	build := flag.Bool("build", false,
		"only compile and build the peers' text indexes, so that a later run finds them cached")
	quick := flag.Bool("quick", false, "one short run with little data, to test this command")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	r := &invocation{
		inputs: inputs{*vectors, *cranfield, *questions, *models}, tables: flag.Args(),
		write: *write, buildOnly: *build, size: fullSize,
	}
	if *quick {
		r.size = quickSize
	}
	if err := r.do(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "benchmarks:", err)
		os.Exit(1)
	}
}

// invocation holds the flags and arguments of the command.
type invocation struct {
	inputs inputs
	// tables names the tables to measure. If it is empty, all are measured.
	tables    []string
	size      size
	write     bool
	buildOnly bool
}

// do compiles the programs and measures the tables. A table that fails does not stop the
// others.
func (r *invocation) do(ctx context.Context) error {
	bin, err := os.MkdirTemp("", "kissvdb-benchmarks-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(bin)
	tables, err := r.selectTables(bin)
	if err != nil {
		return err
	}
	var host *machine
	// Describe the machine only in a full run, because that needs all compared programs to be installed.
	if len(r.tables) == 0 {
		if host, err = describeMachine(); err != nil {
			return err
		}
	}
	for _, c := range builds(bin, tables) {
		if _, err := c.output(ctx); err != nil {
			return err
		}
	}
	if r.buildOnly {
		return fillCaches(ctx, tables)
	}
	if r.size == fullSize {
		if err := checkIdle(cpuTimes, idleWindow); err != nil {
			return err
		}
	}
	start := time.Now()
	var errs []error
	for _, t := range tables {
		fmt.Fprintf(os.Stderr, "== %s (%.0f s)\n", t.name, time.Since(start).Seconds())
		if err := r.measure(ctx, t); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", t.name, err))
		}
	}
	if len(r.tables) == 0 {
		host.Duration = time.Since(start).Round(time.Second)
		errs = append(errs, r.publish("machine", host))
	}
	return errors.Join(errs...)
}

// selectTables checks the arguments, and returns the tables that they name.
func (r *invocation) selectTables(bin string) ([]table, error) {
	if r.write && r.size != fullSize {
		return nil, errors.New("the figures of -quick do not belong in the pages")
	}
	in, err := r.inputs.absolute()
	if err != nil {
		return nil, err
	}
	all := plan(bin, in, r.size)
	var selected []table
	for _, name := range r.tables {
		i := slices.IndexFunc(all, func(t table) bool { return t.name == name })
		if i < 0 {
			return nil, fmt.Errorf("there is no table %s", name)
		}
		selected = append(selected, all[i])
	}
	if selected == nil {
		selected = all
	}
	for _, t := range selected {
		if _, err := os.Stat(t.needs); err != nil && t.needs != "" && !r.buildOnly {
			return nil, fmt.Errorf("the table %s needs a data set, see -help: %w", t.name, err)
		}
	}
	return selected, nil
}

// fillCaches runs only the commands whose results are cached for later runs.
func fillCaches(ctx context.Context, tables []table) error {
	for _, t := range tables {
		for _, c := range t.commands {
			if !c.fillsCache {
				continue
			}
			if _, err := c.output(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// measure runs the commands of a table and publishes it.
func (r *invocation) measure(ctx context.Context, t table) error {
	found := results{}
	for _, c := range t.commands {
		// Flush the previous command's writes, so that they do not slow down this command.
		unix.Sync()
		out, err := c.output(ctx)
		if err != nil {
			return err
		}
		found.parse(out)
	}
	return r.publish(t.name, found)
}

// publish prints a table, and writes it to its page if that was requested.
func (r *invocation) publish(name string, data any) error {
	text, err := render(name, data)
	if err != nil {
		return err
	}
	fmt.Fprintln(os.Stdout, text)
	if !r.write {
		return nil
	}
	return writeTable(name, text)
}

// command is a program with its arguments.
type command struct {
	dir  string // the working directory, relative to the repository's root
	env  []string
	args []string

	// fillsCache marks a command whose results later runs reuse. It also runs under the -build flag.
	fillsCache bool
}

// output runs the command and returns its standard output, which it also copies to
// standard error.
func (c command) output(ctx context.Context) (string, error) {
	var out bytes.Buffer
	cmd := exec.CommandContext(ctx, c.args[0], c.args[1:]...)
	cmd.Dir, cmd.Env = c.dir, append(os.Environ(), c.env...)
	cmd.Stdout, cmd.Stderr = io.MultiWriter(&out, os.Stderr), os.Stderr
	// Use a process group, so that the nodes that the command starts are killed with it.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("%s: %w", cmd, err)
	}
	return out.String(), nil
}
