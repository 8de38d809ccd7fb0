package commands

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

var nodeLine = regexp.MustCompile(`(?m)^  (n\d)  http://127\.0\.0\.1:(\d+)  pid (\d+)$`)

// TestDev starts a "kissvdb dev" cluster and kills its first node. It checks that commands keep working,
// that the printed restart command brings the node back, and that stopping "kissvdb dev" stops all nodes,
// including the restarted one.
func TestDev(t *testing.T) {
	port := freePorts(t, 3)
	dev := start(t, append(os.Environ(), asProgram+"=1", "API_KEY=the-key", "LOGS=error", "MAX_KEY_LEN=3", "PORT=1", "BIND_ADDR=0.0.0.0", "CLUSTER_BIND=127.0.0.1:1", "SQLITE_DB_PATH="+filepath.Join(t.TempDir(), "shared.db")), "dev", "--ephemeral", "--port", fmt.Sprint(port))
	testenv.Eventually(t, "greeting", func() bool {
		if dev.ended() {
			t.Fatalf("exit %d", dev.code)
		}
		return strings.Contains(dev.stdout.String(), "Ctrl-C stops")
	})
	greeting := dev.stdout.String()
	nodes := nodeLine.FindAllStringSubmatch(greeting, -1)
	if len(nodes) != 3 || strings.Count(greeting, "  curl ") != 3 || strings.Contains(greeting, "the-key") {
		t.Fatalf("the greeting is not what it should be:\n%s", greeting)
	}
	if !strings.Contains(greeting, "only on loopback, and ignore BIND_ADDR") {
		t.Errorf("the greeting does not mention BIND_ADDR:\n%s", greeting)
	}
	if stdout, stderr, code := runOnce("verify", "--port", nodes[1][2], "--api-key", "the-key"); code != exitOK || strings.Count(stdout, "equal") != 3 {
		t.Errorf("verify: exit %d, %q, %q", code, stdout, stderr)
	}

	pid, err := strconv.Atoi(nodes[0][3])
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "news of the dead node", func() bool {
		return strings.Contains(dev.stdout.String(), fmt.Sprintf("n1 (pid %d) ended: signal: killed. Start it again", pid))
	})
	for _, args := range [][]string{{"put", "k", "1"}, {"status"}, {"export", "state"}} {
		testenv.Eventually(t, args[0]+" without n1", func() bool {
			_, _, code := runOnce(append(args, "--port", nodes[0][2], "--api-key", "the-key")...)
			return code == exitOK
		})
	}
	command := restartFromShell(t, dev.stdout.String(), nodes[0][2])
	testenv.Eventually(t, "the node has stopped", func() bool { return !portOpen(nodes[0][2]) })
	_, end := paste(t, command)
	defer end()
	testenv.Eventually(t, "the node is back", func() bool { return portOpen(nodes[0][2]) })
	if code := dev.stop(t); code != exitOK {
		t.Errorf("exit %d", code)
	}
	for _, node := range nodes {
		if portOpen(node[2]) {
			t.Errorf("%s still listens", node[1])
		}
	}
}

// TestDevFallback checks which node a command uses when the first node of a dev cluster is down. It must
// switch only to a node of the same cluster, and only while "kissvdb dev" is running.
func TestDevFallback(t *testing.T) {
	node := func(cluster string) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Kiss-Cluster", cluster) }))
		t.Cleanup(server.Close)
		return server.URL
	}
	port, stranger, member := freePorts(t, 1), node("theirs"), node("ours")
	first, path := "http://"+loopback(port), devRecordPath(fmt.Sprint(port))
	var text []byte
	for want, others := range map[string][]string{first: {stranger}, member: {stranger, member}} {
		withdraw, err := (&devRecord{Cluster: "ours", Others: others}).publish(port)
		if err != nil {
			t.Fatal(err)
		}
		testenv.Eventually(t, want, func() bool { return devFallback(first) == want })
		if want == member {
			text, _ = os.ReadFile(path) // checked below
		}
		withdraw()
	}
	if err := os.WriteFile(path, text, 0o600); err != nil || text == nil {
		t.Fatalf("%q, %v", text, err)
	}
	defer os.Remove(path)
	if got := devFallback(first); got != first {
		t.Errorf("the record of a dev that was killed leads to %s", got)
	}
}

