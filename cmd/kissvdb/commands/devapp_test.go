package commands

import (
	"bytes"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

const (
	createNotes = "CREATE TABLE notes (body TEXT);"
	countNotes  = "-- name: count\nSELECT count(*) AS n FROM notes;\n"
)

// devApp is an application, and the "kissvdb dev --app" that runs it.
type devApp struct {
	*running
	t         *testing.T
	dir, data string
	port      int64
	seen      map[*output]int // how much of each output the test has read
}

// newDevApp returns an application whose folder does not exist yet.
func newDevApp(t *testing.T) *devApp {
	return &devApp{t: t, dir: filepath.Join(t.TempDir(), "db"), data: t.TempDir(), port: freePorts(t, 3)}
}

func (a *devApp) must(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatal(err)
	}
}

// launch starts dev with one node, unless the flags ask for more.
func (a *devApp) launch(environ []string, flags ...string) *running {
	args := []string{"dev", "--app", a.dir, "--data-dir", a.data, "--port", fmt.Sprint(a.port), "--nodes", "1"}
	return start(a.t, append(environ, asProgram+"=1"), append(args, flags...)...)
}

// start is like launch, and waits for the greeting.
func (a *devApp) start(environ []string, flags ...string) {
	a.t.Helper()
	a.running, a.seen = a.launch(environ, flags...), map[*output]int{}
	testenv.Eventually(a.t, "greeting", func() bool {
		if a.ended() {
			a.t.Fatalf("exit %d", a.code)
		}
		return strings.Contains(a.stdout.String(), "Ctrl-C stops")
	})
}

// save replaces a file by renaming another, as many editors do.
func (a *devApp) save(name, content string) {
	a.t.Helper()
	path := filepath.Join(a.dir, name)
	a.must(os.MkdirAll(filepath.Dir(path), 0o700))
	a.must(os.WriteFile(path+"~", []byte(content), 0o600))
	a.must(os.Rename(path+"~", path))
}

// await waits until out has the text after the text that was last awaited there.
func (a *devApp) await(out *output, text string) {
	a.t.Helper()
	testenv.Eventually(a.t, text, func() bool {
		before, _, found := strings.Cut(out.String()[a.seen[out]:], text)
		if found {
			a.seen[out] += len(before) + len(text)
		}
		return found
	})
}

// expect runs a command against the first node, and checks its exit code and a part of its output.
func (a *devApp) expect(code int, text string, args ...string) {
	a.t.Helper()
	stdout, stderr, got := runOnce(append(args, "--port", fmt.Sprint(a.port))...)
	if got != code || !strings.Contains(stdout+stderr, text) {
		a.t.Fatalf("%q: exit %d, %q, %q", args, got, stdout, stderr)
	}
}

// visit calls a query as a visitor, and checks a part of the response.
func (a *devApp) visit(name, want string) {
	a.t.Helper()
	_, got := request(a.t, "POST", loopbackURL(a.port)+"/v1/sql/query?consistency=linearizable", `{"sql":"CALL `+name+`"}`)
	if !strings.Contains(got, want) {
		a.t.Fatalf("CALL %s: %s", name, got)
	}
}

func (a *devApp) kill(node int) {
	a.t.Helper()
	pid, err := strconv.Atoi(nodeLine.FindAllStringSubmatch(a.stdout.String(), -1)[node][3])
	a.must(err)
	a.must(syscall.Kill(pid, syscall.SIGKILL))
	a.await(&a.stdout, fmt.Sprintf("(pid %d) ended", pid))
}

// token runs "kissvdb token" without a key.
func (a *devApp) token(environ ...string) (token string, code int) {
	var stdout, stderr bytes.Buffer
	p := Program{Args: []string{"token", "--read", "sql"}, Environ: environ, Stdout: &stdout, Stderr: &stderr}
	code = p.Run(a.t.Context())
	return strings.TrimSpace(stdout.String()), code
}

// foreignCluster stands in for an open cluster, and counts its requests.
type foreignCluster struct{ requests, withKey atomic.Int64 }

