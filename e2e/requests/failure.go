package main

import (
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/kissvdb/kissvdb/e2e/requests/grammar"
)

// failure is a fault of the product. Any other error is one of the test.
type failure struct {
	Kind   string // stays the same while the steps shrink
	Detail string
}

func (f *failure) Error() string { return f.Kind + "\n" + f.Detail }

func fail(kind, format string, args ...any) error {
	return &failure{kind, fmt.Sprintf(format, args...)}
}

var particulars = regexp.MustCompile(`\d+|"[^"]*"|(?s:\n.*)`)

// failWith returns a failure whose kind includes its cause, without numbers and names.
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
