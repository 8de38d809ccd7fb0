package commands

import (
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestSystemd checks the notifications that a node sends to systemd while it starts, serves, reloads and
// stops.
func TestSystemd(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "notify")
	manager, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer manager.Close()
	// expect checks the next notification, skipping keep-alive messages.
	expect := func(want string) {
		t.Helper()
		if err := manager.SetReadDeadline(time.Now().Add(30 * time.Second)); err != nil {
			t.Fatal(err)
		}
		for {
			message := make([]byte, 4096)
			n, err := manager.Read(message)
			if err != nil {
				t.Fatalf("waiting for %q: %v", want, err)
			}
			if text := string(message[:n]); text == want || strings.HasPrefix(text, want+"\n") {
				return
			} else if !strings.HasPrefix(text, "WATCHDOG=1") {
				t.Fatalf("told %q instead of %q", text, want)
			}
		}
	}

	t.Setenv("NOTIFY_SOCKET", socket)
	t.Setenv("WATCHDOG_USEC", "30000")
	var log output
	port := fmt.Sprint(freePorts(t, 1))
	node := process(t, nil, &log, "serve", "--port", port, "--drain-secs", "1")
	expect("STATUS=reading the data\nWATCHDOG=1\nEXTEND_TIMEOUT_USEC=30000000")
	expect("READY=1\nSTATUS=serving http://127.0.0.1:" + port)
	if _, stderr, code := runOnce("health", "--port", port); code != exitOK {
		t.Errorf("ready, but not alive: %s", stderr)
	}
	expect("WATCHDOG=1")
	send(t, node, syscall.SIGHUP)
	expect("RELOADING=1")
	expect("READY=1")
	send(t, node, syscall.SIGTERM)
	expect("STOPPING=1\nSTATUS=stopping\nEXTEND_TIMEOUT_USEC=10000000")
	if err := node.Wait(); err != nil {
		t.Errorf("%v: %s", err, log.String())
	}
}
