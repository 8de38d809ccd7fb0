package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"time"

	"github.com/kissvdb/kissvdb/e2e/requests/grammar"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// dirEnv is the environment variable that marks a child process, which runs the steps on its standard
// input. Its value is the directory for the child's data.
const dirEnv = "KISSVDB_REQUESTS_DIR"

// childResult is the result that a child process prints as JSON.
type childResult struct {
	Tally   tally
	Failure *failure
}

// runIsolated runs steps in a child process, so that a panic on any goroutine can be reported as an
// ordinary failure.
func runIsolated(ctx context.Context, steps []grammar.Step) (tally, error) {
	program, err := os.Executable()
	if err != nil {
		return tally{}, err
	}
	dir, err := os.MkdirTemp(testenv.MemoryDir(), "kissvdb-requests-")
	if err != nil {
		return tally{}, err
	}
	defer os.RemoveAll(dir)
	var input, output, stderr bytes.Buffer
	printSteps(&input, steps)
	child := exec.CommandContext(ctx, program)
	child.Env = append(os.Environ(), dirEnv+"="+dir)
	child.Stdin, child.Stdout, child.Stderr = &input, &output, &stderr
	err = child.Run()
	var exit *exec.ExitError
	if ctx.Err() == nil && errors.As(err, &exit) {
		return tally{Steps: len(steps), CPU: cpuOf(child)}, failWith("the process ends", &stderr)
	}
	var result childResult
	if err = errors.Join(err, json.Unmarshal(output.Bytes(), &result)); err != nil {
		return tally{}, err
	}
	result.Tally.CPU = cpuOf(child)
	if result.Failure != nil {
		return result.Tally, result.Failure
	}
	return result.Tally, nil
}

func cpuOf(ended *exec.Cmd) time.Duration {
	return ended.ProcessState.UserTime() + ended.ProcessState.SystemTime()
}

// runChild is the main function of the child process that runIsolated starts.
func runChild(dir string, in io.Reader, out io.Writer) error {
	text, err := io.ReadAll(in)
	if err != nil {
		return err
	}
	var result childResult
	result.Tally, err = run(dir, grammar.Steps(string(text)), io.Discard)
	if err != nil && !errors.As(err, &result.Failure) {
		return err
	}
	return json.NewEncoder(out).Encode(result)
}
