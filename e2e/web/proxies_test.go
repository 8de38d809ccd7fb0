package web

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/internal/ports"
)

var withProxies = flag.Bool("proxies", false, "also test behind the proxies of the manual, and in browsers")

// proxyKinds lists the proxies in docs/PROXIES.md, each with its file in docs/examples/proxies
// and the command that starts it. The test adds a cache to nginx; Varnish always has one.
var proxyKinds = []struct {
	name, file string
	// secure is set if the proxy serves HTTPS.
	secure bool
	// repeats is the size in bytes up to which the proxy retries a write when a node fails. Zero means that
	// it never retries writes.
	repeats int
	command func(dir, config, address string) []string
}{
	{"nginx", "nginx.conf", true, 1_000_000, func(dir, config, _ string) []string {
		main := fmt.Sprintf(`daemon off; pid %[1]s/pid; error_log stderr; user root; events {}
http { access_log off; client_body_temp_path %[1]s/body; proxy_temp_path %[1]s/proxy; fastcgi_temp_path %[1]s/f; uwsgi_temp_path %[1]s/u; scgi_temp_path %[1]s/s;
proxy_cache_path %[1]s/cache keys_zone=all:1m; proxy_cache all; proxy_cache_valid 200 1m;
include %[3]s; gzip on; include %[2]s; }`, dir, config, packagedFile("nginx", "etc/nginx/mime.types"))
		path := filepath.Join(dir, "nginx.conf")
		if err := os.WriteFile(path, []byte(main), 0o600); err != nil {
			return []string{"false"}
		}
		return []string{"nginx", "-p", dir, "-c", path}
	}},
	{"haproxy", "haproxy.cfg", true, 60_000, func(_, config, _ string) []string { return []string{"haproxy", "-db", "-f", config} }},
	{"varnish", "varnish.vcl", false, 1_000_000, func(dir, config, address string) []string {
		return []string{"varnishd", "-F", "-n", filepath.Join(dir, "varnish"), "-f", config, "-a", address, "-s", "malloc,64m", "-j", "none",
			"-p", "vmod_path=" + packagedFile("varnishd", "usr/lib/*/varnish/vmods")}
	}},
	{"caddy", "Caddyfile", true, 0, func(dir, config, _ string) []string {
		global := fmt.Sprintf("{\n admin off\n auto_https disable_redirects\n storage file_system %s\n servers {\n protocols h1 h2\n }\n}\nimport %s\n", dir, config)
		path := filepath.Join(dir, "Caddyfile")
		if err := os.WriteFile(path, []byte(global), 0o600); err != nil {
			return []string{"false"}
		}
		return []string{"caddy", "run", "--config", path, "--adapter", "caddyfile"}
	}},
}

// packagedFile finds a file relative to the root under which the package of a program is installed or unpacked.
// It returns the pattern if there is no such file, so that the program reports it.
func packagedFile(program, pattern string) string {
	path, _ := exec.LookPath(program)
	root, _, _ := strings.Cut(path, "/usr/")
	if found, _ := filepath.Glob(root + "/" + pattern); len(found) > 0 {
		return found[0]
	}
	return pattern
}

