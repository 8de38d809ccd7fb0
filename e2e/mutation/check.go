package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// check is a program that must fail if the product breaks a promise: a test, or a run
// of e2e/chaos.
type check struct {
	pkg  string // its folder
	name string // of the test; empty = the package is a command
	args string // of the command
}

func test(pkg, name string) check { return check{pkg: pkg, name: name} }

// chaos is a run with these faults alone. Their schedule is always the same.
func chaos(faults string) check {
	return check{pkg: "e2e/chaos", args: "--seed 1 --duration 20s --progress 30s --faults " + faults}
}

// simulation is a run in simulated time, with all faults.
var simulation = check{pkg: "e2e/chaos", args: "--simulate --seed 1 --duration 10m"}

// String implements fmt.Stringer.
func (j check) String() string {
	if j.name != "" {
		return j.name
	}
	if j == simulation {
		return "simulation"
	}
	_, faults, _ := strings.Cut(j.args, "--faults ")
	return "chaos " + faults
}

// failure is the output of a failed check.
type failure struct{ output string }

func (v *failure) Error() string {
	lines := strings.Split(strings.TrimSpace(v.output), "\n")
	return strings.Join(lines[max(len(lines)-30, 0):], "\n")
}

// try compiles and runs a check with an additional compiler flag. If it has run and
// failed, the error is a *failure. dir is for temporary files.
func (j check) try(ctx context.Context, root, dir, flag string) (took time.Duration, err error) {
	env := append(os.Environ(), "GOFLAGS="+strings.TrimSpace(os.Getenv("GOFLAGS")+" "+flag), "TMPDIR="+dir)
	program := filepath.Join(dir, "check")
	build, args := []string{"build"}, strings.Fields(j.args)
	if j.name != "" {
		build, args = []string{"test", "-c"}, []string{"-test.run=^" + j.name + "$", "-test.timeout=5m"}
	}
	compile := exec.CommandContext(ctx, "go", append(build, "-o", program, "./"+j.pkg)...)
	compile.Dir, compile.Env = root, env
	if out, err := compile.CombinedOutput(); err != nil {
		return 0, fmt.Errorf("compile: %w\n%s", err, out)
	}
	var out bytes.Buffer
	run := exec.CommandContext(ctx, program, args...)
	run.Dir, run.Env, run.Stdout, run.Stderr = filepath.Join(root, j.pkg), env, &out, &out
	// The nodes that it starts are of its group, and end with it.
	run.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	run.Cancel = func() error { return syscall.Kill(-run.Process.Pid, syscall.SIGKILL) }
	began := time.Now()
	if err := run.Start(); err != nil {
		return 0, err
	}
	err = run.Wait()
	_ = run.Cancel() // what is left of them
	if err != nil && ctx.Err() == nil {
		err = &failure{out.String()}
	}
	return time.Since(began), err
}
