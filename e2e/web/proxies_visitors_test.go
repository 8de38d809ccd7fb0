package web

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/internal/ports"
)

// TestProxiesWithVisitors checks that a node learns the true address of each visitor through each proxy of the manual.
func TestProxiesWithVisitors(t *testing.T) {
	if !*withProxies {
		t.Skip("needs -proxies")
	}
	for _, kind := range proxyKinds {
		t.Run(kind.name, func(t *testing.T) {
			c := startPublicNode(t)
			t.Run("rates", func(t *testing.T) {
				testVisitorRates(t, c, startProxy(t, kind.name, slices.Repeat(c.URLs(), 3)).URL)
			})
			t.Run("no node is ready", func(t *testing.T) { testForwardedWhileUnready(t, c, kind.name) })
		})
	}
	t.Run("varnish behind TLS", func(t *testing.T) {
		c, inner := startPublicNode(t), ports.Addresses(t, 1)[0]
		startProxy(t, "varnish", slices.Repeat(c.URLs(), 3), "-a", inner+",PROXY")
		testVisitorRates(t, c, startTerminator(t, inner))
	})
}

// startPublicNode starts a node that trusts only 127.0.0.1, and admits one request from each address during a test.
func startPublicNode(t *testing.T) *harness.Processes {
	c := harness.StartProcesses(t, 1, "--sqlite-enabled", "--api-key", harness.APIKey,
		"--public-sql-set", "site", "--public-rate", `{"requests":0.001}`, "--trusted-proxies", "127.0.0.1")
	c.Nodes()[0].Key = harness.APIKey
	execute(t, c, "CREATE TABLE votes (n)")
	execute(t, c, "CREATE TABLE kissvdb_statements (set_name, name, sql)")
	execute(t, c, "INSERT INTO kissvdb_statements VALUES ('site', 'votes', 'SELECT count(*) n FROM votes')")
	return c
}

func execute(t *testing.T, c *harness.Processes, sql string) {
	t.Helper()
	_, err := c.Nodes()[0].Do(harness.RequestContext(t), http.MethodPost, "/v1/sql/exec", map[string]string{"sql": sql}, nil)
	if err != nil {
		t.Fatal(err)
	}
}

// startTerminator starts HAProxy to terminate TLS for the address to, as docs/PROXIES.md describes. It returns its URL.
func startTerminator(t *testing.T, to string) string {
	dir, address := t.TempDir(), ports.Addresses(t, 1)[0]
	_, certificate := writeCertificate(t, dir)
	path := filepath.Join(dir, "config")
	config := fmt.Sprintf("listen tls\n timeout connect 5s\n timeout client 1m\n timeout server 1m\n"+
		" bind %s ssl crt %s\n server varnish %s send-proxy-v2\n", address, certificate, to)
	if err := os.WriteFile(path, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	startForTest(t, exec.Command("haproxy", "-db", "-f", path))
	clienttest.WaitFor(t, "HAProxy to listen", func() error {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	return "https://" + address
}

// forgeries returns the headers by which a visitor might try to get another address. Those with Connection, which
// asks a proxy to drop the named header, exist only in HTTP/1.1.
func forgeries() []http.Header {
	return []http.Header{
		{"X-Forwarded-For": {"127.0.1.1"}},
		{"X-Forwarded-For": {"127.0.1.2, 127.0.0.1"}},
		{"X-Forwarded-For": {"127.0.1.3", "127.0.1.4", "127.0.0.1"}},
		{"X-Forwarded-For": {"unknown,"}},
		{"X-Forwarded-For": {""}},
		{"X-Real-Ip": {"127.0.1.5"}, "Forwarded": {"for=127.0.1.5"}},
		{"Connection": {"X-Forwarded-For"}},
		{"Connection": {"X-Forwarded-For"}, "X-Forwarded-For": {"127.0.1.6"}},
	}
}

// visit calls the public query from the address 127.0.0.host. The response stays open until t ends.
func visit(t *testing.T, host byte, url string, header http.Header) *http.Response {
	t.Helper()
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, host)}}
	transport := &http.Transport{
		DialContext: dialer.DialContext, TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
		ForceAttemptHTTP2: header["Connection"] == nil,
	}
	t.Cleanup(transport.CloseIdleConnections)
	req, _ := http.NewRequestWithContext(harness.RequestContext(t), http.MethodPost, url, strings.NewReader(`{"sql":"CALL votes"}`))
	req.Header.Set("Content-Type", "application/json")
	maps.Copy(req.Header, header)
	resp, err := transport.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { resp.Body.Close() })
	return resp
}

