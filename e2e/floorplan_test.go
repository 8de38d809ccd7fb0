package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// floorPlan lists every package, and the packages of this module that its
// non-test files may import. Imports run one way; above all, replication and
// fsm never import each other.
var floorPlan = map[string][]string{
	"cmd/kissvdb":           {"api", "api/access", "api/client", "node", "node/archive", "node/backup", "node/offline", "fsm/event", "fsm/record", "fsm/search", "fsm/sqlite", "fsm/vector", "internal/fault", "cmd/kissvdb/tuning", "cmd/kissvdb/authority", "cmd/kissvdb/bench", "cmd/kissvdb/commands", "cmd/kissvdb/results", "cmd/kissvdb/transfer"},
	"cmd/kissvdb/authority": {},
	"cmd/kissvdb/tuning":    {"node/host", "fsm/vector/memory"},
	"cmd/kissvdb/bench":     {"cmd/kissvdb/results"},
	"cmd/kissvdb/commands":  {"api/client", "cmd/kissvdb/results", "fsm/sqlite"},
	"cmd/kissvdb/results":   {},
	"cmd/kissvdb/transfer":  {"api/client", "cmd/kissvdb/results", "fsm/sqlite", "node/offline"},

	"api":                   {"api/access", "api/hrana", "api/httpd", "node", "node/archive", "node/backup", "fsm", "fsm/state", "fsm/doc", "fsm/vector", "fsm/filter", "fsm/search", "fsm/event", "fsm/record", "internal/fault"},
	"api/hrana":             {"node", "fsm/record", "fsm/sqlite", "internal/fault"},
	"api/httpd":             {"internal/fault"},
	"api/access":            {"fsm/state", "fsm/doc", "fsm/filter", "fsm/record", "internal/fault"},
	"api/client":            {},
	"api/client/sqldriver":  {"api/client"},
	"api/client/clienttest": {"api", "api/client", "node", "fsm/event", "internal/ports"},
	"docs/examples/counter": {"api/client"},

	"node":          {"replication/failpoint", "fsm/cache", "node/backup", "node/host", "replication", "fsm", "fsm/idempotency", "fsm/sqlite", "fsm/sqltx", "fsm/state", "fsm/doc", "fsm/vector", "fsm/filter", "fsm/event", "fsm/record", "internal/durable", "internal/fault"},
	"node/archive":  {"internal/durable", "internal/rawzstd"},
	"node/backup":   {"node/archive", "node/host", "replication", "replication/logpart", "fsm", "internal/fault"},
	"node/host":     {"internal/durable", "internal/fault"},
	"node/nodetest": {"node", "node/archive", "node/offline", "fsm/event", "fsm/record", "internal/fault", "internal/ports"},
	"node/offline":  {"node", "node/archive", "node/host", "replication", "replication/logpart", "replication/replay", "fsm", "fsm/event", "fsm/record", "fsm/sqlite", "fsm/vector"},

	"replication":            {"replication/consensus", "replication/failover", "replication/failpoint", "replication/identity", "replication/logpart", "replication/machine", "replication/membership", "replication/peer", "replication/read", "replication/session", "replication/snapshot", "replication/storage", "replication/task", "replication/write", "internal/fault"},
	"replication/consensus":  {"replication/failpoint", "replication/machine", "replication/peer", "replication/session", "replication/storage", "replication/task", "internal/fault"},
	"replication/election":   {},
	"replication/failover":   {"replication/consensus", "replication/election", "replication/peer", "replication/task", "internal/fault"},
	"replication/failpoint":  {},
	"replication/identity":   {"replication/peer", "replication/storage"},
	"replication/logpart":    {},
	"replication/machine":    {"replication/failpoint", "replication/peer", "replication/session", "replication/storage", "replication/task"},
	"replication/membership": {"replication/consensus", "replication/election", "replication/identity", "replication/machine", "replication/peer", "replication/task", "internal/fault"},
	"replication/peer":       {"replication/task", "internal/fault"},
	"replication/read":       {"replication/consensus", "replication/election", "replication/machine", "replication/peer", "replication/session", "replication/storage", "replication/task", "internal/fault"},
	"replication/replay":     {"replication/consensus", "replication/logpart", "replication/machine", "replication/peer", "replication/session", "replication/storage"},
	"replication/session":    {},
	"replication/snapshot":   {"replication/consensus", "replication/machine", "replication/membership", "replication/storage", "replication/task"},
	"replication/storage":    {"replication/task", "replication/failpoint", "internal/durable", "internal/fault"},
	"replication/task":       {},
	"replication/write":      {"replication/consensus", "replication/machine", "replication/peer", "replication/session", "replication/task", "internal/fault"},

	"fsm":             {"fsm/cache", "internal/durable", "internal/rawzstd", "fsm/sqlite", "fsm/sqltx", "fsm/state", "fsm/doc", "fsm/vector", "fsm/vector/memory", "fsm/event", "fsm/filter", "fsm/idempotency", "fsm/record", "internal/fault"},
	"fsm/sqltx":       {"fsm/sqlite", "fsm/record", "internal/fault"},
	"fsm/sqlite":      {"internal/durable", "fsm/record", "internal/fault"},
	"fsm/state":       {"fsm/filter", "fsm/record", "internal/fault"},
	"fsm/doc":         {"fsm/cache", "fsm/state", "fsm/filter", "fsm/search", "fsm/text", "fsm/record", "internal/fault"},
	"fsm/idempotency": {"fsm/record", "internal/fault"},
	"fsm/event":       {"internal/durable", "fsm/filter", "fsm/record", "internal/fault"},
	"fsm/cache":       {},
	"fsm/filter":      {"fsm/record", "fsm/cache", "fsm/text", "internal/fault"},
	"fsm/search":      {"fsm/cache", "fsm/filter", "fsm/text", "internal/fault"},
	"fsm/text":        {"fsm/cache"},
	"fsm/record":      {"internal/fault"},

	"fsm/vector":            {"fsm/cache", "internal/durable", "fsm/filter", "fsm/search", "fsm/vector/hnsw", "fsm/vector/sq8", "fsm/vector/kernel", "fsm/vector/memory", "fsm/record", "internal/fault"},
	"fsm/vector/hnsw":       {"fsm/vector/sq8", "fsm/vector/kernel", "fsm/vector/memory"},
	"fsm/vector/sq8":        {"fsm/vector/kernel"},
	"fsm/vector/kernel":     {},
	"fsm/vector/memory":     {},
	"fsm/vector/kernel/gen": {},

	"internal/fault":   {},
	"internal/durable": {},
	"internal/rawzstd": {},
	"e2e":              {"replication/failpoint", "internal/ports", "api", "api/client/clienttest", "node"},

	"e2e/mutation": {},

	"internal/ports":   {},
	"internal/testenv": {"fsm/vector/memory"},
	"e2e/check":        {},
	"e2e/corpus":       {},
	"e2e/disk":         {},
	"e2e/simnet":       {},
	"e2e/chaos":        {"api/access", "e2e", "e2e/simnet", "replication/failpoint", "replication/identity", "replication/peer", "internal/ports", "internal/testenv", "e2e/check", "e2e/disk", "cmd/kissvdb/authority", "api", "api/client", "node", "node/archive", "node/offline", "replication/replay", "fsm", "fsm/event"},

	"e2e/benchmarks": {},
	"e2e/compose":    {"api/client"},
	"e2e/large":      {"api/client", "fsm/vector/kernel"},
}