// TestProxies runs each proxy configuration from the manual in front of a cluster, and checks that reads,
// writes, streams, live queries and the web pages work through it, also while nodes fail and restart.
func TestProxies(t *testing.T) {
	if !*withProxies {
		t.Skip("needs -proxies")
	}
	c := harness.StartProcesses(t, 3, "--drain-secs", "10", "--sqlite-enabled")
	for _, kind := range proxyKinds {
		t.Run(kind.name, func(t *testing.T) {
			p := startProxy(t, kind.name, c.URLs())
			t.Run("fresh reads", func(t *testing.T) { testFreshReads(t, p) })
			t.Run("keys", func(t *testing.T) { testProxiedKeys(t, p) })
			t.Run("paths", func(t *testing.T) { testProxiedPaths(t, p) })
			t.Run("events at once", func(t *testing.T) { testEventsUnbuffered(t, p) })
			t.Run("pages", func(t *testing.T) { testProxiedPages(t, p) })
			t.Run("overload", func(t *testing.T) { testOverloadPasses(t, c, kind.name) })
			t.Run("backups", func(t *testing.T) { testProxiedBackups(t, p) })
			if kind.name != "varnish" {
				t.Run("caller leaves", func(t *testing.T) { testCallerLeaves(t, c, kind.name) })
			}
			if kind.name == "nginx" {
				t.Run("body limit", func(t *testing.T) { testBodyLimit(t, c, kind.name) })
			}
			if kind.repeats > 0 {
				t.Run("lost answers", func(t *testing.T) { testLostResponses(t, c, kind.name, kind.repeats) })
			}
			t.Run("live query", func(t *testing.T) { testProxiedLiveQuery(t, c, p) })
			t.Run("nodes die", func(t *testing.T) {
				testProxiedWrites(t, c, p, kind.repeats > 0, func(node *harness.Process) { node.Kill() })
			})
			t.Run("rolling restart", func(t *testing.T) {
				testProxiedWrites(t, c, p, true, func(node *harness.Process) {
					node.Signal(syscall.SIGTERM)
					waitDrained(t, p, node)
					if err := node.Wait(harness.RequestTimeout); err != nil {
						t.Errorf("%s ended with %v", node.ID, err)
					}
				})
			})
		})
	}
}

// startProxy starts one of the proxyKinds in front of the three nodes, and returns a client of it. The flags are
// added to its command.
func startProxy(t *testing.T, name string, nodes []string, flags ...string) *harness.Client {
	t.Helper()
	for _, kind := range proxyKinds {
		if kind.name != name {
			continue
		}
		dir := t.TempDir()
		address := ports.Addresses(t, 1)[0]
		config := filepath.Join(dir, "config")
		if err := os.WriteFile(config, []byte(manualConfig(t, nodes, kind.file, dir, address)), 0o644); err != nil {
			t.Fatal(err)
		}
		args := append(kind.command(dir, config, address), flags...)
		cmd := exec.Command(args[0], args[1:]...)
		log := harness.NewLog(t)
		cmd.Stdout, cmd.Stderr = log, log
		startForTest(t, cmd)
		scheme := "http://"
		if kind.secure {
			scheme = "https://"
		}
		p := &harness.Client{URL: scheme + address, HTTP: &http.Client{Transport: &http.Transport{
			MaxIdleConnsPerHost: 64, ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
		}}}
		t.Cleanup(p.Close)
		clienttest.WaitFor(t, name+" to find the nodes", func() error {
			if ok, why := p.Ready(context.Background()); !ok {
				return errors.New(why)
			}
			return nil
		})
		return p
	}
	t.Fatalf("no proxy %s", name)
	return nil
}

// startForTest starts a program that runs until t ends.
func startForTest(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		// The exit status does not matter, because a signal has ended the process.
		_ = cmd.Wait()
	})
}

// manualConfig returns a file of docs/examples/proxies, adapted to the addresses and files of this test.
func manualConfig(t *testing.T, nodes []string, file, dir, address string) string {
	t.Helper()
	text, err := os.ReadFile(harness.Path("docs/examples/proxies/" + file))
	if err != nil {
		t.Fatal(err)
	}
	cert, both := writeCertificate(t, dir)
	_, innerPort, _ := strings.Cut(ports.Addresses(t, 1)[0], ":")
	config := "\n" + string(text)
	replace := []string{"/etc/ssl/kissvdb/cert.pem", cert, "/etc/ssl/kissvdb/key.pem", both, "/etc/haproxy/kissvdb.pem", both,
		"listen 443", "listen " + address, "bind :443", "bind " + address, "\n:443 {", "\n" + address + " {",
		"/var/cache/nginx-kissvdb", filepath.Join(dir, "ready"), ":9916", ":" + innerPort}
	for i, node := range nodes {
		host, port, _ := strings.Cut(strings.TrimPrefix(node, "http://"), ":")
		replace = append(replace, fmt.Sprintf("db%d:9917", i+1), host+":"+port,
			fmt.Sprintf(`.host = "db%d"; .port = "9917"`, i+1), fmt.Sprintf(`.host = %q; .port = %q`, host, port))
	}
	config = strings.NewReplacer(replace...).Replace(config)
	if left := regexp.MustCompile(`\b(db\d|9917|443)\b`).FindString(strings.ReplaceAll(config, address, "")); left != "" {
		t.Fatalf("%s is left in the configuration", left)
	}
	return config
}

