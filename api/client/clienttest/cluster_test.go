package clienttest

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"
)

// put writes through m and returns the HTTP status, or an error if there was no response.
func put(m *Member, within time.Duration) (int, error) {
	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, m.URL+"/v1/state/k", strings.NewReader(`{"value":1}`))
	if err != nil {
		return 0, err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Close = true
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err
	}
	return res.StatusCode, res.Body.Close()
}

func TestKilledNodeRefusesConnections(t *testing.T) {
	c := Start(t, 3)
	leader := c.Leader()
	idle, err := net.Dial("tcp", leader.URL[len("http://"):])
	if err != nil {
		t.Fatal(err)
	}
	defer idle.Close()
	leader.Kill()
	if _, err := put(leader, waitTimeout); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a request to a dead node: %v", err)
	}
	if _, err := c.net.dialer("n0")(context.Background(), "tcp", leader.Config.PeerAddress); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a peer's call to a dead node: %v", err)
	}
	if _, err := idle.Read(make([]byte, 1)); err == nil {
		t.Error("a connection outlived its node")
	}
	next := c.Leader()
	if status, err := put(next, waitTimeout); status != http.StatusOK {
		t.Errorf("a write after it: %d, %v", status, err)
	}
	leader.Restart()
	c.WaitReady()
	if status, err := put(leader, waitTimeout); status != http.StatusOK {
		t.Errorf("a write through the node that is back: %d, %v", status, err)
	}
}

func TestPausedNodeDoesNotRespond(t *testing.T) {
	c := Start(t, 3)
	paused := c.Leader()
	paused.Pause()
	if status, err := put(paused, 50*time.Millisecond); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a paused node answered %d, %v", status, err)
	}
	WaitFor(t, "a write without it", func() error {
		for _, m := range c.Members() {
			if m == paused {
				continue
			}
			if status, err := put(m, time.Second); status != http.StatusOK {
				return errors.Join(err, errors.New(http.StatusText(status)))
			}
		}
		return nil
	})
	paused.Resume()
	c.WaitReady()
}