// testImports lists what the tests of a package may import in addition. All may import
// internal/testenv.
var testImports = map[string][]string{
	"fsm/search":           {"e2e/corpus"},
	"fsm/doc":              {"e2e/corpus"},
	"cmd/kissvdb":          {"internal/ports"},
	"cmd/kissvdb/transfer": {"api/client/clienttest", "node", "node/archive"},
	"api":                  {"fsm/sqlite"},
	"api/client":           {"api/client/clienttest", "api", "api/access", "node", "internal/fault", "internal/ports"},
	"api/client/sqldriver": {"api/client/clienttest", "node", "fsm/sqlite"},
	"node":                 {"node/nodetest", "internal/ports"},
	"node/backup":          {"node", "node/nodetest", "node/offline", "fsm/event", "fsm/record"},
	"node/offline":         {"node/nodetest"},
	"api/hrana":            {"node/nodetest"},
	"replication":          {"replication/replay", "internal/ports"},
	"e2e":                  {"replication/failpoint", "api/access", "api/client", "cmd/kissvdb/authority", "cmd/kissvdb/bench", "e2e/corpus", "node/offline", "fsm/record", "internal/fault"},
}

// layer orders the packages by purpose. Whatever floorPlan says, non-test files
// import nothing from a higher layer.
type layer int

