package upgrade

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/release"
	"github.com/kissvdb/kissvdb/e2e/harness/sets"
	"github.com/kissvdb/kissvdb/e2e/harness/wan"
)

// apidiff reports the incompatible changes of a Go package.
const apidiff = "golang.org/x/exp/cmd/apidiff@v0.0.0-20261211212107-2c960c75c82f"

// TestRelease checks that programs and clusters of the last release work with this version.
func TestRelease(t *testing.T) {
	before, now := release.BuildLast(t), release.Build(t, harness.Root())

	for name, list := range map[string]func(*testing.T, release.Tree) []string{
		"commands": listCommands, "routes": listRoutes, "Python": listPython, "JavaScript": listJavaScript,
	} {
		t.Run(name, func(t *testing.T) {
			promised, offered := list(t, before), list(t, now)
			if len(promised) < 100 {
				t.Fatalf("too little was found: %q", promised)
			}
			for _, fact := range promised {
				if !slices.Contains(offered, fact) {
					t.Errorf("is gone: %s", fact)
				}
			}
		})
	}
	t.Run("Go", func(t *testing.T) {
		for _, pkg := range []string{"./api/client", "./api/client/clienttest", "./api/client/sqldriver"} {
			exported := filepath.Join(t.TempDir(), "exported")
			harness.Output(t, exec.Command("go", "-C", before.Source, "run", apidiff, "-w", exported, pkg))
			if changes := harness.Output(t, exec.Command("go", "-C", now.Source, "run", apidiff, "-incompatible", exported, pkg)); changes != "" {
				t.Errorf("%s:\n%s", pkg, changes)
			}
		}
	})
	t.Run("calls of a set", func(t *testing.T) { callUnderLeaderOf(t, before, now) })
	t.Run("large writes", func(t *testing.T) { writeLargeValues(t, before, now) })
	t.Run("expected rows", func(t *testing.T) { expectRows(t, before) })
	t.Run("update under its client", func(t *testing.T) { update(t, before, now, before, 0) })
	t.Run("update under this client", func(t *testing.T) { update(t, before, now, now, 0) })
	t.Run("update of distant nodes", func(t *testing.T) { update(t, before, now, now, 80*time.Millisecond, "-large=100000") })
	t.Run("requests during an update", func(t *testing.T) { requestsDuringUpdate(t, before, now) })
	t.Run("tests of its clients", func(t *testing.T) { runClientTests(t, before, now) })
}

// runClientTests runs the tests of one version's clients and drivers against the nodes of another version.
// These tests start nodes in-process, so it merges the two source trees. The examples in docs belong to the clients, and
// the clients keep their own version of the internal packages that they share with the nodes. The tests of 0.9.0 provoke
// errors with values of 3 MB, which record format 16 stores, so they get values of 9 MB. They also predate Node.js 26,
// whose dispatcher has another symbol, and Go 1.27, whose JSON decoder needs a pipe with a buffer. Their gateways get
// testenv.WithWholeBody, so that they cut no live query off.
func runClientTests(t *testing.T, clients, nodes release.Tree) {
	const join = `cp -r "$1"/{go.mod,go.sum,api,e2e,fsm,internal,node,replication} "$2"
		rm -r "$2"/{api/client,e2e/clients,e2e/sqldriver}
		cp -r "$0/api/client" "$2/api"
		sed -i -E 's/\b3(_?000_?000)\b/9\1/' "$2/api/client/python/test_dbapi.py"
		sed -i 's/globalDispatcher\.1/globalDispatcher.2/' "$2"/api/client/js/{kissvdb.js,http.test.js}
		cp -r "$0/docs" "$2"
		cp -r "$0"/e2e/{clients,sqldriver} "$2/e2e"
		sed -i 's/stdout, out := io.Pipe()/stdout, out, _ := os.Pipe()/' "$2/e2e/clients/cases_test.go"
		sed -i -e '/internal\/ports"$/{p;s/ports/testenv/}' -e 's/\(intercept(w, r, \)proxy)/\1testenv.WithWholeBody(proxy))/' \
			-e 's/proxy\.ServeHTTP/testenv.WithWholeBody(proxy).ServeHTTP/' "$2/e2e/clients/gateway_test.go"
		cp testdata/awaitleader_test.go "$2/e2e/clients"
		mkdir "$2/internal/ofclients"
		cp -r "$0"/internal/{quickjson,sqltext} "$2/internal/ofclients"
		find "$2/api/client" -name '*.go' -exec sed -i -E 's,internal/(quickjson|sqltext)",internal/ofclients/\1",' {} +`
	joined := t.TempDir()
	harness.Output(t, exec.Command("bash", "-e", "-c", join, clients.Source, nodes.Source, joined))
	harness.Output(t, exec.Command("go", "-C", joined, "test", "-vet=off", "./e2e/clients", "./e2e/sqldriver"))
}