func serveForeignCluster(t *testing.T, port int64) *foreignCluster {
	listener, err := net.Listen("tcp", loopback(port))
	if err != nil {
		t.Fatal(err)
	}
	c := &foreignCluster{}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			c.withKey.Add(1)
		}
		c.requests.Add(1)
		w.Header().Set("Kiss-Cluster", "other")
		w.Header().Set("Kiss-Node", "n1")
		w.Header().Set("Kiss-Offset", "1")
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"key":"k","value":"of the other cluster","revision":1}`)
	})}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { server.Close() })
	return c
}

// TestDevAppFromNothing writes an application while dev runs, with a variable that names another cluster.
func TestDevAppFromNothing(t *testing.T) {
	t.Parallel()
	a := newDevApp(t)
	production := serveForeignCluster(t, a.port+5)
	a.start([]string{"KISSVDB_ENDPOINTS=" + loopback(a.port+5)})
	a.await(&a.stderr, "no such file or directory")
	a.await(&a.stdout, "nothing to deploy yet")
	a.await(&a.stdout, fmt.Sprintf("const nodes = ['%s'];", loopbackURL(a.port)))
	a.await(&a.stdout, fmt.Sprintf("{ issuer: '%s', client_id: 'kissvdb-dev' }", loopbackURL(a.port+2)))
	a.await(&a.stdout, "KISSVDB_ENDPOINTS is set")

	waits := fmt.Sprintf(" has not run. Once it is complete, restart dev, or run: kissvdb deploy %s --port %d\n", a.dir, a.port)
	a.save("migrations/001.sql", createNotes)
	a.await(&a.stdout, "001.sql"+waits)
	a.save("statements/public.sql", countNotes)
	a.await(&a.stderr, "public.sql:2: set public, statement count: no such table: notes")
	a.expect(exitOK, "migration 001.sql", "deploy", a.dir)
	a.visit("count", `"n":0`)

	t.Log("neither a half-typed migration nor a changed one holds up the sets")
	a.save("migrations/002.sql", "INSERT INTO notes VALUES ('half');")
	a.save("statements/public.sql", strings.Replace(countNotes, "AS n", "AS m", 1))
	a.await(&a.stdout, "changed in set public: count")
	a.await(&a.stdout, "002.sql"+waits)
	a.visit("count", `"m":0`)
	a.save("migrations/001.sql", createNotes+" -- changed")
	a.await(&a.stderr, "001.sql: the file has changed since it ran")
	a.save("migrations/002.sql", "/* half")
	a.save("statements/public.sql", countNotes)
	a.await(&a.stdout, "changed in set public: count")

	t.Log("a broken or deleted file leaves its set as it is")
	a.save("statements/public.sql", "SELECT 1")
	a.await(&a.stderr, "the statement has no name")
	a.must(os.Remove(filepath.Join(a.dir, "statements/public.sql")))
	a.await(&a.stdout, "public.sql is gone, but its set stays")
	a.visit("count", `"n":0`)
	a.save("statements/public.sql", "")
	a.await(&a.stdout, "removed from set public: count")
	if n := production.requests.Load(); n > 0 {
		t.Errorf("the cluster in KISSVDB_ENDPOINTS has got %d requests", n)
	}
}

func TestDevAppWritesTypes(t *testing.T) {
	t.Parallel()
	a, file := newDevApp(t), filepath.Join(t.TempDir(), "src", "calls.d.ts")
	awaitTypes := func(text string) {
		t.Helper()
		testenv.Eventually(t, text, func() bool {
			content, _ := os.ReadFile(file)
			return strings.Contains(string(content), text)
		})
	}
	a.save("migrations/001.sql", createNotes)
	a.save("statements/public.sql", countNotes)
	a.start(nil, "--types", file)
	awaitTypes("count")
	a.save("statements/public.sql", "-- name: me\nSELECT :_sub AS subject")
	awaitTypes("subject")
	a.await(&a.stderr, "statement me: no visitor can call this")
	a.save("migrations/002.sql", "DELETE FROM notes")
	a.await(&a.stdout, "--types "+file+"\n")
	for want, args := range map[string][]string{"needs --app": {"--types", file}, "must not be empty": {"--app", a.dir, "--types="}} {
		if got := refusal(t, nil, append([]string{"dev", "--ephemeral"}, args...)...); !strings.Contains(got, "--types: "+want) {
			t.Errorf("%q: %s", args, got)
		}
	}
}

// TestDevAppRestarts starts with broken files, and checks what a restart runs and keeps.
func TestDevAppRestarts(t *testing.T) {
	t.Parallel()
	a := newDevApp(t)
	a.save("migrations/001.sql", createNotes)
	a.save("statements/public.sql", countNotes+"-- name: broken\nSELECT missing;")
	a.start(nil)
	a.await(&a.stderr, "no such column: missing")
	a.save("statements/public.sql", countNotes)
	a.await(&a.stdout, "migration 001.sql\nadded to set public: count")
	keys := func() []string {
		_, public := request(t, "GET", loopbackURL(a.port+2)+"/keys", "")
		return []string{readFile(t, a.data, "api-key"), public}
	}
	before := keys()
	if strings.Contains(a.stdout.String(), before[0]) {
		t.Error("the API key is printed")
	}
	for _, name := range []string{appKeyFile, signInKeyFile} {
		if info, err := os.Stat(filepath.Join(a.data, name)); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: %v, %v", name, info, err)
		}
	}

	for want, flags := range map[string][]string{"address already in use": nil, "another kissvdb dev uses": {"--port", fmt.Sprint(a.port + 10)}} {
		second := a.launch(nil, flags...)
		testenv.Eventually(t, "the end of a second dev", second.ended)
		if second.code != exitError || !strings.Contains(second.stderr.String(), want) {
			t.Errorf("exit %d, %q", second.code, second.stderr.String())
		}
		a.expect(exitOK, "0", "sql", "SELECT count(*) FROM notes")
	}

	t.Log("a migration that is repaired after the start waits like any other")
	a.stop(t)
	a.save("migrations/002.sql", "INSERT INTO nots VALUES ('a');")
	a.start([]string{"API_KEY=another-key"})
	a.await(&a.stderr, "002.sql:1: no such table: nots")
	a.expect(exitOK, "0", "sql", "SELECT count(*) FROM notes", "--api-key", "another-key")
	a.save("migrations/002.sql", "INSERT INTO notes VALUES ('a');")
	a.save("statements/app.sql", countNotes)
	a.await(&a.stdout, "added to set app: count")
	a.visit("count", `"n":0`)

	a.stop(t)
	a.start(nil)
	a.visit("count", `"n":1`)
	if !slices.Equal(keys(), before) {
		t.Error("the keys have changed")
	}
}

// TestDevAppKey checks that commands get the key for each node of the cluster, and for nothing else.
func TestDevAppKey(t *testing.T) {
	t.Parallel()
	a := newDevApp(t)
	a.save("migrations/001.sql", createNotes)
	a.start([]string{"TOKEN_KEY=" + strings.Repeat("t", 32)}, "--nodes", "3")
	a.expect(exitOK, "revision 1", "put", "k", "1")
	a.expect(exitOK, "equal", "verify")
	a.expect(exitOK, "1", "get", "k", "--endpoints", fmt.Sprintf("localhost:%d,%s", a.port+10, loopback(a.port+20)))
	a.expect(exitError, "unauthorized", "get", "k", "--api-key=")
	a.expect(exitError, "unauthorized", "get", "k", "--api-key", "mistyped")
	if _, stderr, code := benchUntilAnswered(loopback(a.port), "--clients 2"); code != exitOK {
		t.Errorf("bench: exit %d, %s", code, stderr)
	}
	token, _ := a.token(fmt.Sprint("PORT=", a.port))
	a.expect(exitOK, "7", "sql", "SELECT 7", "--api-key", token)
	a.expect(exitError, "forbidden", "get", "k", "--api-key", token)

	neighbor := serveForeignCluster(t, a.port+5)
	runOnce("get", "k", "--endpoints", loopback(a.port+5)+","+loopback(a.port))
	if _, code := a.token(fmt.Sprint("PORT=", a.port), "KISSVDB_ENDPOINTS="+loopback(a.port+5)); code != exitUsage {
		t.Errorf("a token for another cluster: exit %d", code)
	}

	t.Log("another cluster takes the port of the first node")
	watch := start(t, nil, "watch", "--since", "0", "--port", fmt.Sprint(a.port))
	testenv.Eventually(t, "the first event", func() bool { return watch.stdout.String() != "" })
	a.kill(0)
	a.expect(exitOK, "1", "get", "k")
	successor := serveForeignCluster(t, a.port)
	a.expect(exitOK, "of the other cluster", "get", "k")
	a.save("statements/app.sql", countNotes)
	a.await(&a.stdout, "added to set app: count")
	a.stop(t)
	before := successor.requests.Load()
	testenv.Eventually(t, "attempts of watch", func() bool { return successor.requests.Load() > before+1 })
	if neighbor.withKey.Load()+successor.withKey.Load() > 0 {
		t.Error("another cluster has got the key")
	}
}

// TestDevKeepsItsKeyWithoutApp checks that only --app lets commands do without the key, and starts the provider.
func TestDevKeepsItsKeyWithoutApp(t *testing.T) {
	t.Parallel()
	a := newDevApp(t)
	dev := start(t, []string{asProgram + "=1"}, "dev", "--ephemeral", "--nodes", "1", "--port", fmt.Sprint(a.port), "--api-key", "the-key",
		"--oidc-sql-set", "app", "--oidc-issuer", loopbackURL(a.port+2), "--oidc-audience", devClientID)
	testenv.Eventually(t, "greeting", func() bool { return strings.Contains(dev.stdout.String(), "Ctrl-C stops") })
	a.expect(exitError, "unauthorized", "get", "k")
	a.expect(exitUsage, "unknown flag --app", "serve", "--app", a.dir)
	if portOpen(fmt.Sprint(a.port + 2)) {
		t.Error("the provider runs")
	}
}

func TestDevAppProviderPortInUse(t *testing.T) {
	a := newDevApp(t)
	serveForeignCluster(t, a.port+2)
	dev := a.launch(nil)
	testenv.Eventually(t, "end", dev.ended)
	if dev.code != exitError || !strings.Contains(dev.stderr.String(), fmt.Sprintf("port %d for the OpenID provider", a.port+2)) {
		t.Errorf("exit %d, %q", dev.code, dev.stderr.String())
	}
}

func TestDevAppOverrides(t *testing.T) {
	for _, c := range []struct{ variable, flag, want string }{
		{"", "--port=7000", "true public app http://127.0.0.1:7002 kissvdb-dev true"},
		{"API_KEY=k", "--public-sql-set=open", "false open app http://127.0.0.1:9919 kissvdb-dev true"},
		{"OIDC_SQL_SET=poll", "--oidc-audience=page", "true public poll http://127.0.0.1:9919 page true"},
		{"OIDC_ISSUER=https://example.com", "--public-sql-set=", "true  app https://example.com kissvdb-dev false"},
		{"PUBLIC_SQL_SET=open", "--oidc-sql-set=", "true open    false"},
		{"API_KEY=k", "--api-key=", "false     false"},
	} {
		verb, err := parse([]string{"dev", "--app", "db", c.flag}, (&Program{Environ: []string{c.variable}}).env(), nil)
		if err != nil {
			t.Fatal(err)
		}
		d := verb.(*Dev)
		got := fmt.Sprintln(d.keepsKey, d.PublicSQLSet, d.OIDCSQLSet, d.OIDCIssuer, d.OIDCAudience, d.runsProvider())
		if got != c.want+"\n" {
			t.Errorf("%v: %s", c, got)
		}
	}
}