const (
	product     layer = iota
	testSupport       // for tests, ours and those of users
	endToEnd          // e2e and below
)

func layerOf(pkg string) layer {
	switch {
	case pkg == "e2e" || strings.HasPrefix(pkg, "e2e/"):
		return endToEnd
	case pkg == "internal/ports" || pkg == "internal/testenv" || strings.HasSuffix(pkg, "test"):
		return testSupport
	}
	return product
}

// topFolders lists the directories in the repository's root, except hidden ones.
// data is left behind by a local cluster and is not in the repository.
var topFolders = []string{"api", "cmd", "data", "docs", "e2e", "fsm", "internal", "node", "replication"}

func TestFloorPlan(t *testing.T) {
	t.Parallel()
	cmd := exec.Command("go", "list", "-json=ImportPath,Imports,TestImports,XTestImports", module+"...")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %s", err, &stderr)
	}
	for decoder := json.NewDecoder(bytes.NewReader(out)); ; {
		var pkg struct {
			ImportPath                         string
			Imports, TestImports, XTestImports []string
		}
		if err := decoder.Decode(&pkg); errors.Is(err, io.EOF) {
			return
		} else if err != nil {
			t.Fatal(err)
		}
		name := strings.TrimPrefix(pkg.ImportPath, module)
		allowed, listed := floorPlan[name]
		if !listed {
			t.Errorf("%s is not in the floor plan", name)
			continue
		}
		for _, dep := range inModule(pkg.Imports) {
			if !slices.Contains(allowed, dep) || layerOf(dep) > layerOf(name) {
				t.Errorf("%s must not import %s", name, dep)
			}
		}
		allowed = slices.Concat(allowed, testImports[name], []string{name, "internal/testenv"})
		for _, dep := range inModule(slices.Concat(pkg.TestImports, pkg.XTestImports)) {
			if !slices.Contains(allowed, dep) {
				t.Errorf("the tests of %s must not import %s", name, dep)
			}
		}
	}
}

// inModule returns the import paths that belong to this module, relative to it.
func inModule(paths []string) (names []string) {
	for _, path := range paths {
		if name, ok := strings.CutPrefix(path, module); ok {
			names = append(names, name)
		}
	}
	return names
}

// TestClientHasNoDependencies: a program that imports the client gets the standard
// library and nothing else.
func TestClientHasNoDependencies(t *testing.T) {
	t.Parallel()
	const client = module + "api/client"
	out, err := exec.Command("go", "list", "-deps", "-f", "{{if not .Standard}}{{.ImportPath}}{{end}}", client).Output()
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Fields(string(out)); len(got) != 1 || got[0] != client {
		t.Errorf("the client depends on %v", got)
	}
}

func TestTopFolders(t *testing.T) {
	entries, err := os.ReadDir("..")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if e.IsDir() && !strings.HasPrefix(e.Name(), ".") && !slices.Contains(topFolders, e.Name()) {
			t.Errorf("folder %s is not in the floor plan", e.Name())
		}
	}
}

// TestPackageMaps checks that the files listed in package comments exist.
func TestPackageMaps(t *testing.T) {
	name := regexp.MustCompile(`\w+\.go\b`)
	maps := 0
	for pkg := range floorPlan {
		paths, err := filepath.Glob(filepath.Join("..", pkg, "*.go"))
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range paths {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			comment, _, _ := strings.Cut("\n"+string(text), "\npackage ")
			for line := range strings.Lines(comment) {
				if !strings.HasPrefix(line, "//\t") {
					continue
				}
				for _, file := range name.FindAllString(line, -1) {
					maps++
					if !slices.Contains(paths, filepath.Join("..", pkg, file)) {
						t.Errorf("the comment of %s names %s, which does not exist", pkg, file)
					}
				}
			}
		}
	}
	if maps == 0 {
		t.Error("no package has a map")
	}
}
