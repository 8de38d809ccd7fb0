package systemd

import (
	"errors"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/node"
)

// TestWatchdog checks that keep-alive messages to systemd stop under the same condition under which /livez
// fails.
func TestWatchdog(t *testing.T) {
	s := New(nil, nil)
	if keepAlive := s.keepAlive(); !strings.Contains(keepAlive, "WATCHDOG=1") {
		t.Errorf("while it reads its data: %q", keepAlive)
	}
	var failure error
	s.Serving("", func() []node.Check { return []node.Check{{}, {Err: failure}} })
	if keepAlive := s.keepAlive(); keepAlive != "WATCHDOG=1" {
		t.Errorf("alive: %q", keepAlive)
	}
	failure = errors.New("the disk failed")
	if keepAlive := s.keepAlive(); keepAlive != "" {
		t.Errorf("dead: %q", keepAlive)
	}
}