// restartFromShell runs the restart command that "kissvdb dev" printed for n1, in a shell without any
// kissvdb environment variables. It stops the node again, and returns the command.
func restartFromShell(t *testing.T, printed, port string) string {
	t.Helper()
	_, command, found := strings.Cut(printed, "in another terminal, with:\n  ")
	command, _, _ = strings.Cut(command, "\n")
	if !found || strings.Contains(printed, "the-key") {
		t.Fatalf("no command, or the key is in it:\n%s", printed)
	}
	log, end := paste(t, command)
	defer end()
	testenv.Eventually(t, "the node is back", func() bool {
		_, _, code := runOnce("health", "--ready", "--port", port)
		return code == exitOK
	})
	url := "http://127.0.0.1:" + port + "/v1/state/"
	if status, answer := request(t, "GET", url+"k", ""); status != 401 {
		t.Errorf("the node came back without its key: %d %s\n%s", status, answer, command)
	}
	if stdout, stderr, code := runOnce("verify", "--port", port, "--api-key", "the-key"); code != exitOK || strings.Count(stdout, "equal") != 3 {
		t.Errorf("verify: exit %d, %q, %q", code, stdout, stderr)
	}
	if !strings.Contains(command, "MAX_KEY_LEN=3 ") || strings.Contains(command, "PORT=") || log.String() != "" {
		t.Errorf("%s\nwrote %s", command, log.String())
	}
	end()

	// Restart the node without the API key. It must refuse requests rather than serve the cluster's data
	// without authentication.
	_, keyless, _ := strings.Cut(command, `" `)
	log, end = paste(t, keyless)
	defer end()
	testenv.Eventually(t, "the node says what is missing", func() bool { return strings.Contains(log.String(), "set RUSTKISS_API_KEY and start it again") })
	if status, answer := request(t, "GET", url+"k", ""); status != 503 {
		t.Errorf("a node without the key serves: %d %s", status, answer)
	}
	return command
}

// paste runs command in a shell without any kissvdb environment variables.
func paste(t *testing.T, command string) (log *output, end func()) {
	t.Helper()
	shell := exec.Command("sh", "-c", command)
	shell.Dir, shell.Env = t.TempDir(), []string{"PATH=" + os.Getenv("PATH"), asProgram + "=1"}
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	log = &output{}
	shell.Stdout, shell.Stderr = log, log
	if err := shell.Start(); err != nil {
		t.Fatal(err)
	}
	return log, sync.OnceFunc(func() {
		_ = syscall.Kill(-shell.Process.Pid, syscall.SIGTERM)
		_ = shell.Wait() // the error only reports the termination signal
	})
}

// TestDevDies checks that the nodes exit when their parent process is killed.
func TestDevDies(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux signals the children of a killed process")
	}
	port := freePorts(t, 3)
	dev := exec.Command(os.Args[0], "dev", "--data-dir", t.TempDir(), "--port", fmt.Sprint(port), "--nodes", "2")
	dev.Env = append(os.Environ(), asProgram+"=1")
	var stdout output
	dev.Stdout, dev.Stderr = &stdout, &stdout
	// A stopping node closes its port before it has finished writing. The nodes inherit this pipe, which ends only once
	// all of them have exited.
	exits, inherited, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer exits.Close()
	dev.ExtraFiles = []*os.File{inherited}
	if err := errors.Join(dev.Start(), inherited.Close()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = dev.Process.Kill() }) // The error only reports that the process has already exited.
	testenv.Eventually(t, "greeting", func() bool { return strings.Contains(stdout.String(), "Ctrl-C stops") })
	if err := dev.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = dev.Wait() // the error only reports that the process was killed
	defer os.Remove(devRecordPath(fmt.Sprint(port)))
	for i := range int64(2) {
		testenv.Eventually(t, "end of the children", func() bool { return !portOpen(fmt.Sprint(port + i*devPortStep)) })
	}
	if err := exits.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadAll(exits); err != nil {
		t.Fatalf("the nodes have not exited: %v", err)
	}
}

// TestDevDoesNotStart checks that "kissvdb dev" prints the error of a node that rejects its settings.
func TestDevDoesNotStart(t *testing.T) {
	dev := start(t, append(os.Environ(), asProgram+"=1", "MAX_K=none"), "dev", "--ephemeral", "--port", fmt.Sprint(freePorts(t, 3)))
	testenv.Eventually(t, "end", dev.ended)
	if dev.code != exitError || !strings.Contains(dev.stderr.String(), "n1 | kissvdb: MAX_K: ") || !strings.Contains(dev.stderr.String(), "did not start: exit status 2") {
		t.Errorf("exit %d, %q", dev.code, dev.stderr.String())
	}
}
