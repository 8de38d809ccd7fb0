package main

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/node"
)

// startTimeout is how long systemd waits for a keep-alive message while a node reads its data.
const startTimeout = 30 * time.Second

// systemd reports the state of this process to the service manager, as sd_notify(3) describes. Without
// a service manager, it does nothing.
type systemd struct {
	socket   string        // empty = no service manager
	interval time.Duration // between keep-alive messages
	log      *slog.Logger
	live     atomic.Pointer[func() []node.Check] // nil = the node is not open yet
}

func newSystemd(env environment, log *slog.Logger) *systemd {
	s := &systemd{socket: env["NOTIFY_SOCKET"], interval: startTimeout / 3, log: log}
	if watchdog, err := strconv.ParseInt(env["WATCHDOG_USEC"], 10, 64); err == nil && watchdog > 0 {
		s.interval = min(s.interval, time.Duration(watchdog)*time.Microsecond/3)
	}
	return s
}

// watch sends keep-alive messages until ctx ends.
func (s *systemd) watch(ctx context.Context) {
	if s.socket == "" {
		return
	}
	tick := time.NewTicker(s.interval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			s.notify(s.keepAlive())
		}
	}
}

// keepAlive returns a keep-alive message; empty if only a restart helps. While the node reads its
// data, the message also extends the time that the start may take.
func (s *systemd) keepAlive() string {
	live := s.live.Load()
	if live == nil {
		return fmt.Sprintf("WATCHDOG=1\nEXTEND_TIMEOUT_USEC=%d", startTimeout.Microseconds())
	}
	for _, check := range (*live)() {
		if check.Err != nil {
			return ""
		}
	}
	return "WATCHDOG=1"
}

// starting reports that the node is reading its data.
func (s *systemd) starting() {
	s.live.Store(nil)
	s.notify("STATUS=reading the data\n" + s.keepAlive())
}

// serving reports that the node accepts requests. From then on, live decides whether
// it is alive.
func (s *systemd) serving(url string, live func() []node.Check) {
	s.live.Store(&live)
	s.notify("READY=1\nSTATUS=serving " + url)
}

// stopping reports that the node will stop, after it has served for some more time.
func (s *systemd) stopping(drain time.Duration) {
	s.notify(fmt.Sprintf("STOPPING=1\nSTATUS=stopping\nEXTEND_TIMEOUT_USEC=%d", (drain + 2*stopTimeout).Microseconds()))
}

// reload calls work, which reads settings again.
func (s *systemd) reload(work func()) {
	if s.live.Load() != nil {
		s.notify("RELOADING=1")
		defer s.notify("READY=1")
	}
	work()
}

func (s *systemd) notify(state string) {
	if s.socket == "" || state == "" {
		return
	}
	connection, err := net.Dial("unixgram", s.socket)
	if err == nil {
		defer connection.Close()
		_, err = connection.Write([]byte(state))
	}
	if err != nil {
		s.log.Warn("systemd can not be told about this process", "error", err)
	}
}
