package commands

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/child"
	"github.com/kissvdb/kissvdb/internal/ports"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// asProgram is an environment variable that makes the test binary act as kissvdb, so that "kissvdb dev" can
// start it as a node.
const asProgram = "KISSVDB_TEST_AS_PROGRAM"

func TestMain(m *testing.M) {
	child.Launch()
	// Keep tests from asking the EC2 metadata service for credentials.
	os.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	if how := os.Getenv(asFailingProgram); how != "" {
		os.Exit(runFailing(how))
	}
	if os.Getenv(asProgram) != "" {
		Main()
	}
	testenv.Main(m, 3)
}

// running is a program under test in this process.
type running struct {
	stdout, stderr output
	cancel         context.CancelFunc
	done           chan struct{}
	code           int
}

// start runs a program until the test ends or stop is called.
func start(t *testing.T, environ []string, args ...string) *running {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	r := &running{cancel: cancel, done: make(chan struct{})}
	p := Program{Args: args, Environ: environ, Stdout: &r.stdout, Stderr: &r.stderr}
	go func() {
		r.code = p.Run(ctx)
		close(r.done)
	}()
	t.Cleanup(func() {
		r.stop(t)
		if t.Failed() {
			t.Logf("%q wrote:\n%s%s", args, r.stdout.String(), r.stderr.String())
		}
	})
	return r
}

// stop asks the program to end, as a signal does, and returns its exit code.
func (r *running) stop(t *testing.T) int {
	t.Helper()
	r.cancel()
	select {
	case <-r.done:
	case <-time.After(time.Minute):
		t.Fatal("the program did not end")
	}
	return r.code
}

// ended reports whether the program has exited on its own.
func (r *running) ended() bool {
	select {
	case <-r.done:
		return true
	default:
		return false
	}
}

// output is a buffer that is safe for concurrent use.
type output struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (o *output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(b)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// serveOnFreePort starts a node and waits until it is ready.
func serveOnFreePort(t *testing.T, args ...string) (r *running, port string) {
	t.Helper()
	port = fmt.Sprint(freePorts(t, 1))
	r = start(t, nil, append([]string{"serve", "--port", port}, args...)...)
	testenv.Eventually(t, "ready", func() bool {
		if r.ended() {
			t.Fatalf("exit %d: %s", r.code, r.stderr.String())
		}
		_, _, code := runOnce(append([]string{"health", "--ready", "--port", port}, endpointFlags(args)...)...)
		return code == exitOK
	})
	return r, port
}

// endpointFlags returns the flags of a node that the other commands also accept.
func endpointFlags(args []string) []string {
	var flags []string
	for i := 0; i+1 < len(args); i += 2 {
		if args[i] == "--tls-cert" || args[i] == "--tls-key" {
			flags = append(flags, args[i], args[i+1])
		}
	}
	return flags
}

// runOnce runs a program until it exits.
func runOnce(args ...string) (stdout, stderr string, code int) {
	var out, err bytes.Buffer
	p := Program{Args: args, Stdout: &out, Stderr: &err}
	code = p.Run(context.Background())
	return out.String(), err.String(), code
}

// freePorts reserves the ports of a dev cluster of the given size for the test, and returns
// the first.
func freePorts(t *testing.T, nodes int) int64 {
	t.Helper()
	first, release, err := ports.Claim(nodes * devPortStep)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	return int64(first)
}

func request(t *testing.T, method, url, body string) (status int, answer string) {
	t.Helper()
	req, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	b, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(b)
}

func portOpen(port string) bool {
	conn, err := net.DialTimeout("tcp", net.JoinHostPort("127.0.0.1", port), time.Second)
	if err != nil {
		return false
	}
	conn.Close()
	return true
}
