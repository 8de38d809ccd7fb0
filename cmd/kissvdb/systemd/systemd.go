// Package systemd reports the state of this process to the service manager, as sd_notify(3) describes.
package systemd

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

// A Notifier sends state notifications to systemd. If the process does not run under systemd, it does
// nothing.
type Notifier struct {
	socket   string        // the value of NOTIFY_SOCKET; empty without systemd
	interval time.Duration // the time between keep-alive messages
	log      *slog.Logger
	// live points to the function that runs the node's liveness checks. It is nil until the node is open.
	live atomic.Pointer[func() []node.Check]
}

// New returns a Notifier for the service manager that the environment names.
func New(env map[string]string, log *slog.Logger) *Notifier {
	n := &Notifier{socket: env["NOTIFY_SOCKET"], interval: startTimeout / 3, log: log}
	if watchdog, err := strconv.ParseInt(env["WATCHDOG_USEC"], 10, 64); err == nil && watchdog > 0 {
		n.interval = min(n.interval, time.Duration(watchdog)*time.Microsecond/3)
	}
	return n
}

// Watch sends keep-alive messages until ctx ends.
func (n *Notifier) Watch(ctx context.Context) {
	if n.socket == "" {
		return
	}
	tick := time.NewTicker(n.interval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			n.notify(n.keepAlive())
		}
	}
}

// keepAlive returns a keep-alive message, or "" if a liveness check fails, so that systemd's watchdog
// restarts the node. While the node is reading its data, the message also extends the startup timeout.
func (n *Notifier) keepAlive() string {
	live := n.live.Load()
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

// Starting reports that the node is reading its data.
func (n *Notifier) Starting() {
	n.live.Store(nil)
	n.notify("STATUS=reading the data\n" + n.keepAlive())
}

// Serving tells systemd that the node accepts requests at url. The callback runs the node's liveness checks.
// From then on, keep-alive messages are sent only while all of these checks pass.
func (n *Notifier) Serving(url string, live func() []node.Check) {
	n.live.Store(&live)
	n.notify("READY=1\nSTATUS=serving " + url)
}

// Stopping reports that the node will stop within limit.
func (n *Notifier) Stopping(limit time.Duration) {
	n.notify(fmt.Sprintf("STOPPING=1\nSTATUS=stopping\nEXTEND_TIMEOUT_USEC=%d", limit.Microseconds()))
}

// Reload calls work(). If the node is serving, systemd shows the node as "reloading" until that call returns.
func (n *Notifier) Reload(work func()) {
	if n.live.Load() != nil {
		n.notify("RELOADING=1")
		defer n.notify("READY=1")
	}
	work()
}

func (n *Notifier) notify(state string) {
	if n.socket == "" || state == "" {
		return
	}
	connection, err := net.Dial("unixgram", n.socket)
	if err == nil {
		defer connection.Close()
		_, err = connection.Write([]byte(state))
	}
	if err != nil {
		n.log.Warn("cannot notify systemd", "error", err)
	}
}
