package main

import (
	"bufio"
	"io"
	"os"
	"syscall"
	"testing"
	"time"
)

// TestKilledLockEndsItsProgram kills the holder of a lock. The output ends once the shell has, and
// its child that ignores SIGTERM.
func TestKilledLockEndsItsProgram(t *testing.T) {
	t.Parallel()
	_, port := serveOnFreePort(t, "--logs", "error")
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer read.Close()
	holder := process(t, nil, write, "lock", "l", "--port", port, "--", "sh", "-c", `(trap '' TERM; echo; sleep 40); true`)
	write.Close()
	if line, err := bufio.NewReader(read).ReadString('\n'); line != "\n" {
		t.Fatal(line, err)
	}
	send(t, holder, syscall.SIGKILL)
	_ = holder.Wait() // reports the signal
	if err := read.SetReadDeadline(time.Now().Add(30 * time.Second)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadAll(read); err != nil {
		t.Errorf("the program runs on: %v", err)
	}
}
