package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// check is a program that must fail if the product violates a guarantee: a test, or a run of
// e2e/chaos or e2e/requests.
type check struct {
	pkg  string // the package's directory
	name string // the name of the test, or empty if the package is a command
	args string // the arguments of the command or of the test
}

func test(pkg, name string) check { return check{pkg: pkg, name: name} }

// chaos returns a check that runs e2e/chaos with a fixed seed and only the given faults.
func chaos(faults string) check {
	return check{pkg: "e2e/chaos", args: "--seed 1 --duration 20s --progress 30s --faults " + faults}
}

const crashTests = "e2e/crash"

// crashes returns a check that crashes a node at a sample of the steps of the named test.
func crashes(name string) check { return check{pkg: crashTests, name: name, args: "-every 10 -seed 1"} }

// simulation is a run in simulated time, with all faults.
var simulation = check{pkg: "e2e/chaos", args: "--simulate --seed 1 --duration 10m"}

// generator is a run of generated requests.
var generator = check{pkg: "e2e/requests", args: "--seed 1 --seeds 100 --duration 10m --shrink 0"}

// applications is a run of generated SQL applications.
var applications = check{pkg: "e2e/application", name: "TestApplications", args: "-duration 3m"}

// String implements fmt.Stringer.
func (c check) String() string {
	if c.name != "" {
		return c.name
	}
	if c == simulation {
		return "simulation"
	}
	if c == generator {
		return "generator"
	}
	_, faults, _ := strings.Cut(c.args, "--faults ")
	return "chaos " + faults
}

// failure is the output of a failed check.
type failure struct{ output string }

func (f *failure) Error() string {
	lines := strings.Split(strings.TrimSpace(f.output), "\n")
	// Drop the nodes' log lines, which would crowd out the cause of the failure.
	isLog := func(line string) bool { return strings.Contains(line, " level=") }
	lines = slices.DeleteFunc(lines, isLog)
	return strings.Join(lines[max(len(lines)-30, 0):], "\n")
}

// run compiles and runs a check with an additional go build flag. If the check runs and fails,
// the error is a *failure. dir is for temporary files.
func (c check) run(ctx context.Context, root, dir, flag string) (took time.Duration, err error) {
	env := append(os.Environ(), "GOFLAGS="+strings.TrimSpace(os.Getenv("GOFLAGS")+" "+flag), "TMPDIR="+dir)
	env = append(env, testenv.FullVariable+"=1")
	program := filepath.Join(dir, "check")
	build, args := []string{"build"}, strings.Fields(c.args)
	if c.name != "" {
		build = []string{"test", "-c", "-vet=off"}
		args = append(args, "-test.run=^"+c.name+"$", "-test.timeout=5m")
	}
	compile := exec.CommandContext(ctx, "go", append(build, "-ldflags=-w", "-o", program, "./"+c.pkg)...)
	compile.Dir, compile.Env = root, env
	if out, err := compile.CombinedOutput(); err != nil {
		return 0, fmt.Errorf("compile: %w\n%s", err, out)
	}
	var out bytes.Buffer
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = filepath.Join(root, c.pkg), env, &out, &out
	// The nodes that the check starts share its process group, so that they are killed with it.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	began := time.Now()
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	err = cmd.Wait()
	_ = cmd.Cancel() // kill leftover nodes
	if err != nil && ctx.Err() == nil {
		err = &failure{out.String()}
	}
	return time.Since(began), err
}
