package main

import (
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// dataSet names the vectors that are searched.
const dataSet = "glove100"

// size scales the measurements. The text of the pages assumes fullSize.
type size struct {
	runs      int // how often most measurements are repeated
	failovers int
	duration  time.Duration // the length of each run under load
	overload  time.Duration // the length of each overload, and of each load beside the bystanders
	keys      int
	megabytes int // the amount of data for BenchmarkDiskWrites
}

var (
	fullSize = size{runs: 3, failovers: 5, duration: 1500 * time.Millisecond, overload: 10 * time.Second,
		keys: 100_000, megabytes: 100}
	quickSize = size{runs: 1, failovers: 1, duration: 500 * time.Millisecond, overload: time.Second,
		keys: 1000, megabytes: 2}
)

// table is a table in one of the pages. It has the name of its template in tables.tmpl, and the commands
// that measure it.
type table struct {
	name     string
	needs    string // the path of a required data set file, if any
	commands []command
}

// uses reports whether path appears in the arguments or the environment of any of the table's commands.
func (t table) uses(path string) bool {
	return slices.ContainsFunc(t.commands, func(c command) bool {
		return slices.ContainsFunc(slices.Concat(c.args, c.env), func(s string) bool { return strings.HasSuffix(s, path) })
	})
}

// builds returns the commands that compile the programs needed by tables into the directory bin.
func builds(bin string, tables []table) []command {
	var needed []command
	add := func(program, dir string, args ...string) {
		path := filepath.Join(bin, program)
		if slices.ContainsFunc(tables, func(t table) bool { return t.uses(path) }) {
			needed = append(needed, command{dir: dir, args: append(args, "-o", path)})
		}
	}
	add("kissvdb", "cmd/kissvdb", "go", "build")
	add("peers", "e2e/benchmarks/peers", "go", "build")
	add("hnswlib", "e2e/benchmarks/hnswlib", "g++", "-O3", "-march=native", "-std=c++17", "bench.cc")
	add("textpeers", "e2e/benchmarks/textpeers", "g++", "-O2", "-std=c++17", "bench.cc", "-lxapian", "-lsqlite3")
	for _, pkg := range []string{
		"e2e/benchmarks/speed", "e2e/thirdparty/drivers", "e2e/thirdparty/models", "fsm/doc", "fsm/vector/hnsw",
	} {
		add(filepath.Base(pkg)+".test", pkg, "go", "test", "-c", "-vet=off")
	}
	return needed
}

// plan returns the tables of the pages, each with the commands that measure it. The table that
// describes the machine is not included.
func plan(bin string, in inputs, s size) []table {
	p := programs{inputs: in, bin: bin, size: s}
	textCache := p.text("^BenchmarkTextCache$", 1)
	textCache.fillsCache = true
	vectorFile := filepath.Join(in.vectors, dataSet+".base.vf32")
	return []table{
		{"keys", "", []command{p.peers("load", s.runs, s.keys)}},
		{"libraries", "", []command{p.peers("libraries", s.runs, s.keys)}},
		{"cost", "", []command{
			p.bench("e2e/benchmarks/speed", "^BenchmarkPut$/clients=1$", s.runs, times(s.keys/50)),
			p.bench("e2e/benchmarks/speed", "^BenchmarkPut$/clients=(64|256)$", s.runs, times(s.keys*3/10)),
		}},
		{"contention", "", []command{p.cluster("^BenchmarkContention$", s.runs, s.keys)}},
		{"locks", "", []command{p.peers("lock", s.runs, 0)}},
		{"leases", "", []command{p.cluster("^BenchmarkLeases$", 1, s.keys)}},
		{"sql", "", []command{p.cluster("^BenchmarkSQL$", s.runs, s.keys)}},
		{"transaction", "", []command{p.drivers("^BenchmarkTransactions$")}},
		{"rows", "", []command{p.drivers("^BenchmarkRows$")}},
		{"queries", "", []command{p.drivers("^BenchmarkQueries$")}},
		{"sets", "", []command{p.cluster("^BenchmarkSets$", 2*s.runs-1, s.keys)}},
		{"beside", "", []command{p.cluster("^BenchmarkBeside$", s.runs, s.keys)}},
		{"files", "", []command{p.cluster("^BenchmarkFiles$", s.runs, s.keys)}},
		{"documents", "", []command{
			p.bench("fsm/doc", "^BenchmarkFind$/^(unique|common|range_wide)$", s.runs, "200x"),
			p.bench("fsm/doc", "^BenchmarkSort$/^(different_numbers|of_one_in_500)$", s.runs, "200x"),
			p.bench("fsm/doc", "^BenchmarkFirst(Find|Sort)$", s.runs, "2x"),
			p.bench("fsm/doc", "^BenchmarkWrite$", s.runs, times(s.keys/2)),
		}},
		{"finds", "", []command{p.drivers("^BenchmarkFinds$")}},
		{"rules", "", []command{p.cluster("^BenchmarkRules$", s.runs, s.keys/5)}},
		{"text", "", []command{textCache, p.text("^BenchmarkText$", s.runs)}},
		{"ranking", filepath.Join(in.cranfield, "docs.jsonl"), []command{p.text("^BenchmarkRanking$", 1)}},
		{"hnswlib", vectorFile, []command{
			p.hnswlib(),
			p.bench("fsm/vector/hnsw", "^BenchmarkBuild$/"+dataSet+"/workers=1$", 1, "1x"),
			p.bench("fsm/vector/hnsw", "^BenchmarkSearch$/"+dataSet, s.runs, "1x"),
		}},
		{"embeddings", "", []command{p.bench("fsm/vector/hnsw", "^BenchmarkSearch$/^synth", s.runs, "3x")}},
		{"vectors", vectorFile, []command{p.cluster("^BenchmarkVectors$", s.runs, s.keys)}},
		{"stores", vectorFile, []command{p.realModels("^BenchmarkStores$")}},
		{"ask", "", []command{p.cluster("^BenchmarkAsk$/^(uploads|embedded)$", 1, s.keys)}},
		{"backlog", "", []command{p.cluster("^BenchmarkBacklog$", 1, s.keys)}},
		{"indexing", filepath.Join(in.models, "weights"), []command{p.realModels("^BenchmarkIndexing$")}},
		{"quality", filepath.Join(in.questions, "hotel"), []command{p.realModels("^BenchmarkQuality$/^designed$")}},
		{"answers", filepath.Join(in.questions, "stackfaq"), []command{p.realModels("^BenchmarkQuality$/^others$")}},
		{"streams", "", []command{p.cluster("^BenchmarkStreams$", s.runs, s.keys)}},
		{"live", "", []command{p.live("live")}},
		{"viewers", "", []command{p.live("viewers")}},
		{"owners", "", []command{p.live("owners")}},
		{"users", "", []command{p.cluster("^BenchmarkUsers$", s.runs, s.keys)}},
		{"visitors", "", []command{p.live("visitors", option("keys", 10*s.keys))}},
		{"gates", "", []command{p.cluster("^BenchmarkGates$", s.runs, s.keys)}},
		{"memory", "", []command{p.cluster("^BenchmarkMemory$", 1, s.keys)}},
		{"resident", "", []command{p.peers("memory", 1, 50*s.keys)}},
		{"disk", "", []command{p.cluster("^BenchmarkDiskWrites$/^(keys|rows)$", 1, s.keys)}},
		{"failover", "", []command{p.peers("failover", s.failovers, 0)}},
		{"network", "", []command{p.peers("network", s.runs, 0)}},
		{"overload", "", []command{p.overload()}},
		{"bystanders", "", []command{p.bystanders()}},
		{"uploads", "", []command{p.peers("uploads", s.runs, 0)}},
		{"recovery", "", []command{p.cluster("^BenchmarkRecovery$", s.runs, 5*s.keys)}},
	}
}
