package application

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

var (
	duration  = flag.Duration("duration", 0, "how long to start further applications")
	firstSeed = flag.Uint64("seed", 1, "the seed of the first application")
)

const (
	rounds   = 2
	clients  = 6
	requests = 100 // the number of requests of each client in a round
	repeats  = 10  // how often in a row a client sends a query to one node
)

func TestMain(m *testing.M) { harness.Main(m, 1) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestApplications(t *testing.T) {
	if *duration == 0 {
		t.Skip("needs -duration")
	}
	for seed, began := *firstSeed, time.Now(); seed == *firstSeed || time.Since(began) < *duration; seed++ {
		passed := t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			u := start(t, seed)
			for range rounds {
				u.writeConcurrently()
				u.compareWithReference()
			}
			u.checkAudit()
		})
		if !passed {
			return
		}
	}
}

// A run is one application on its own cluster.
type run struct {
	*application
	t       *testing.T
	random  *rand.Rand
	cluster *harness.Processes
	db      *client.Client
	nodes   []*client.Client // one client for each node; all share the session of db

	mu sync.Mutex
	// versions holds, for each row, the versions that committed updates have returned.
	versions map[row][]int
}

type row struct {
	table string
	id    int
}

func start(t *testing.T, seed uint64) *run {
	u := &run{t: t, random: rand.New(rand.NewPCG(seed, 0)), versions: map[row][]int{}}
	u.application = newApplication(u.random)
	u.cluster = harness.StartVerified(t, "--sqlite-enabled")
	db, err := client.Open(client.Config{Endpoints: []string{u.cluster.Leader().URL}})
	must(t, err)
	u.db = db.Arrays()
	for _, p := range u.cluster.Up() {
		u.nodes = append(u.nodes, u.db.At(p.URL))
	}
	t.Cleanup(func() {
		db.Close()
		if t.Failed() {
			t.Logf("the schema is:\n%s%s", u.schema, u.indexes)
		}
	})
	_, err = u.db.Script(t.Context(), u.schema+u.rows(u.random)+u.indexes, nil)
	must(t, err)
	return u
}

// startClients starts the clients, each of which calls request n times. wait fails the test if a request has failed or
// a node has halted.
func (u *run) startClients(n int, request func(context.Context, *rand.Rand) error) (wait func()) {
	group, ctx := errgroup.WithContext(u.t.Context())
	for range clients {
		r := rand.New(rand.NewPCG(u.random.Uint64(), 0))
		group.Go(func() error {
			for range n {
				if err := request(ctx, r); err != nil {
					return err
				}
			}
			return nil
		})
	}
	done := make(chan error, 1)
	go func() { done <- group.Wait() }()
	return func() {
		for {
			select {
			case err := <-done:
				u.cluster.WaitReady()
				must(u.t, err)
				return
			case <-time.After(time.Second):
				u.cluster.WaitReady()
			}
		}
	}
}

// writeConcurrently runs all statements of the application while a node restarts or the leader changes.
func (u *run) writeConcurrently() {
	if u.analyzes {
		_, err := u.db.Exec(u.t.Context(), "ANALYZE")
		must(u.t, err)
	}
	u.startClients(requests/2, u.request)()
	wait := u.startClients(requests/2, u.request)
	p := pick(u.random, u.cluster.Up()...)
	if u.random.IntN(3) == 0 {
		must(u.t, u.db.MoveLeader(u.t.Context(), p.ID))
	} else {
		p.Kill()
		p.Start()
	}
	wait()
}

// request sends one request or transaction of the application to a random node.
func (u *run) request(ctx context.Context, r *rand.Rand) error {
	node := pick(r, u.nodes...)
	switch r.IntN(12) {
	case 0:
		_, err := node.Exec(ctx, "INSERT OR ROLLBACK INTO t0(version) VALUES(?)", nil)
		if !strings.Contains(fmt.Sprint(err), "NOT NULL constraint failed") {
			return fmt.Errorf("an invalid insert does not violate its constraint: %w", err)
		}
		return nil
	case 1:
		q := pick(r, u.queries...).bind(r)
		_, err := node.Query(ctx, q.SQL, q.Params...)
		return err
	case 2:
		return u.transact(ctx, r, node)
	case 3, 4, 5, 6, 7:
		return u.writeBatch(ctx, r, node)
	}
	s := pick(r, u.writes...)
	res, err := node.Exec(ctx, s.sql, s.bind(r).Params...)
	if err != nil {
		return err
	}
	return u.noteVersions(s, literals(&res.Rows))
}

