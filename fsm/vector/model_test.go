package vector

import (
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// oracle is the model of a collection: points by id.
type oracle map[string]Point

// TestModel applies random writes, deletes, vacuums, snapshots and restores to a store on disk and a store
// in memory. Both must always agree with a simple map of the points.
func TestModel(t *testing.T) {
	t.Parallel()
	for _, metric := range metrics {
		for seed := range uint64(2) {
			t.Run(fmt.Sprintf("%s/%d", metric, seed), func(t *testing.T) {
				t.Parallel()
				m := newModel(t, metric, seed)
				for range 120 {
					m.step()
				}
				m.compare()
			})
		}
	}
}

type model struct {
	t            *testing.T
	rnd          *rand.Rand
	dir          string
	disk         *harness
	mem          *harness
	oracle       oracle // includes expired points that have not been deleted yet
	now          int64  // the store's time
	last         *snapshot
	oracleAtLast oracle
}

const modelDim = 9

func newModel(t *testing.T, metric record.Metric, seed uint64) *model {
	m := &model{t: t, rnd: rand.New(rand.NewPCG(seed, 7)), dir: t.TempDir(), oracle: oracle{}, now: 1000}
	m.disk = newHarness(t, m.config())
	m.mem = newHarness(t, Config{MinGraphRows: 1 << 30})
	for _, b := range m.harnesses() {
		b.create("c", modelDim, metric)
	}
	return m
}

// config returns a configuration that evicts the vectors of all but the first rows.
func (m *model) config() Config {
	return Config{Dir: m.dir, MinGraphRows: 200, Workers: 2, Resident: 1}
}

func (m *model) harnesses() []*harness { return []*harness{m.disk, m.mem} }

func (m *model) step() {
	m.now += int64(m.rnd.IntN(3) * m.rnd.IntN(100))
	for _, b := range m.harnesses() {
		b.now = m.now
	}
	switch n := m.rnd.IntN(24); {
	case n < 10:
		m.put(1 + m.rnd.IntN(80))
	case n == 10:
		m.disk.build("c")
	case n < 14:
		m.delete(1 + m.rnd.IntN(40))
	case n == 14:
		m.vacuum()
	case n == 15:
		m.last, m.oracleAtLast = m.disk.snapshot(), maps.Clone(m.oracle)
	case n == 16:
		m.install()
	case n == 17:
		m.restart()
	case n < 20:
		m.expire()
	case n == 20:
		m.deleteMatching()
	default:
		m.compare()
	}
}

func (m *model) put(n int) {
	batch := make([]Point, 0, n)
	for range n {
		p := Point{ID: fmt.Sprintf("%03d", m.rnd.IntN(600)), Vector: m.vector(), Meta: fmt.Sprintf(`{"n":%d}`, m.rnd.IntN(10))}
		if m.rnd.IntN(4) == 0 {
			p.ExpiresAt = uint64(m.now) + uint64(m.rnd.IntN(500))
		}
		batch, m.oracle[p.ID] = append(batch, p), p
	}
	for _, b := range m.harnesses() {
		b.put("c", batch...)
	}
}

// vector returns a random vector, occasionally a degenerate one.
func (m *model) vector() []float32 {
	v := randomVector(m.rnd, modelDim)
	switch m.rnd.IntN(50) {
	case 0:
		clear(v)
	case 1:
		v[0] = math.MaxFloat32
	case 2:
		for i := range v {
			v[i] *= 1e-30
		}
	case 3:
		for i := range v {
			v[i] = 1
		}
	}
	return v
}

func (m *model) delete(n int) {
	ids := slices.Sorted(maps.Keys(m.oracle.living(m.now)))
	m.rnd.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	ids = ids[:min(n, len(ids))]
	for _, id := range ids {
		delete(m.oracle, id)
	}
	for _, b := range m.harnesses() {
		b.delete("c", ids...)
	}
}

func (m *model) vacuum() {
	before := m.disk.digest()
	for _, b := range m.harnesses() {
		b.entry(func(c *record.Change) { b.s.RequestVacuum(c, &record.VectorVacuum{Collection: []byte("c")}) })
		if _, err := b.s.AwaitVacuum(context.Background(), "c"); err != nil {
			m.t.Fatal(err)
		}
		if info := b.info("c"); info.Deleted != 0 || info.Records != info.Live {
			m.t.Errorf("after a vacuum: %+v", info)
		}
	}
	if m.disk.digest() != before {
		m.t.Error("a vacuum changed what is replicated")
	}
}

// install takes a snapshot of the on-disk store and restores it into both stores.
func (m *model) install() {
	s := m.disk.snapshot()
	if m.mem.restore(s) {
		m.t.Error("a store in memory restored from its own files")
	}
	if m.disk.restore(s) {
		m.t.Error("a running store restored from its own files")
	}
}

// restart reopens the on-disk store from the last snapshot. It resets the in-memory store and the oracle to the
// same state.
func (m *model) restart() {
	if m.last == nil {
		return
	}
	if err := m.disk.s.Close(); err != nil {
		m.t.Fatal(err)
	}
	m.disk = newHarness(m.t, m.config())
	m.disk.now = m.now
	m.disk.restore(m.last)
	m.mem.restore(m.disk.snapshot())
	m.oracle = maps.Clone(m.oracleAtLast)
}

func (m *model) compare() {
	m.t.Helper()
	if d, e := m.disk.digest(), m.mem.digest(); d != e {
		m.t.Fatal("the stores differ")
	}
	for _, b := range m.harnesses() {
		m.comparePoints(b)
		m.compareSearch(b, nil)
		f, err := filter.Parse([]byte(`{"n":{"$lt":3}}`))
		if err != nil {
			m.t.Fatal(err)
		}
		m.compareSearch(b, f)
	}
}

func (m *model) comparePoints(b *harness) {
	m.t.Helper()
	if info := b.info("c"); info.Live != uint64(len(m.oracle)) {
		m.t.Fatalf("%d points, want %d", info.Live, len(m.oracle))
	}
	living := m.oracle.living(m.now)
	if n := countAlive(b.reader("c")); n != uint64(len(living)) {
		m.t.Fatalf("%d points are visible, want %d", n, len(living))
	}
	for id, want := range m.oracle {
		got, _, found := b.s.Get("c", id, m.now)
		if _, lives := living[id]; !lives {
			if found {
				m.t.Fatalf("point %s is there at %d, but expired at %d", id, m.now, want.ExpiresAt)
			}
			continue
		}
		if err := got.Load(); err != nil {
			m.t.Fatal(err)
		}
		if !found || got.Meta != want.Meta || !slices.Equal(got.Vector, want.Vector) || got.ExpiresAt != want.ExpiresAt {
			m.t.Fatalf("point %s: %+v, want %+v", id, got, want)
		}
	}
}

// compareSearch compares an exact search with the oracle. For an approximate search, it compares only the
// number of hits.
func (m *model) compareSearch(b *harness, f *filter.Filter) {
	m.t.Helper()
	q := &Query{Vector: m.vector(), K: 1 + m.rnd.IntN(30), Filter: f, Exact: true}
	r := b.reader("c")
	got, err := r.Search(context.Background(), q)
	if err != nil {
		m.t.Fatal(err)
	}
	want := m.oracle.living(m.now).search(q, r.metric)
	if !slices.EqualFunc(got, want, func(g, w Hit) bool { return g.ID == w.ID && near(g.Score, w.Score) }) {
		m.t.Fatalf("search %v: %v, want %v", q.Vector, got, want)
	}
	q.Exact = false
	if got, err = r.Search(context.Background(), q); err != nil || len(got) != len(want) {
		m.t.Fatalf("search: %d hits, want %d, %v", len(got), len(want), err)
	}
}

func near(a, b float64) bool { return math.Abs(a-b) <= 1e-6*max(1, math.Abs(a), math.Abs(b)) }

// search is a brute-force search over all points. It computes in float64 and rounds the scores as the store
// does.
func (w oracle) search(q *Query, metric record.Metric) []Hit {
	var hits []Hit
	for _, p := range w {
		if q.Filter != nil && !q.Filter.Match(p.ID, p.Meta) {
			continue
		}
		hits = append(hits, Hit{ID: p.ID, Score: plainScore(metric, q.Vector, p.Vector), Meta: p.Meta})
	}
	slices.SortFunc(hits, func(a, b Hit) int {
		switch {
		case a.Score > b.Score:
			return -1
		case a.Score < b.Score:
			return 1
		}
		return strings.Compare(a.ID, b.ID)
	})
	return hits[:min(q.K, len(hits))]
}
