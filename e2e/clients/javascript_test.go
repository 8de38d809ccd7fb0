package clients_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// TestConsoleScript checks that the console's SQL parser recognizes transaction control statements.
func TestConsoleScript(t *testing.T) {
	t.Parallel()
	needNode(t)
	if out, err := exec.CommandContext(t.Context(), "node", "../../api/console/script.test.mjs").CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestJavaScriptLatency runs js/latency.test.js, which checks how the JavaScript client chooses among
// nearby and distant nodes.
func TestJavaScriptLatency(t *testing.T) {
	t.Parallel()
	needNode(t)
	if out, err := exec.CommandContext(t.Context(), "node", clientDir+"js/latency.test.js").CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestJavaScriptPatience runs js/patience.test.js, which checks the headers that the JavaScript client
// sends with long-running SQL statements, and how it retries them.
func TestJavaScriptPatience(t *testing.T) {
	t.Parallel()
	needNode(t)
	if out, err := exec.CommandContext(t.Context(), "node", clientDir+"js/patience.test.js").CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestJavaScriptOverload runs js/overload.test.js, which checks how the JavaScript client retries calls that
// overloaded nodes refuse.
func TestJavaScriptOverload(t *testing.T) {
	t.Parallel()
	needNode(t)
	if out, err := exec.CommandContext(t.Context(), "node", clientDir+"js/overload.test.js").CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestJavaScriptStale runs js/stale.test.js, which checks how the JavaScript client leaves stale nodes, and
// what its streams survive.
func TestJavaScriptStale(t *testing.T) {
	t.Parallel()
	needNode(t)
	if out, err := exec.CommandContext(t.Context(), "node", clientDir+"js/stale.test.js").CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

func needNode(t *testing.T) {
	statScripts()
	if _, err := exec.LookPath("node"); err != nil && os.Getenv("CI") == "" {
		t.Skip("node is not installed")
	}
}

// TestJavaScript runs js/test.js, and injects the faults that it asks for.
func TestJavaScript(t *testing.T) {
	t.Parallel()
	needNode(t)
	nodes := startGateways(t, 3)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "node", append([]string{clientDir + "js/test.js", casesKey}, nodes.urls()...)...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	done, err := cmd.StdinPipe()
	must(t, err)
	faults, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	for lines := bufio.NewScanner(faults); lines.Scan(); {
		fault, node, _ := strings.Cut(lines.Text(), " ")
		nodes.fault(t, fault, node)
		_, err := fmt.Fprintln(done)
		must(t, err)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("%v\n%s", err, &stderr)
	}
}
