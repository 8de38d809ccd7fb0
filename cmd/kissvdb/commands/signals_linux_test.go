package commands

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// process starts this program as a session leader, so it has no controlling terminal unless it
// is given one. It is killed when the test ends.
func process(t *testing.T, terminal *os.File, log io.Writer, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.Command(os.Args[0], args...)
	cmd.Env = append(os.Environ(), asProgram+"=1")
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if terminal != nil {
		cmd.Stdin, cmd.SysProcAttr.Setctty = terminal, true
	}
	// Under nohup this process ignores SIGHUP, and the child would inherit that. A signal that has a
	// handler is reset to its default in the child, so install a handler for SIGHUP.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill() }) // fails harmlessly if the process has exited
	return cmd
}

// openTerminal returns both ends of a pseudo-terminal: window is the master side, and terminal is the side
// that a program uses. Closing the master side hangs up the terminal.
func openTerminal(t *testing.T) (window, terminal *os.File) {
	t.Helper()
	window, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skip("this machine has no terminals: ", err)
	}
	t.Cleanup(func() { _ = window.Close() }) // the test may have closed it already
	if err := unix.IoctlSetPointerInt(int(window.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	number, err := unix.IoctlGetInt(int(window.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	if terminal, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0); err != nil {
		t.Fatal(err)
	}
	return window, terminal
}

func send(t *testing.T, cmd *exec.Cmd, s syscall.Signal) {
	t.Helper()
	if err := cmd.Process.Signal(s); err != nil {
		t.Fatal(err)
	}
}

// TestReload checks that a node without a terminal reloads its certificate and keeps running when it gets
// SIGHUP, as from "systemctl reload".
func TestReload(t *testing.T) {
	dir := t.TempDir()
	makeCerts(t, "--dir", dir, "n1")
	crt, key, port := filepath.Join(dir, "n1", "node.crt"), filepath.Join(dir, "n1", "node.key"), fmt.Sprint(freePorts(t, 1))
	var log output
	node := process(t, nil, &log, "serve", "--port", port, "--tls-cert", crt, "--tls-key", key)
	testenv.Eventually(t, "serving", func() bool { return strings.Contains(log.String(), "msg=serving") })
	makeCerts(t, "--dir", dir, "--renew", "n1")
	send(t, node, syscall.SIGHUP)
	testenv.Eventually(t, "the new certificate", func() bool {
		return strings.Contains(log.String(), "SIGHUP: ") && strings.Contains(log.String(), "certificate renewed")
	})
	send(t, node, syscall.SIGTERM)
	if err := node.Wait(); err != nil || !strings.Contains(log.String(), "msg=stopping") {
		t.Errorf("%v: %s", err, log.String())
	}
}

// TestTerminalCloses checks that "kissvdb serve" and "kissvdb dev" stop when their terminal hangs up.
func TestTerminalCloses(t *testing.T) {
	port := freePorts(t, 3)
	for verb, args := range map[string][]string{"serve": nil, "dev": {"--ephemeral", "--nodes", "2"}} {
		window, terminal := openTerminal(t)
		var log output
		cmd := process(t, terminal, &log, append([]string{verb, "--port", fmt.Sprint(port)}, args...)...)
		terminal.Close()
		testenv.Eventually(t, verb+" is ready", func() bool {
			return strings.Contains(log.String(), "msg=serving") || strings.Contains(log.String(), "Ctrl-C stops")
		})
		window.Close()
		if err := cmd.Wait(); err != nil || !strings.Contains(strings.ToLower(log.String()), "stopping") {
			t.Errorf("%s: %v: %s", verb, err, log.String())
		}
		for i := range int64(2) {
			if portOpen(fmt.Sprint(port + i*devPortStep)) {
				t.Errorf("%s: node %d is left", verb, i)
			}
		}
	}
}

// TestClosedLogPipe closes the read end of the log pipe first, as Ctrl-C does with `kissvdb
// serve | tee`: the node still shuts down cleanly.
func TestClosedLogPipe(t *testing.T) {
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	port := fmt.Sprint(freePorts(t, 1))
	node := process(t, nil, writer, "serve", "--port", port)
	writer.Close()
	for lines := bufio.NewScanner(reader); lines.Scan() && !strings.Contains(lines.Text(), "msg=serving"); {
	}
	reader.Close()
	send(t, node, syscall.SIGHUP) // makes the node write a log line to the closed pipe
	if _, stderr, code := runOnce("health", "--port", port); code != exitOK {
		t.Errorf("health: %s", stderr)
	}
	send(t, node, syscall.SIGTERM)
	if err := node.Wait(); err != nil {
		t.Errorf("the node died of its log: %v", err)
	}
}
