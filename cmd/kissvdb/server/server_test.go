package server

import (
	"context"
	"log/slog"
	"net"
	"syscall"
	"testing"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
)

// TestOwnNameIsLate checks that a cluster node waits at startup while its own host name does not resolve,
// or still resolves to the address of an earlier container.
func TestOwnNameIsLate(t *testing.T) {
	t.Parallel()
	c := Server{Settings: settings.Settings{Endpoint: settings.Endpoint{Bind: "0.0.0.0"}, ClusterAddr: "db3:9918", Join: settings.Members{"db1:9918"}}}
	log := slog.New(slog.DiscardHandler)
	failures := []error{&net.DNSError{IsNotFound: true}, syscall.EADDRNOTAVAIL}
	listen := func(network, address string) (net.Listener, error) {
		if address != "db3:0" {
			t.Errorf("it waits for %s", address)
		}
		if len(failures) == 0 {
			return net.Listen(network, "127.0.0.1:0")
		}
		err := &net.OpError{Op: "listen", Err: failures[0]}
		failures = failures[1:]
		return nil, err
	}
	if !c.awaitOwnNames(t.Context(), log, listen) || len(failures) > 0 {
		t.Errorf("it has not waited for %v", failures)
	}
	stopped, stop := context.WithCancel(t.Context())
	stop()
	if c.awaitOwnNames(stopped, log, func(string, string) (net.Listener, error) { return nil, &net.DNSError{} }) {
		t.Error("a node that is stopped while it waits would start")
	}
}
