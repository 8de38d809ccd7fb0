package calltypes

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

var seeds = flag.Uint64("seeds", 1, "the number of schemas to generate")

// These are the sizes of one seed.
const (
	tables  = 4
	views   = 3
	queries = 200
	writes  = 20
	states  = 8
)

func TestMain(m *testing.M) { harness.Main(m, 1) }

// A plan is the input of testdata/observe.mjs.
type plan struct {
	URL     string   `json:"url"`
	Key     string   `json:"key"`
	Token   string   `json:"token"`
	States  []string `json:"states"` // scripts that replace all rows
	Queries []string `json:"queries"`
	Writes  []string `json:"writes"`
}

// An application is a generated schema and set on a node.
type application struct {
	*generator
	t      *testing.T
	c      *client.Client
	plan   plan
	schema []string
	texts  map[string]string
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestDeclaredTypesCoverValues(t *testing.T) {
	if _, err := exec.LookPath("node"); err != nil && os.Getenv("CI") == "" {
		t.Skip("node is not installed")
	}
	for seed := range *seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			a := generate(t, seed)
			a.compare(a.deploy(), a.observe())
		})
	}
}

// startNode returns the URL of a cluster of one node that has SQL and an API key.
func startNode(t *testing.T) string {
	cluster := harness.NewProcesses(t, 1, "--sqlite-enabled")
	node := cluster.Nodes()[0]
	node.Key = harness.APIKey
	node.AddEnv("RUSTKISS_API_KEY=" + harness.APIKey)
	cluster.Start()
	return node.URL
}

func generate(t *testing.T, seed uint64) *application {
	url := startNode(t)
	c, err := client.Open(client.Config{Endpoints: []string{url}, APIKey: harness.APIKey})
	must(t, err)
	t.Cleanup(c.Close)
	a := &application{generator: &generator{Rand: rand.New(rand.NewPCG(seed, 0))}, t: t, c: c, texts: map[string]string{}}
	a.plan = plan{URL: url, Key: harness.APIKey, Token: strings.TrimSpace(a.run("token", "--subject", "ann", "--sql-set", "app"))}
	for i := range tables {
		a.define(a.createTable(fmt.Sprint("t", i)))
	}
	for len(a.sources) < tables+views {
		q, name := a.query(nil, 3, 1), fmt.Sprint("v", len(a.sources))
		if !strings.Contains(q.sql, ":p") && a.compiles(q.sql) {
			q.columns = a.names(3)
			a.define(fmt.Sprintf("CREATE VIEW %s (%s) AS %s", name, strings.Join(q.columns, ", "), q.sql))
			a.sources = append(a.sources, relation{name, q.columns})
		}
	}
	a.plan.Queries = a.addTexts(queries, func() string { return a.query(nil, 0, 1+a.IntN(2)).sql })
	a.plan.Writes = a.addTexts(writes, a.write)
	for i := range states {
		var script []string
		for _, table := range a.tables {
			script = append(script, "DELETE FROM "+table.sql)
			for range min(i, a.IntN(5)) {
				script = append(script, a.insert(table))
			}
		}
		a.plan.States = append(a.plan.States, strings.Join(script, ";\n"))
	}
	return a
}

func (a *application) run(args ...string) string {
	cmd := exec.CommandContext(a.t.Context(), harness.Program(a.t), args...)
	cmd.Env = append(cmd.Environ(), "RUSTKISS_API_KEY="+harness.APIKey)
	return harness.Output(a.t, cmd)
}

func (a *application) define(sql string) {
	_, err := a.c.Exec(a.t.Context(), sql)
	must(a.t, err)
	a.schema = append(a.schema, sql)
}

func (a *application) compiles(sql string) bool {
	_, err := a.c.Script(a.t.Context(), "EXPLAIN QUERY PLAN "+sql, client.Named{"p": nil})
	if !errors.Is(err, client.ErrSQLite) {
		must(a.t, err)
	}
	return err == nil
}

// addTexts adds n texts that compile, and returns their names.
func (a *application) addTexts(n int, next func() string) (names []string) {
	for len(names) < n {
		if sql := next(); a.compiles(sql) {
			name := fmt.Sprint("call", len(a.texts))
			a.texts[name], names = sql, append(names, name)
		}
	}
	return names
}

var (
	declaredCall   = regexp.MustCompile(`(?ms)^  (call\d+): \{$(.*?)^  \};$`)
	declaredColumn = regexp.MustCompile(`(?m)^      (\w+|".*"): (.*);$`)
)

// deploy deploys the set, and returns the declared types by call and column.
func (a *application) deploy() map[string]map[string][]string {
	var set bytes.Buffer
	for name, sql := range a.texts {
		fmt.Fprintf(&set, "-- name: %s\n%s;\n", name, sql)
	}
	dir := a.t.TempDir()
	must(a.t, os.CopyFS(dir, fstest.MapFS{"statements/app.sql": {Data: set.Bytes()}}))
	path := filepath.Join(dir, "calls.d.ts")
	a.run("deploy", dir, "--types", path, "--endpoints", a.plan.URL)
	file, err := os.ReadFile(path)
	must(a.t, err)
	declared := map[string]map[string][]string{}
	for _, call := range declaredCall.FindAllStringSubmatch(string(file), -1) {
		declared[call[1]] = map[string][]string{}
		for _, column := range declaredColumn.FindAllStringSubmatch(call[2], -1) {
			name := column[1]
			if name[0] == '"' {
				must(a.t, json.Unmarshal([]byte(name), &name))
			}
			declared[call[1]][name] = strings.Split(column[2], " | ")
		}
	}
	return declared
}

// observe returns the types that have arrived, by call and column.
func (a *application) observe() (seen map[string]map[string]map[string]bool) {
	input, err := json.Marshal(a.plan)
	must(a.t, err)
	cmd := exec.CommandContext(a.t.Context(), "node", harness.Path("e2e/calltypes/testdata/observe.mjs"))
	cmd.Stdin = bytes.NewReader(input)
	must(a.t, json.Unmarshal([]byte(harness.Output(a.t, cmd)), &seen))
	return seen
}

// compare checks that the declared types cover all that has arrived, and that many of them are no wider.
func (a *application) compare(declared map[string]map[string][]string, seen map[string]map[string]map[string]bool) {
	var columns, exact int
	for name, row := range seen {
		if len(row) != len(declared[name]) {
			a.t.Errorf("%s\nhas the columns %v, but is declared with %v", a.texts[name], row, declared[name])
		}
		for column, types := range row {
			want := declared[name][column]
			for got := range types {
				if !slices.Contains(want, got) {
					a.t.Errorf("%s\nreturns %s in the column %s, which is declared as %v", a.texts[name], got, column, want)
				}
			}
			columns++
			if len(types) == len(want) {
				exact++
			}
		}
	}
	a.t.Logf("%d calls have returned %d columns, of which %d have had all their declared types", len(seen), columns, exact)
	if len(seen) < queries/2 || exact < columns/5 {
		a.t.Error("too few calls have returned rows, or the types are too wide")
	}
	if a.t.Failed() {
		a.t.Logf("the schema is:\n%s", strings.Join(a.schema, ";\n"))
	}
}