// writeCertificate writes a certificate for 127.0.0.1 to two files and returns their paths. The second file
// also contains the private key.
func writeCertificate(t *testing.T, dir string) (cert, both string) {
	t.Helper()
	// Borrow the certificate of httptest.
	server := httptest.NewTLSServer(nil)
	server.Close()
	pair := server.TLS.Certificates[0]
	private, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	public := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]})
	cert, both = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "both.pem")
	if err := errors.Join(os.WriteFile(cert, public, 0o600),
		os.WriteFile(both, append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), public...), 0o600)); err != nil {
		t.Fatal(err)
	}
	return cert, both
}

// testFreshReads checks that the proxy does not cache responses, by repeatedly writing a value and reading
// it back from the same URL.
func testFreshReads(t *testing.T, p *harness.Client) {
	ctx := harness.RequestContext(t)
	for i := range 30 {
		value := fmt.Sprint(i)
		_, offset, err := p.Set(ctx, "fresh", value)
		if err != nil {
			t.Fatal(err)
		}
		want := `"` + value + `"`
		if item, _, err := p.Get(ctx, "fresh", "consistency=linearizable"); err != nil || string(item.Value) != want {
			t.Fatalf("linearizable: %s, %v; want %s", item.Value, err, want)
		}
		req, _ := http.NewRequestWithContext(ctx, http.MethodGet, p.URL+"/v1/state/fresh", nil)
		req.Header.Set("Kiss-Min-Offset", fmt.Sprint(offset))
		if body := fetch(t, p, req); !strings.Contains(body, want) {
			t.Fatalf("with Kiss-Min-Offset: %s, want %s", body, want)
		}
	}
}

// fetch sends req and returns the response body. It fails t unless the status is 200.
func fetch(t *testing.T, p *harness.Client, req *http.Request) string {
	t.Helper()
	resp, err := p.HTTP.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var body bytes.Buffer
	if _, err := body.ReadFrom(resp.Body); err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("%s %s: %d %s %v", req.Method, req.URL, resp.StatusCode, &body, err)
	}
	return body.String()
}

// testProxiedKeys writes keys that a proxy might normalize or misinterpret, with and without the path
// prefix /kiss. The keys "." and ".." are escaped as the Go client escapes them.
func testProxiedKeys(t *testing.T, p *harness.Client) {
	ctx := harness.RequestContext(t)
	below := &harness.Client{URL: p.URL + "/kiss", HTTP: p.HTTP}
	for _, key := range []string{"a/b", "a//b", "a b", "a+b", "a%2Fb", "a?b#c", "mañana", "a\\b", "a/../b", "a;b", "kiss"} {
		for _, to := range []*harness.Client{p, below} {
			if item, _, err := to.Set(ctx, key, "x"); err != nil || item.Key != key {
				t.Errorf("%s: put %q: %q, %v", to.URL, key, item.Key, err)
			}
			if item, _, err := to.Get(ctx, key, "consistency=linearizable"); err != nil || item.Key != key {
				t.Errorf("%s: get %q: %q, %v", to.URL, key, item.Key, err)
			}
		}
	}
	for path, key := range map[string]string{"/v1/state/%2E": ".", "/v1/state/%2E%2E": ".."} {
		for _, to := range []*harness.Client{p, below} {
			var item harness.Item
			if _, err := to.Do(ctx, http.MethodPut, path, harness.Put{Value: []byte("1")}, &item); err != nil || item.Key != key {
				t.Errorf("%s: put %q: %q, %v", to.URL, key, item.Key, err)
			}
		}
	}
}

