package live

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/requests/grammar"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

var (
	duration  = flag.Duration("duration", 0, "how long to start further seeds")
	firstSeed = flag.Uint64("seed", 1, "the first seed")
)

func TestMain(m *testing.M) { testenv.Main(m, 2) }

// TestResults checks live queries on one node, whose connections may never break.
func TestResults(t *testing.T) {
	forSeeds(t, 2, func(t *testing.T, seed uint64) {
		r := start(t, seed, oneNode)
		r.rounds(28)
		r.personalize()
	})
}

// TestResultsInMemory is like TestResults for a node whose database has no file, and therefore no WAL.
func TestResultsInMemory(t *testing.T) {
	forSeeds(t, 1, func(t *testing.T, seed uint64) { start(t, seed, inMemory).rounds(30) })
}

// A setup is a kind of cluster.
type setup struct {
	nodes    int
	inMemory bool
}

var oneNode, threeNodes, inMemory = setup{nodes: 1}, setup{nodes: 3}, setup{nodes: 1, inMemory: true}

// forSeeds runs test with at least the given number of seeds, and then with further seeds for -duration.
func forSeeds(t *testing.T, least uint64, test func(t *testing.T, seed uint64)) {
	t.Parallel()
	began := time.Now()
	for seed := *firstSeed; seed < *firstSeed+least || time.Since(began) < *duration; seed++ {
		if !t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { test(t, seed) }) {
			return
		}
	}
}

// A run is one seed on its own cluster. Only the goroutine of the test uses it.
type run struct {
	t       *testing.T
	random  *rand.Rand
	sql     *grammar.Generator
	cluster *harness.Cluster
	nodes   []*harness.Member
	db      *client.Client

	// victim is the node that is dead or cut off, or nil.
	victim *harness.Member
	logs   map[string]*nodeLog // by node id

	// auditInterval is short in every other seed, so that audits run between the writes. Otherwise it is zero.
	auditInterval time.Duration

	queries       []query
	subscriptions []*subscription
	history       history
	trace         []string // the writes and faults so far
	counts        struct{ writes, refused, results, errors, breaks, audits int }
}

// startEmpty starts a cluster without tables.
func startEmpty(t *testing.T, seed uint64, s setup) *run {
	r := &run{t: t, random: rand.New(rand.NewPCG(seed, 1)), logs: map[string]*nodeLog{}}
	r.auditInterval = time.Duration(seed%2) * 400 * time.Millisecond
	rules, err := grammar.Parse(os.DirFS("testdata"))
	r.must(err)
	r.sql = rules.Generator(seed)
	r.cluster = harness.Start(t, s.nodes, r.options(s))
	r.nodes = r.cluster.Running()
	for _, m := range r.nodes {
		m.Key = apiKey
	}
	r.db, err = client.Open(client.Config{Endpoints: []string{r.nodes[0].URL}, APIKey: apiKey, WaitForNodes: true})
	r.must(err)
	t.Cleanup(r.finish)
	return r
}

// start starts a cluster, creates the schema of the seed, and subscribes to its queries.
func start(t *testing.T, seed uint64, s setup) *run {
	r := startEmpty(t, seed, s)
	r.must(r.writeBatch(r.db, r.generate("schema")))
	r.generateQueries()
	r.observe()
	for i, result := range r.history.latest().results {
		if result.failure != "" {
			t.Fatalf("%s: %s", r.queries[i].SQL, result.failure)
		}
	}
	r.generateSubscriptions()
	r.settle()
	return r
}

func (r *run) finish() {
	for _, s := range r.subscriptions {
		s.close()
	}
	r.db.Close()
	if r.t.Failed() {
		r.t.Log("the steps were:\n" + strings.Join(r.trace, "\n"))
	}
	r.t.Logf("%+v", r.counts)
}

// rounds alternates n times between a few writes and waiting for their results. In each round, one subscription resumes
// on a random node.
func (r *run) rounds(n int) {
	for range n {
		for range 1 + r.random.IntN(3) {
			r.write()
		}
		choose(r.random, r.subscriptions).close()
		r.settle()
	}
}

// personalize gives every call a text whose runs the users share, and then a text that depends on the user. No connection
// closes in between, so each has to leave the runs of the other user.
func (r *run) personalize() {
	for _, text := range []string{"SELECT :n AS shared", "SELECT :_sub AS personal"} {
		sql := fmt.Sprintf("REPLACE INTO kissvdb_statements SELECT 'app', 'c' || value, '%s' || value FROM generate_series(1, %d)",
			text, calls)
		r.tracef("%s;", sql)
		r.must(r.writeBatch(r.db, []string{sql}))
		r.observe()
		r.settle()
	}
}

// settle waits until all subscriptions have the latest results, except for the subscriptions on the victim.
func (r *run) settle() {
	for _, s := range r.subscriptions {
		s.catchUp()
	}
	r.checkAudits()
}

// checkAudits fails if a result has arrived only because an audit has repaired it.
func (r *run) checkAudits() {
	audits := 0
	for _, m := range r.nodes {
		if m == r.victim {
			continue
		}
		metrics := m.Succeed(http.MethodGet, "/v1/metrics", "", "Authorization", "Bearer "+apiKey).Text
		if !strings.Contains(metrics, "\nkissvdb_sql_live_missed_updates_total 0\n") {
			r.t.Fatalf("an audit on %s has found a missed update", m.ID)
		}
		_, rest, _ := strings.Cut(metrics, "\nkissvdb_sql_live_audits_total ")
		var count float64
		_, err := fmt.Sscan(rest, &count)
		r.must(err)
		audits += int(count)
	}
	r.counts.audits = max(r.counts.audits, audits) // A restart resets the metrics of a node.
}

// healthy returns a client of a random node other than the victim.
func (r *run) healthy() *client.Client {
	nodes := slices.DeleteFunc(slices.Clone(r.nodes), func(m *harness.Member) bool { return m == r.victim })
	return r.db.At(choose(r.random, nodes).URL)
}

func (r *run) tracef(format string, args ...any) {
	r.trace = append(r.trace, fmt.Sprintf(format, args...))
}

func (r *run) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func choose[T any](random *rand.Rand, from []T) T { return from[random.IntN(len(from))] }
