package harness

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Output runs a command that must succeed, and returns its standard output.
func Output(t testing.TB, cmd *exec.Cmd) string {
	t.Helper()
	out, err := cmd.Output()
	if exit, ok := err.(*exec.ExitError); ok {
		t.Fatalf("%v: %v\n%s%s", cmd, err, out, exit.Stderr)
	} else if err != nil {
		t.Fatal(err)
	}
	return string(out)
}

// MatchesOutput reports whether the output of commands is what the manual shows for them. White space is ignored, and
// "..." in shown matches any text.
func MatchesOutput(output, shown string) bool {
	squeeze := func(text string) string { return strings.Join(strings.Fields(text), "") }
	pattern := strings.ReplaceAll(regexp.QuoteMeta(squeeze(shown)), `\.\.\.`, ".*")
	return regexp.MustCompile("^" + pattern + "$").MatchString(squeeze(output))
}

// Certificates creates one certificate for all three nodes, and returns the flags that make a node use it.
func Certificates(t *testing.T) []string {
	t.Helper()
	bin := Program(t)
	dir := t.TempDir()
	if out, err := exec.Command(bin, "certs", "--dir", dir, "n1=n2,n3").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return []string{"--cluster-tls-cert", filepath.Join(dir, "n1", "node.crt"), "--cluster-tls-key", filepath.Join(dir, "n1", "node.key"),
		"--cluster-tls-ca", filepath.Join(dir, "ca.crt")}
}