// expectRows checks that a node of version v does not silently ignore the current client's ExpectRows, even
// if it does not support that option.
func expectRows(t *testing.T, v release.Tree) {
	cluster := harness.NewProcesses(t, 1, "--sqlite-enabled")
	cluster.Nodes()[0].SetProgram(v.Program())
	cluster.Start()
	c, err := client.Open(client.Config{Endpoints: []string{cluster.Nodes()[0].URL}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx := harness.RequestContext(t)
	if _, err := c.Exec(ctx, "CREATE TABLE t(a)"); err != nil {
		t.Fatal(err)
	}
	const insert, two = "INSERT INTO t VALUES (1)", client.ExpectRows(2)
	var tx client.Tx
	tx.Exec(insert, two)
	_, one := c.Exec(ctx, insert, two)
	_, several := c.ExecAll(ctx, client.Statement{SQL: insert, Params: []any{two}})
	for i, err := range []error{one, several, c.Commit(ctx, &tx)} {
		if !errors.Is(err, client.ErrInvalidArgument) && !errors.Is(err, client.ErrRowsMismatch) {
			t.Errorf("request %d: %v", i, err)
		}
	}
	if rows, err := c.Query(ctx, "SELECT a FROM t"); err != nil || len(rows.Rows) > 0 {
		t.Errorf("the table has %v; %v", rows, err)
	}
}

// update tests a rolling upgrade: it replaces the nodes of a cluster one by one with another version.
// Meanwhile the program e2e/compose writes data and checks the stream. The nodes must have equal data in
// every mix of versions, and under a leader of either version. Both versions write to the continuous backup,
// and a restore from that backup must yield all data.
//
// The parameters writer and writerFlags are the version and the flags of e2e/compose. roundTrip is the
// simulated round-trip time between the nodes.
func update(t *testing.T, from, to, writer release.Tree, roundTrip time.Duration, writerFlags ...string) {
	backup := t.TempDir() + "/"
	c := harness.NewProcesses(t, 3, "--sqlite-enabled", "--backup-to", backup)
	if roundTrip > 0 {
		c.Separate(wan.Shape{RoundTrip: roundTrip})
	}
	var urls []string
	nodes := map[string]*harness.Client{}
	for _, p := range c.Nodes() {
		p.SetProgram(from.Program())
		urls, nodes[p.ID] = append(urls, p.URL), p.Client
	}
	c.Start()
	var report bytes.Buffer
	work := exec.CommandContext(t.Context(), filepath.Join(writer.Bin, "compose"), slices.Concat(writerFlags, urls)...)
	work.Stdout, work.Stderr = &report, &report
	if err := work.Start(); err != nil {
		t.Fatal(err)
	}
	admin := func(args ...string) string {
		cmd := exec.Command(to.Program(), args...)
		cmd.Env = []string{"KISSVDB_ENDPOINTS=" + strings.Join(urls, ",")}
		return harness.Output(t, cmd)
	}
	writeUnder := func(leader *harness.Process) {
		admin("cluster", "lead", leader.ID)
		var first uint64
		clienttest.WaitFor(t, "writes under "+leader.ID, func() error {
			offset, err := leader.Do(harness.RequestContext(t), "GET", "/v1/state?limit=1", nil, nil)
			if first == 0 {
				first = offset
			}
			if err == nil && offset < first+100 {
				err = harness.ErrNotYet
			}
			return err
		})
		admin("verify")
	}
	writeUnder(c.Nodes()[0])
	for i, p := range c.Nodes() {
		c.Replace(p, to.Program())
		writeUnder(p)
		writeUnder(c.Nodes()[(i+1)%len(c.Nodes())])
	}
	_ = work.Process.Signal(syscall.SIGTERM)
	if err := work.Wait(); err != nil {
		t.Fatalf("%v: %s", err, &report)
	}
	t.Log(&report)

	harness.CompareNodes(t, nodes)
	// This also checks that no node has halted because its data diverged, since such a node is not ready.
	c.WaitReady()
	c.CheckNeverRebuilt(t)
	_, last, err := c.Leader().Set(harness.RequestContext(t), "last", "write")
	if err != nil {
		t.Fatal(err)
	}
	c.Leader().Stop()
	admin("restore", backup, "--to", fmt.Sprint(last), "--data-dir", t.TempDir())
}

// listCommands lists the commands, with the flags and variables that their help names.
func listCommands(t *testing.T, v release.Tree) (facts []string) {
	command := regexp.MustCompile(`(?m)^  ([a-z]+(?: [a-z]+)?)  `)
	option := regexp.MustCompile(`(?m)^ {2,6}(?:-\w, )?--[\w\[\]-]+|\$[A-Z_0-9]+`)
	for _, match := range command.FindAllStringSubmatch(harness.Output(t, exec.Command(v.Program(), "--help")), -1) {
		facts = append(facts, match[1])
		help := harness.Output(t, exec.Command(v.Program(), append(strings.Fields(match[1]), "--help")...))
		for _, name := range strings.Fields(strings.Join(option.FindAllString(help, -1), " ")) {
			facts = append(facts, match[1]+" "+name)
		}
	}
	return facts
}

// listRoutes lists the routes of openapi.yaml, with their parameters and the JSON fields of their bodies.
func listRoutes(t *testing.T, v release.Tree) (facts []string) {
	text, err := os.ReadFile(filepath.Join(v.Source, "api/openapi.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	spec, err := openapi3.NewLoader().LoadFromData(bytes.ReplaceAll(text, []byte("x-oneOf:"), []byte("oneOf:")))
	if err != nil {
		t.Fatal(err)
	}
	// Only prose describes this type, because generated clients would ask for it.
	if strings.Contains(spec.Paths.Value("/v1/sql/query").Post.Description, "application/x-ndjson") {
		facts = append(facts, "POST /v1/sql/query 200 application/x-ndjson ")
	}
	for path, item := range spec.Paths.Map() {
		for method, op := range item.Operations() {
			route := method + " " + path
			facts = append(facts, route, route+" is "+op.OperationID)
			for _, p := range slices.Concat(item.Parameters, op.Parameters) {
				facts = append(facts, members(route+" "+p.Value.In+" "+p.Value.Name, p.Value.Schema, 0)...)
			}
			bodies := map[string]openapi3.Content{}
			if op.RequestBody != nil {
				bodies["takes"] = op.RequestBody.Value.Content
			}
			for status, response := range op.Responses.Map() {
				bodies[status] = response.Value.Content
			}
			for use, content := range bodies {
				for mediaType, body := range content {
					facts = append(facts, members(route+" "+use+" "+mediaType+" ", body.Schema, 0)...)
				}
			}
		}
	}
	return facts
}

// members returns name, followed by the fields and enum values of the schema ref, each prefixed with name.
func members(name string, ref *openapi3.SchemaRef, depth int) []string {
	facts := []string{name}
	// Limit the depth, because schemas can be recursive.
	if ref == nil || depth > 6 {
		return facts
	}
	s := ref.Value
	for _, value := range s.Enum {
		facts = append(facts, fmt.Sprint(name, "=", value))
	}
	for _, part := range slices.Concat(s.AllOf, s.AnyOf, s.OneOf, openapi3.SchemaRefs{s.Items}) {
		facts = append(facts, members(name, part, depth+1)...)
	}
	for member, schema := range s.Properties {
		facts = append(facts, members(name+"."+member, schema, depth+1)...)
	}
	return facts
}

func listPython(t *testing.T, v release.Tree) []string {
	return strings.Split(harness.Output(t, exec.Command("python3", "testdata/names.py", filepath.Join(v.Source, "api/client/python"))), "\n")
}

func listJavaScript(t *testing.T, v release.Tree) []string {
	cmd := exec.Command("node", "testdata/names.cjs", filepath.Join(v.Source, "api/client/js/kissvdb.d.ts"))
	// Debian installs TypeScript in this directory.
	cmd.Env = append(os.Environ(), "NODE_PATH=/usr/share/nodejs")
	return strings.Split(harness.Output(t, cmd), "\n")
}

// writeLargeValues sends large and small puts through all nodes, under a leader of each version. It then rolls the
// upgraded node back, so that the final comparison of the nodes reads its events with the earlier version.
func writeLargeValues(t *testing.T, before, now release.Tree) {
	c := harness.NewProcesses(t, 3)
	for _, p := range c.Nodes() {
		p.SetProgram(before.Program())
	}
	c.Start()
	upgraded := c.Followers()[0]
	c.Replace(upgraded, now.Program())
	write := func() {
		var writers sync.WaitGroup
		for i := range 48 {
			writers.Go(func() {
				for _, value := range []string{harness.RandomText(100_000), "small", harness.RandomText(6000)} {
					if _, _, err := c.Nodes()[i%3].Set(harness.RequestContext(t), fmt.Sprint(i), value); err != nil {
						t.Error(err)
					}
				}
			})
		}
		writers.Wait()
	}
	write()
	harness.MustDo(t, upgraded.Client, http.MethodPost, "/v1/cluster/leader", map[string]string{"id": upgraded.ID}, nil)
	write()
	c.Replace(upgraded, before.Program())
}

// callUnderLeaderOf runs calls in a cluster whose other nodes, including the leader, have version v.
func callUnderLeaderOf(t *testing.T, v, now release.Tree) {
	c := harness.NewProcesses(t, 3, "--sqlite-enabled", "--api-key", harness.APIKey)
	for _, p := range c.Nodes() {
		p.SetProgram(v.Program())
		p.Key = harness.APIKey
	}
	c.Start()
	upgraded := c.Followers()[0]
	c.Replace(upgraded, now.Program())
	sets.CallBehindMigrations(t, upgraded)
}
