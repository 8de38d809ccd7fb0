package consensus

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
)

// TestRaftLoggerDoesNotRepeatItself checks that repeated warnings are rate-limited separately for each
// peer.
func TestRaftLoggerDoesNotRepeatItself(t *testing.T) {
	var out bytes.Buffer
	l := NewLogger(slog.New(slog.NewTextHandler(&out, nil)), "raft")
	for range 100 {
		l.Error("failed to heartbeat to", "peer", "a:1", "error", "refused")
		l.Named("net").Error("failed to heartbeat to", "peer", "b:1", "error", "refused")
	}
	if n := strings.Count(out.String(), "failed to heartbeat"); n != 2 {
		t.Fatalf("%d lines, want one a peer:\n%s", n, out.String())
	}
}

func TestRaftLoggerFormatsAndQuietsNoise(t *testing.T) {
	var out bytes.Buffer
	l := NewLogger(slog.New(slog.NewTextHandler(&out, nil)), "raft")
	l.Warn("initial configuration", "servers", hclog.Fmt("%d of %s", 3, "n"))
	l.Info("entering follower state")
	l.Warn("no known peers, aborting election")
	l.Warn("failed to contact", "server-id", "n1", "time", time.Second)
	l.Error("failed to decode incoming command", "error", "closed")
	if got := out.String(); !strings.Contains(got, `servers="3 of n"`) || strings.Contains(got, "decode") || strings.Contains(got, "entering") || strings.Contains(got, "election") || strings.Count(got, "time=") != 1 {
		t.Fatal(got)
	}
}
