package commands

import (
	"bufio"
	"io"
	"os"
	"syscall"
	"testing"
	"time"
)

// TestKilledLockEndsItsProgram checks that killing "kissvdb lock" also ends the shell that it runs, and a
// child of that shell that ignores SIGTERM. The output pipe closes only when both have exited.
func TestKilledLockEndsItsProgram(t *testing.T) {
	t.Parallel()
	_, port := serveOnFreePort(t, "--logs", "error")
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer read.Close()
	const script = `trap : USR1; (trap '' TERM; trap 'echo; exec sleep 40' USR1; echo; sleep 40 & wait); true`
	holder := process(t, nil, write, "lock", "l", "--port", port, "--", "sh", "-c", script)
	write.Close()
	lines := bufio.NewReader(read)
	awaitLine := func() {
		t.Helper()
		if line, err := lines.ReadString('\n'); line != "\n" {
			t.Fatal(line, err)
		}
	}
	awaitLine()
	// The program can print before the reaper knows it. Signals are forwarded only after that.
	send(t, holder, syscall.SIGUSR1)
	awaitLine()
	send(t, holder, syscall.SIGKILL)
	_ = holder.Wait() // the error only reports that the process was killed
	if err := read.SetReadDeadline(time.Now().Add(30 * time.Second)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadAll(read); err != nil {
		t.Errorf("the program runs on: %v", err)
	}
}
