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

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// TestConsoleScript checks that the console's SQL parser recognizes transaction control statements.
func TestConsoleScript(t *testing.T) {
	t.Parallel()
	needNode(t)
	if out, err := exec.CommandContext(t.Context(), "node", "../../api/console/script.test.mjs").CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestJavaScriptAlone runs the test programs of the JavaScript client that need no cluster.
func TestJavaScriptAlone(t *testing.T) {
	t.Parallel()
	needNode(t)
	for _, name := range []string{"file", "latency", "overload", "page", "patience", "rebuild", "sse", "stale", "tokens"} {
		t.Run(name, func(t *testing.T) {
			if name == "file" || name == "overload" || name == "stale" {
				testenv.Long(t)
			}
			t.Parallel()
			runJavaScript(t, name+".test.js")
		})
	}
}

// TestJavaScriptUsers runs js/users.test.js, in which the token function changes its user at random moments.
func TestJavaScriptUsers(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	needNode(t)
	const seed = "1"
	runJavaScript(t, "users.test.js", casesKey, startGateways(t, 1).urls()[0], seed)
}

// TestJavaScriptPool runs js/pool.test.js, in which live queries share the few connections of a browser.
func TestJavaScriptPool(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	needNode(t)
	const seed = "1"
	args := []string{casesKey, seed}
	// The test counts connections and results, so it avoids the gateways, which occasionally break a live query.
	for _, member := range startGateways(t, 3, withVisitors(20)).cluster.Members() {
		args = append(args, member.URL)
	}
	runJavaScript(t, "pool.test.js", args...)
}

// runJavaScript runs a test program of the JavaScript client.
func runJavaScript(t *testing.T, file string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "node", append([]string{clientDir + "js/" + file}, args...)...)
	if out, err := cmd.CombinedOutput(); err != nil {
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
