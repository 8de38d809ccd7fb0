package main

import (
	"errors"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/e2e/requests/grammar"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

func TestMain(m *testing.M) { testenv.Main(m, 1) }

func load(t *testing.T) *grammar.Grammar {
	t.Helper()
	rules, err := grammar.Load()
	if err != nil {
		t.Fatal(err)
	}
	return rules
}

func TestSeeds(t *testing.T) {
	rules, seeds := load(t), testenv.Sample[uint64](4, 16)
	if testing.Short() {
		seeds = 2
	}
	var total tally
	for seed := range seeds {
		if grammar.Heavy(seed) {
			continue
		}
		done, err := run(t.TempDir(), generate(rules, seed), io.Discard)
		if err != nil {
			t.Errorf("go run ./e2e/requests --seed %d --seeds 1\n%v", seed, err)
		}
		total.add(done)
	}
	if total.Accepted < total.Requests/4 {
		t.Errorf("the grammar has lost touch with the API: %s", total)
	}
}

func TestSeedDeterminesSteps(t *testing.T) {
	if !slices.Equal(generate(load(t), 4), generate(load(t), 4)) {
		t.Error("a seed has two different lists of steps")
	}
}

// TestPlainSQLiteAgrees checks that the comparison with plain SQLite raises no false alarm for requests
// that the node rightly refuses.
func TestPlainSQLiteAgrees(t *testing.T) {
	const script = "key POST /v1/sql/exec @Content-Type:application/sql "
	for name, scripts := range map[string][]string{
		"a shadow table":       {"CREATE VIRTUAL TABLE f USING fts5(a)", "CREATE TABLE IF NOT EXISTS f_config(a)"},
		"COMMIT without BEGIN": {"CREATE TABLE t(a)", "INSERT INTO t VALUES(1); /* ; */ COMMIT"},
		"a deep expression":    {"SELECT «499:1+»1", "SELECT «1000:1+»1"},
		"a deep column":        {"CREATE TABLE u(a, d AS («499:1+»1))", "DROP TABLE missing"},
		"a function at the limit": {
			"CREATE TABLE u(a, d AS (CAST('«158 ann*»' AS BLOB) GLOB CAST('«316 ann*»' AS BLOB)) STORED NOT NULL)",
			"«186;INSERT INTO u(a) VALUES(0)»",
		},
		"many terms": {"«499:SELECT § UNION ALL »SELECT 0", "«500:SELECT § UNION ALL »SELECT 0"},
	} {
		steps := grammar.Steps(script + strings.Join(scripts, "\n"+script))
		if done, err := run(t.TempDir(), steps, io.Discard); err != nil || done.Accepted != 1 {
			t.Errorf("%s: got %s, %v; want one accepted request and no failure", name, done, err)
		}
	}
}

func TestWatchdogReportsHang(t *testing.T) {
	var stop atomic.Bool
	defer stop.Store(true)
	spin := func() error {
		for !stop.Load() {
			cpuTime()
		}
		return nil
	}
	block := func() error {
		<-t.Context().Done()
		return nil
	}
	for name, err := range map[string]error{
		"a deadlock": (&watchdog{maxCPU: time.Hour, maxWait: time.Millisecond}).watch(block),
		"a loop":     (&watchdog{maxCPU: time.Millisecond, maxWait: time.Hour}).watch(spin),
	} {
		var f *failure
		if !errors.As(err, &f) || !strings.Contains(f.Detail, t.Name()) {
			t.Errorf("%s: got %v, want a failure with the stacks", name, err)
		}
	}
}

func TestSearchOfAVisitorEndsOnTime(t *testing.T) {
	steps := grammar.Steps(`key POST /v1/sql/exec @Content-Type:application/sql CREATE VIRTUAL TABLE f USING fts5(x); ` +
		`INSERT INTO f VALUES('«131 the pump»'); CREATE TABLE kissvdb_statements(set_name, name, sql, PRIMARY KEY(set_name, name)); ` +
		`INSERT INTO kissvdb_statements VALUES('app', 'search', 'SELECT snippet(f, 0, 1, 2, 3, 10) FROM f(:q)')
visitor POST /v1/sql/query {"sql":"CALL search","params":{"q":"the"}}
visitor POST /v1/sql/query {"sql":"CALL search","params":{"q":"«200 the»"}}`)
	if done, err := run(t.TempDir(), steps, io.Discard); err != nil || done.Accepted != 2 {
		t.Errorf("got %s, %v; want the last search to be refused in time", done, err)
	}
}
