package main

import (
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/kissvdb/kissvdb/e2e/requests/grammar"
)

// failure is an error that reveals a bug in KissVDB. Any other error is a problem of this tool.
type failure struct {
	// Kind classifies the failure. When the failing steps are minimized, a shorter sequence is accepted
	// only if it fails with the same Kind.
	Kind   string
	Detail string
}

func (f *failure) Error() string { return f.Kind + "\n" + f.Detail }

func fail(kind, format string, args ...any) error {
	return &failure{kind, fmt.Sprintf(format, args...)}
}

var particulars = regexp.MustCompile(`\d+|"[^"]*"|(?s:\n.*)`)

// failWith returns a failure whose Kind includes the first line of cause, with numbers and quoted names
// masked.
func failWith(kind string, cause any) error {
	detail := fmt.Sprint(cause)
	return &failure{fmt.Sprintf("%s: %.200s", kind, particulars.ReplaceAllString(detail, "_")), detail}
}

// report prints a counterexample in the form that --replay reads.
func report(out io.Writer, c counterexample) {
	for line := range strings.Lines(c.failure.Error()) {
		fmt.Fprintf(out, "# %.600s\n", strings.TrimSpace(line))
	}
	printSteps(out, c.steps)
	fmt.Fprintln(out)
}

func printSteps(out io.Writer, steps []grammar.Step) {
	for _, step := range steps {
		fmt.Fprintln(out, step)
	}
}
