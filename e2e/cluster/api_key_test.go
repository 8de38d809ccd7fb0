package cluster

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// request sends a GET without an API key to m, and returns the status and body of the response.
func request(m *harness.Member, path string) (int, string, error) {
	res, err := http.Get(m.URL + path)
	if err != nil {
		return 0, "", err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	return res.StatusCode, string(body), err
}

// TestMissingAPIKey checks that a node without an API key stops serving data once a majority of the cluster
// requires a key. It enables the key node by node, as a rolling restart does, and then restarts nodes
// without it. In this test, nodes only tell their peers that they require a key; they do not check it.
func TestMissingAPIKey(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	serves := func(want string) {
		t.Helper()
		clienttest.WaitFor(t, "only "+want+" to serve", func() error {
			got := ""
			for _, m := range c.Members() {
				if status, _, err := request(m, "/v1/state"); err != nil || status != http.StatusOK && status != http.StatusServiceUnavailable {
					return fmt.Errorf("%s: %d, %w", m.ID, status, err)
				} else if status == http.StatusOK {
					got += " " + m.ID
				}
			}
			if got != " "+want {
				return fmt.Errorf("it is%s", got)
			}
			return nil
		})
	}
	restart := func(m *harness.Member, keyed bool) {
		t.Helper()
		m.Stop()
		m.Config.Keyed = keyed
		m.Restart()
	}
	n1, n2, n3 := c.Members()[0], c.Members()[1], c.Members()[2]
	serves("n1 n2 n3")
	restart(n1, true)
	serves("n1 n2 n3")
	stream, err := http.Get(n3.URL + "/v1/stream?since=0")
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Body.Close()
	restart(n2, true)
	serves("n1 n2")
	if _, err := n1.Node.State.Put(context.Background(), record.StatePut{Key: []byte("k"), Value: []byte("1")}, nil); err != nil {
		t.Fatal(err)
	}
	if events, _ := io.ReadAll(stream.Body); strings.Contains(string(events), "event:") {
		t.Errorf("a stream that was open goes on: %s", events)
	}
	if status, report, err := request(n3, "/readyz"); status != http.StatusServiceUnavailable || !strings.Contains(report, "[-]api_key failed: this node was started without an API key") {
		t.Errorf("readyz: %d %s %v", status, report, err)
	}
	restart(n3, true)
	serves("n1 n2 n3")

	// A node that restarts without the key remembers that the cluster requires one, even if it reaches no
	// peer.
	n1.Stop()
	n2.Stop()
	restart(n3, false)
	if status, answer, err := request(n3, "/v1/cluster"); status != http.StatusServiceUnavailable || !strings.Contains(answer, "RUSTKISS_API_KEY") {
		t.Errorf("alone: %d %s %v", status, answer, err)
	}
	n1.Restart()
	n2.Restart()
	serves("n1 n2")
	// Now a majority has no key, so the cluster stops requiring one.
	restart(n2, false)
	serves("n1 n2 n3")
}