// refusesConnection reports whether the proxy itself has refused the forged header Connection, as Varnish does.
func refusesConnection(resp *http.Response) bool {
	return resp.Request.Header["Connection"] != nil && resp.StatusCode == http.StatusBadRequest && resp.Header.Get("Kiss-Node") == ""
}

// testVisitorRates checks that visitors can call and follow a query through the proxy, each at a rate of their own.
func testVisitorRates(t *testing.T, c *harness.Processes, proxy string) {
	call := func(host byte, header http.Header, status int, want string) {
		t.Helper()
		resp := visit(t, host, proxy+"/v1/sql/query", header)
		if refusesConnection(resp) {
			return
		}
		if body, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != status || !strings.Contains(string(body), want) {
			t.Errorf("127.0.0.%d with %v: got %d %s, %v; want %d", host, header, resp.StatusCode, body, err, status)
		}
	}
	// The first visitor claims the address of the second, who must not pay for that.
	call(2, http.Header{"X-Forwarded-For": {"127.0.0.3"}}, http.StatusOK, `{"n":0}`)
	call(2, nil, http.StatusTooManyRequests, "")
	call(3, nil, http.StatusOK, `{"n":0}`)
	for _, header := range forgeries() {
		call(2, header, http.StatusTooManyRequests, "")
	}
	// The proxy's own address has not been charged, and a visitor who has that address cannot choose another.
	call(1, nil, http.StatusOK, `{"n":0}`)
	for _, header := range forgeries() {
		call(1, header, http.StatusTooManyRequests, "")
	}

	events := bufio.NewScanner(visit(t, 4, proxy+"/kiss/v1/sql/live", nil).Body)
	for votes := range 3 {
		for !strings.Contains(events.Text(), fmt.Sprintf(`{"n":%d}`, votes)) {
			if !events.Scan() {
				t.Fatalf("the live query has ended before %d votes: %v", votes, events.Err())
			}
		}
		execute(t, c, "INSERT INTO votes VALUES (1)")
	}
	if resp := visit(t, 4, proxy+"/v1/sql/live", forgeries()[0]); resp.StatusCode != http.StatusTooManyRequests {
		t.Errorf("a live query with a forged address got %d", resp.StatusCode)
	}
}

// testForwardedWhileUnready checks the header that reaches a node on the route that a proxy takes while no node is ready.
func testForwardedWhileUnready(t *testing.T, c *harness.Processes, proxy string) {
	var unready atomic.Bool
	var failedChecks atomic.Int64
	urls := fronts(t, c, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		switch {
		case r.URL.Path == "/readyz" && unready.Load():
			failedChecks.Add(1)
			w.WriteHeader(http.StatusServiceUnavailable)
		case r.URL.Path == "/v1/sql/query":
			fmt.Fprint(w, r.Header["X-Forwarded-For"])
		default:
			node.ServeHTTP(w, r)
		}
	})
	p := startProxy(t, proxy, slices.Repeat(urls, 3))
	unready.Store(true)
	clienttest.WaitFor(t, "four checks of each node to fail", func() error {
		visit(t, 2, p.URL+"/v1/sql/query", nil) // nginx checks only before a request.
		if failedChecks.Load() < 4*3 {
			return harness.ErrNotYet
		}
		return nil
	})
	for _, header := range append(forgeries(), nil) {
		resp := visit(t, 2, p.URL+"/v1/sql/query", header)
		if got, err := io.ReadAll(resp.Body); err != nil || string(got) != "[127.0.0.2]" && !refusesConnection(resp) {
			t.Errorf("with %v, the node got %s, %v", header, got, err)
		}
	}
}
