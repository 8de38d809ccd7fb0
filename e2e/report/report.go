package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// An event is a line of go test -json. Test is empty if the event concerns the whole package.
type event struct{ Action, Package, Test, Output string }

// noMatch is what a test binary prints if -run selects nothing, even if it selects the parent of a missing subtest.
const noMatch = "testing: warning: no tests to run\n"

// repeatedMessages is how many messages of a failed test are repeated at the end of the report.
const repeatedMessages = 3

// A report follows one run of go test.
type report struct {
	out     io.Writer
	verbose bool
	// whole is true for a run of all tests, which leaves some of them to the selections in elsewhere.
	whole     bool
	elsewhere []selection

	packages map[string]*progress
	problems []error
}

// progress is the state of one package.
type progress struct {
	output map[string][]string // the output of each test that has not ended, and of the package itself under ""
	ended  int                 // the number of tests that have ended
}

// read processes all events, and returns the reasons for which the run is no success.
func (r *report) read(in io.Reader) error {
	r.packages = map[string]*progress{}
	lines := bufio.NewScanner(in)
	for lines.Buffer(nil, 16<<20); lines.Scan(); {
		var e event
		switch err := json.Unmarshal(lines.Bytes(), &e); {
		case err != nil:
			fmt.Fprintln(r.out, lines.Text())
		case e.Package == "":
			fmt.Fprint(r.out, e.Output) // This is a message of the compiler.
		default:
			r.handle(e)
		}
	}
	if len(r.packages) == 0 {
		r.problemf("no package has been tested")
	}
	return errors.Join(append(r.problems, lines.Err())...)
}

func (r *report) problemf(format string, args ...any) {
	r.problems = append(r.problems, fmt.Errorf(format, args...))
}

func (r *report) handle(e event) {
	p := r.packages[e.Package]
	if p == nil {
		p = &progress{output: map[string][]string{}}
		r.packages[e.Package] = p
	}
	switch e.Action {
	case "output":
		if r.verbose {
			fmt.Fprint(r.out, e.Output)
		}
		if !strings.HasPrefix(e.Output, "=== ") && e.Output != "PASS\n" {
			p.output[e.Test] = append(p.output[e.Test], e.Output)
		}
	case "pass", "fail", "skip":
		if e.Test == "" {
			r.endPackage(e, p)
		} else {
			r.endTest(e, p)
		}
	}
}

func (r *report) endTest(e event, p *progress) {
	output := p.output[e.Test]
	delete(p.output, e.Test)
	p.ended++
	switch e.Action {
	case "fail":
		r.print(output)
		// A long log may follow the cause, and continuous integration often shows only the last lines.
		first := messages(output)
		r.problemf("%s has failed: %s", e.Test, strings.Join(first[:min(len(first), repeatedMessages)], "; "))
	case "skip":
		r.judgeSkip(e, skipMessage(output))
	}
	// go test attributes a panic or a timeout to the test that has printed last, even if that test has succeeded.
	isPanic := func(line string) bool { return strings.HasPrefix(line, "panic: ") }
	if i := slices.IndexFunc(output, isPanic); i >= 0 && e.Action != "fail" {
		p.output[""] = append(p.output[""], output[i:]...)
	}
}

func (r *report) judgeSkip(e event, message string) {
	selects := func(s selection) bool { return s.selects(e.Package, e.Test) }
	switch {
	case !r.whole:
		r.problemf("%s in %s was selected, but skipped: %s", e.Test, e.Package, message)
	case strings.HasPrefix(message, "this machine"):
		fmt.Fprintf(r.out, "SKIPPED %s in %s: %s\n", e.Test, e.Package, message)
	case !slices.ContainsFunc(r.elsewhere, selects):
		r.problemf("%s in %s was skipped, and no script selects it: %s", e.Test, e.Package, message)
	}
}

// messages returns the first line of each message that a test has logged, which begins with a position in the source.
func messages(output []string) (found []string) {
	for _, line := range output {
		if position, _, ok := strings.Cut(line, ": "); ok && strings.Contains(position, ".go:") {
			found = append(found, strings.TrimSpace(line))
		}
	}
	return found
}

// skipMessage returns the first line of the last message that a test has logged, without the position in the source.
func skipMessage(output []string) string {
	var text string
	for _, message := range messages(output) {
		_, text, _ = strings.Cut(message, ": ")
	}
	return cmp.Or(text, "no reason given")
}

func (r *report) endPackage(e event, p *progress) {
	if e.Action == "fail" {
		r.problemf("%s has failed", e.Package)
		// After a panic or a timeout, the cause is in the output of the tests that have not ended.
		for _, test := range slices.Sorted(maps.Keys(p.output)) {
			if test != "" {
				r.print(p.output[test])
			}
		}
	} else if !r.whole && (p.ended == 0 || slices.Contains(p.output[""], noMatch)) {
		r.problemf("no test of %s was selected", e.Package)
	}
	r.print(p.output[""])
}

// print prints output, unless it has been printed as it arrived.
func (r *report) print(output []string) {
	if !r.verbose {
		fmt.Fprint(r.out, strings.Join(output, ""))
	}
}