// testProxiedPaths checks that the proxy removes the prefix /kiss and nothing else. If it cleaned the path, deleting
// the document "." would delete its collection.
func testProxiedPaths(t *testing.T, p *harness.Client) {
	ctx := harness.RequestContext(t)
	for _, collection := range []string{"/v1/doc/kiss/", "/kiss/v1/doc/kiss/"} {
		if _, err := p.Do(ctx, http.MethodPut, collection+"1", map[string]int{"n": 1}, nil); err != nil {
			t.Fatalf("put into %s: %v", collection, err)
		}
		if _, err := p.Do(ctx, http.MethodDelete, collection+".", nil, nil); err == nil {
			t.Errorf("an unescaped dot after %s was not refused", collection)
		}
		if _, err := p.Do(ctx, http.MethodGet, collection+"1?consistency=linearizable", nil, nil); err != nil {
			t.Errorf("get from %s: %v", collection, err)
		}
	}
}

// testEventsUnbuffered checks that the proxy does not buffer events. It looks only at the lowest latency,
// because buffering delays every event, whereas a busy machine delays only some.
func testEventsUnbuffered(t *testing.T, p *harness.Client) {
	ctx := harness.RequestContext(t)
	_, offset, err := p.Set(ctx, "event", "first")
	if err != nil {
		t.Fatal(err)
	}
	// Start with an existing event, because nginx holds back the response header until body data follows.
	stream, err := p.Stream(ctx, offset-1)
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	if _, err := stream.Next(); err != nil {
		t.Fatal(err)
	}
	soonest := time.Hour
	for i := range 20 {
		start := time.Now()
		if _, _, err := p.Set(ctx, "event", fmt.Sprint(i)); err != nil {
			t.Fatal(err)
		}
		if _, err := stream.Next(); err != nil {
			t.Fatal(err)
		}
		soonest = min(soonest, time.Since(start))
	}
	t.Logf("the soonest event arrived %s after its write began", soonest)
	if soonest > 150*time.Millisecond {
		t.Error("events are held back")
	}
}

// testProxiedPages checks that the files to which the API documentation page and the console refer can be
// loaded through the proxy.
func testProxiedPages(t *testing.T, p *harness.Client) {
	ctx := harness.RequestContext(t)
	for _, page := range []string{"/docs", "/docs/", "/kiss/docs", "/kiss/docs/", "/", "/kiss/"} {
		req, _ := http.NewRequestWithContext(ctx, http.MethodGet, p.URL+page, nil)
		resp, err := p.HTTP.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		var body bytes.Buffer
		_, _ = body.ReadFrom(resp.Body)
		resp.Body.Close()
		files := regexp.MustCompile(`(?:src|href)="([^"]+)"|url: *"([^"]+)"`).FindAllStringSubmatch(body.String(), -1)
		if resp.StatusCode != http.StatusOK || len(files) < 3 {
			t.Errorf("%s: %d with %d files", page, resp.StatusCode, len(files))
		}
		for _, file := range files {
			at, err := resp.Request.URL.Parse(file[1] + file[2])
			if err != nil {
				t.Fatal(err)
			}
			req, _ := http.NewRequestWithContext(ctx, http.MethodGet, at.String(), nil)
			fetch(t, p, req)
		}
	}
}

// testLostResponses lets a node execute a write, and then breaks the connection before the proxy gets the
// response. The proxy must retry the write, which must take effect only once.
func testLostResponses(t *testing.T, c *harness.Processes, proxy string, most int) {
	ctx := harness.RequestContext(t)
	var losing atomic.Bool
	p := startProxy(t, proxy, fronts(t, c, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if strings.HasPrefix(r.URL.Path, "/v1/") && r.URL.Path != "/v1/health" && losing.CompareAndSwap(true, false) {
			node.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}
		node.ServeHTTP(w, r)
	}))
	if _, err := p.Do(ctx, http.MethodPost, "/v1/sql/exec", map[string]any{"sql": "CREATE TABLE IF NOT EXISTS " + proxy + " (n INTEGER)"}, nil); err != nil {
		t.Fatal(err)
	}
	zero := uint64(0)
	for i, size := range []int{1, most / 10, most} {
		// A proxy avoids a node for a moment after a broken connection.
		waitUsesNodes(t, p, c.Nodes()...)
		losing.Store(true)
		value := []byte(strconv.Quote(strings.Repeat("v", size)))
		if item, _, err := p.Put(ctx, fmt.Sprintf("%s-lost-%d", proxy, i), harness.Put{Value: value, IfRevision: &zero}); err != nil || item.Revision != 1 || losing.Load() {
			t.Errorf("put of %d bytes: revision %d, %v; lost: %t", len(value), item.Revision, err, !losing.Load())
		}
		losing.Store(true)
		if _, err := p.Do(ctx, http.MethodPost, "/v1/sql/exec", map[string]any{"sql": "INSERT INTO " + proxy + " VALUES (1)"}, nil); err != nil || losing.Load() {
			t.Errorf("insert: %v; lost: %t", err, !losing.Load())
		}
	}
	var count struct{ Rows []struct{ N int } }
	if _, err := p.Do(ctx, http.MethodPost, "/v1/sql/query?consistency=linearizable", map[string]any{"sql": "SELECT count(*) AS n FROM " + proxy}, &count); err != nil || count.Rows[0].N != 3 {
		t.Errorf("3 rows were inserted, there are %+v, %v", count.Rows, err)
	}
}

