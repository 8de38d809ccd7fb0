package clients_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/node"
)

// TestOneEndpoint gives a client the URL of only one node. The client must discover the other nodes and fail
// over to them. Each node advertises two URLs, of which the first leads to an unrelated server. That can
// happen when a container's address is used outside the container's network.
func TestOneEndpoint(t *testing.T) {
	t.Parallel()
	var probes, leaked atomic.Int64
	impostor := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		probes.Add(1)
		if r.Header.Get("Authorization") != "" || r.URL.Path != "/readyz" {
			leaked.Add(1)
		}
		// Pose as node n2 of another cluster.
		w.Header().Set("Kiss-Node", "n2")
		w.Header().Set("Kiss-Cluster", "another")
	}))
	defer impostor.Close()
	c := clienttest.Start(t, 3, clienttest.Options{Node: func(cfg *node.Config) { cfg.URLs = []string{impostor.URL, cfg.URL} }})
	given := c.Members()[0]
	one, err := client.Open(client.Config{Endpoints: []string{given.URL}, APIKey: "secret"})
	if err != nil {
		t.Fatal(err)
	}
	defer one.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	write := func(n int) {
		t.Helper()
		if _, err := one.Put(ctx, "k", n); err != nil {
			t.Fatal(err)
		}
	}
	write(1)
	clienttest.WaitFor(t, "the other ways to be tried", func() error {
		if probes.Load() == 0 {
			return fmt.Errorf("nobody has asked the stranger")
		}
		return nil
	})
	given.Kill()
	write(2)
	if item, err := one.Get(ctx, "k"); err != nil || string(item.Value) != "2" {
		t.Errorf("got %s, %v; want 2", item.Value, err)
	}
	if n := leaked.Load(); n > 0 {
		t.Errorf("a stranger was sent the key or a request %d times", n)
	}
}