// writeBatch repeats a write in one request.
func (u *run) writeBatch(ctx context.Context, r *rand.Rand, node *client.Client) error {
	s := pick(r, u.writes...)
	var batch []client.Statement
	for range 2 + r.IntN(4) {
		batch = append(batch, s.bind(r))
	}
	results, err := node.ExecAll(ctx, batch...)
	if err != nil {
		return err
	}
	var rows []string
	for i := range results {
		rows = append(rows, literals(&results[i].Rows)...)
	}
	return u.noteVersions(s, rows)
}

// transact repeats a write in one transaction, with queries in between.
func (u *run) transact(ctx context.Context, r *rand.Rand, node *client.Client) error {
	s := pick(r, u.writes...)
	var rows []string
	err := node.Transact(ctx, client.SQLTxOptions{}, func(tx *client.SQLTx) error {
		rows = nil
		for range 2 {
			q := pick(r, u.queries...).bind(r)
			if _, err := tx.Query(ctx, q.SQL, q.Params...); err != nil {
				return err
			}
			res, err := tx.Exec(ctx, s.sql, s.bind(r).Params...)
			if err != nil {
				return err
			}
			rows = append(rows, literals(&res.Rows)...)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return u.noteVersions(s, rows)
}

// noteVersions records the rows that the committed statement s has returned.
func (u *run) noteVersions(s *statement, rows []string) error {
	if s.updates == "" {
		return nil
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, text := range rows {
		key, version := row{table: s.updates}, 0
		if _, err := fmt.Sscanf(text, "%d,%d", &key.id, &version); err != nil {
			return fmt.Errorf("the row %s: %w", text, err)
		}
		if slices.Contains(u.versions[key], version) {
			return fmt.Errorf("two updates have returned version %d of the row %v", version, key)
		}
		u.versions[key] = append(u.versions[key], version)
	}
	return nil
}

func (u *run) query(sql string) *client.Rows {
	u.t.Helper()
	rows, err := u.db.Query(u.t.Context(), sql)
	must(u.t, err)
	return rows
}

// compareWithReference copies the rows to sqlite3, and compares the queries and the writes whose results are defined.
func (u *run) compareWithReference() {
	t, f := u.t, startReference(u.t)
	const version = "SELECT sqlite_version()"
	if f.expect(client.Statement{SQL: version}, u.query(version)) == nil {
		t.Fatal("the program sqlite3 has the same version as the nodes, and would share their bugs")
	}
	// sqlite_sequence comes first, because inserting into the other tables would add rows to it.
	tables := []string{"sqlite_sequence", "audit", "t0", "t1"}
	_, err := f.run(u.schema)
	must(t, err)
	for _, name := range tables {
		rows := literals(u.query("SELECT * FROM " + name))
		_, err := f.run("INSERT INTO " + name + " VALUES(" + strings.Join(rows, "),(") + ")")
		must(t, err)
	}

	u.startClients(requests/repeats, func(ctx context.Context, r *rand.Rand) error {
		s, node := pick(r, u.queries...), pick(r, u.nodes...)
		for range repeats {
			q := s.bind(r)
			rows, err := node.Query(ctx, q.SQL, q.Params...)
			if err != nil {
				return err
			}
			if err := f.expect(q, rows); err != nil {
				return err
			}
		}
		return nil
	})()

	for range requests / 3 {
		s := pick(u.random, u.defined...)
		batch := []client.Statement{s.bind(u.random), s.bind(u.random), s.bind(u.random)}
		results, err := pick(u.random, u.nodes...).ExecAll(t.Context(), batch...)
		must(t, err)
		for i := range batch {
			must(t, f.expect(batch[i], &results[i].Rows))
			must(t, u.noteVersions(s, literals(&results[i].Rows)))
		}
	}
	for _, name := range tables {
		all := "SELECT * FROM " + name
		must(t, f.expect(client.Statement{SQL: all}, u.query(all)))
	}
}

// checkAudit checks that the updates have changed exactly the rows that they have returned.
func (u *run) checkAudit() {
	var want []string
	updates := 0
	for key, versions := range u.versions {
		want = append(want, fmt.Sprintf("'%s',%d,%d", key.table, key.id, len(versions)))
		updates += len(versions)
	}
	got := literals(u.query("SELECT * FROM audit"))
	slices.Sort(want)
	slices.Sort(got)
	if !slices.Equal(got, want) {
		u.t.Errorf("the triggers have counted other updates than the clients:\n%q\n%q", got, want)
	}
	if updates < requests {
		u.t.Errorf("the application has updated only %d rows", updates)
	}
	u.t.Logf("%d updates of %d rows", updates, len(want))
}