// waitDrained waits until the proxy stops sending requests to node, and checks that node is still running
// but not ready.
func waitDrained(t *testing.T, p *harness.Client, node *harness.Process) {
	t.Helper()
	clienttest.WaitFor(t, "the proxy to leave "+node.ID, func() error {
		for range 20 {
			resp, err := p.HTTP.Get(p.URL + "/v1/state/drained")
			if err != nil {
				return err
			}
			resp.Body.Close()
			if resp.Header.Get("Kiss-Node") == node.ID {
				return harness.ErrNotYet
			}
		}
		return nil
	})
	if ok, why := node.Ready(harness.RequestContext(t)); ok || !node.Up() {
		t.Errorf("%s was to be drained: %s", node.ID, why)
	}
}

// testProxiedWrites writes while first a follower and then the leader stop and restart. Every response must
// reflect what the write did. The writes use if_revision, so a write that is executed twice shows as a
// conflict. If the proxy does not retry writes, the client does, with the same idempotency key.
func testProxiedWrites(t *testing.T, c *harness.Processes, p *harness.Client, repeats bool, end func(*harness.Process)) {
	ctx, stop := context.WithCancel(context.Background())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()
	var written [8]atomic.Int64
	for i := range written {
		writers.Go(func() {
			key := fmt.Sprintf("%s-%d", t.Name(), i)
			for revision := uint64(0); ctx.Err() == nil; written[i].Add(1) {
				next, err := putIfRevision(p, key, revision, repeats)
				if err != nil {
					t.Errorf("write %d of %s: %v", written[i].Load(), key, err)
					stop()
					return
				}
				revision = next
			}
		})
	}
	progress := func() {
		t.Helper()
		for i := range written {
			from := written[i].Load()
			clienttest.WaitFor(t, "writes to go on", func() error {
				if written[i].Load() < from+3 && ctx.Err() == nil {
					return harness.ErrNotYet
				}
				return nil
			})
		}
	}
	for _, node := range append(c.Followers()[:1], c.Leader()) {
		progress()
		end(node)
		progress()
		node.Start()
		c.WaitReady()
	}
	progress()
}

// putIfRevision writes key on condition that it has the given revision, and returns the new revision.
func putIfRevision(p *harness.Client, key string, revision uint64, repeats bool) (uint64, error) {
	name := rand.Text()
	for {
		req, err := http.NewRequest(http.MethodPut, fmt.Sprintf("%s%s?if_revision=%d", p.URL, harness.StatePath(key), revision), strings.NewReader(`{"value":1}`))
		if err != nil {
			return 0, err
		}
		req.Header.Set("Content-Type", "application/json")
		if !repeats {
			req.Header.Set("Idempotency-Key", name)
		}
		resp, err := p.HTTP.Do(req)
		if err != nil {
			return 0, err
		}
		var item harness.Item
		err = json.NewDecoder(resp.Body).Decode(&item)
		resp.Body.Close()
		if !repeats && resp.StatusCode == http.StatusBadGateway {
			continue
		}
		if resp.StatusCode != http.StatusOK || err != nil {
			return 0, fmt.Errorf("status %d, %v", resp.StatusCode, err)
		}
		return item.Revision, nil
	}
}
