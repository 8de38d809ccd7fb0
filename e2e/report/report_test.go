package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const sample = `package sample

import "testing"

func TestPasses(t *testing.T)  { t.Log("unremarkable") }
func TestFails(t *testing.T)   { t.Error("wrong result") }
func TestPanics(t *testing.T)  { go panic("out of order"); select {} }
func TestOptIn(t *testing.T)   { t.Log("this machine is fine"); t.Skip("needs -flag") }
func TestMachine(t *testing.T) { t.Skip("this machine has no SIMD") }
func TestParent(t *testing.T)  { t.Run("child", func(t *testing.T) { t.Skip("needs -flag") }) }
`

// TestReport judges real runs of go test, whose script is empty unless the run stands for all tests.
func TestReport(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"go.mod": "module " + module + "sample\n", "sample_test.go": sample} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const other = "selected ./other"
	runs := map[string][]byte{}
	for _, c := range []struct{ run, script, printed, problem string }{
		{run: "Passes", printed: "ok  \t"},
		{run: "Fails", printed: "wrong result", problem: "TestFails has failed: sample_test.go:6: wrong result"},
		{run: "Panics", printed: "out of order", problem: "has failed"},
		{run: "Nothing", problem: "no test of"},
		{run: "Parent/nothing", problem: "no test of"},
		{run: "Nothing", script: other},
		{run: "OptIn", problem: "was selected, but skipped: needs -flag"},
		{run: "Parent", problem: "TestParent/child"},
		{run: "Machine", problem: "was selected, but skipped"},
		{run: "Machine", script: other, printed: "SKIPPED TestMachine"},
		{run: "OptIn", script: other, problem: "no script selects it"},
		{run: "OptIn", script: "step_a() { selected ./sample -flag; }"},
		{run: "OptIn", script: "  DATA=x selected -run '^Test(A|OptIn)$' ./other ./sample"},
		{run: "OptIn", script: "thirdparty ./sample -skip 'Parent'"},
		{run: "OptIn", script: "# selected ./sample", problem: "no script selects it"},
		{run: "OptIn", script: "selected ./sample -run 'Parent'", problem: "no script selects it"},
		{run: "OptIn", script: "selected ./sample -skip 'OptIn'", problem: "no script selects it"},
		{run: "OptIn", script: "selected ./sample -run 'OptIn/some'", problem: "no script selects it"},
		{run: "Parent", script: "selected ./sample -run 'Parent/child'"},
		{run: "Parent", script: "selected ./sample -run 'Parent/sibling'", problem: "no script selects it"},
	} {
		if runs[c.run] == nil {
			// The exit status is in the events too.
			runs[c.run], _ = exec.Command("go", "test", "-C", dir, "-json", "-vet=off", "-run", c.run).Output()
		}
		selections, err := selectionsIn(c.script)
		if err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		r := report{out: &out, whole: c.script != "", elsewhere: selections}
		err = r.read(bytes.NewReader(runs[c.run]))
		if (err != nil) != (c.problem != "") || !strings.Contains(fmt.Sprint(err), c.problem) {
			t.Errorf("%+v: got the problem %v", c, err)
		}
		if got := out.String(); !strings.Contains(got, c.printed) || strings.Contains(got, "unremarkable") {
			t.Errorf("%+v: printed %q", c, got)
		}
	}
}

// TestTimeoutIsPrinted has the events of a package in which a test hangs after a parallel test has passed.
func TestTimeoutIsPrinted(t *testing.T) {
	const events = `{"Action":"output","Package":"p","Test":"TestQuick","Output":"--- PASS: TestQuick (0.00s)\n"}
{"Action":"output","Package":"p","Test":"TestQuick","Output":"panic: test timed out after 1s\n"}
{"Action":"output","Package":"p","Test":"TestQuick","Output":"\t\tTestHangs (1s)\n"}
{"Action":"pass","Package":"p","Test":"TestQuick"}
{"Action":"fail","Package":"p"}`
	var out strings.Builder
	r := report{out: &out}
	if err := r.read(strings.NewReader(events)); err == nil || !strings.Contains(out.String(), "TestHangs") {
		t.Errorf("got the problem %v, and printed %q", err, &out)
	}
}

func TestNoEventsAreNoSuccess(t *testing.T) {
	r := report{out: t.Output()}
	if err := r.read(strings.NewReader("flag provided but not defined\n")); err == nil {
		t.Error("a run without tests is accepted")
	}
}

func TestUnquotedPatternIsRefused(t *testing.T) {
	if _, err := selectionsIn(`selected ./sample -run "$tests"`); err == nil {
		t.Error("a pattern with a variable is accepted")
	}
}
