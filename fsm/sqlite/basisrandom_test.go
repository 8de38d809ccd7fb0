package sqlite

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

var basisSeeds = flag.Uint64("basis-seeds", 1, "the number of seeds of the random tests of Basis")

// In the following statements, {n} stands for a random number below n. The tables span many pages, so that most writes
// leave most queries alone.
const pagedSchema = `
	CREATE TABLE filler(x);
	INSERT INTO filler SELECT zeroblob(3000) FROM generate_series(1, 100);
	CREATE TABLE clustered(owner, id, v, PRIMARY KEY (owner, id)) WITHOUT ROWID;
	INSERT INTO clustered SELECT value % 40, value, hex(randomblob(100)) FROM generate_series(0, 399);
	CREATE TABLE plain(id INTEGER PRIMARY KEY AUTOINCREMENT, owner, v);
	CREATE INDEX by_owner ON plain(owner);
	INSERT INTO plain SELECT value, value % 40, hex(randomblob(100)) FROM generate_series(0, 399);
	CREATE TABLE long(id INTEGER PRIMARY KEY, body, tail);
	INSERT INTO long SELECT value, hex(randomblob(10000)), 1000 FROM generate_series(0, 7);
	CREATE VIRTUAL TABLE words USING fts5(body);
	CREATE VIRTUAL TABLE vocabulary USING fts5vocab(words, row);
	INSERT INTO words(words, rank) VALUES ('pgsz', 200);
	INSERT INTO words(rowid, body) SELECT value, 'w' || (value % 100) || ' ' || hex(randomblob(20)) FROM generate_series(0, 399);
	CREATE VIRTUAL TABLE boxes USING rtree_i32(id, a, b);
	INSERT INTO boxes SELECT value, value, value + 3 FROM generate_series(0, 399);
	CREATE VIEW chosen AS SELECT 0 AS v`

var pagedQueries = []string{
	"SELECT id, v FROM clustered WHERE owner = {40}",
	"SELECT count(*) FROM clustered WHERE owner = {50}",
	"SELECT v FROM plain WHERE id = {450}",
	"SELECT count(*) FROM plain WHERE owner = {40}",
	"SELECT c.v FROM plain p JOIN clustered c USING (owner, id) WHERE p.id = {400}",
	"SELECT tail FROM long WHERE id = {8}",
	"SELECT substr(body, 12000, 8) FROM long WHERE id = {8}",
	"SELECT rowid FROM words('w{120}')",
	"SELECT rowid, rank FROM words('w{100}') ORDER BY rank",
	"SELECT doc FROM vocabulary WHERE term = 'w{120}'",
	"SELECT id FROM boxes WHERE {400} BETWEEN a AND b",
	"SELECT v FROM chosen",
	"SELECT seq FROM sqlite_sequence",
	"PRAGMA user_version",
}

var pagedWrites = []string{
	"UPDATE clustered SET v = hex(randomblob(100)) WHERE owner = {40}",
	"REPLACE INTO clustered SELECT {50}, {400} + value, hex(randomblob({900})) FROM generate_series(1, {20})",
	"DELETE FROM clustered WHERE owner BETWEEN {40} AND {40} AND id % 3 > 0",
	"UPDATE plain SET v = hex(randomblob({2000})), owner = {40} WHERE id % 50 = {50}",
	"INSERT INTO plain(owner, v) SELECT {40}, hex(randomblob(200)) FROM generate_series(1, {9})",
	"DELETE FROM plain WHERE id / 20 = {22}",
	// These two statements keep the size of the row, so SQLite writes a single overflow page and no leaf.
	"UPDATE long SET tail = 1000 + {1000} WHERE id = {8}",
	"UPDATE long SET body = substr(body, 1, 11999) || hex(randomblob(4)) || substr(body, 12008) WHERE id = {8}",
	"REPLACE INTO long VALUES ({8}, hex(randomblob(7000 + {6000})), 1000)",
	"REPLACE INTO words(rowid, body) VALUES ({450}, 'w{120} w{120}')",
	"INSERT INTO words(body) VALUES ('w{120}')",
	"DELETE FROM words WHERE rowid % 100 = {100}",
	"REPLACE INTO boxes SELECT {450}, value, value + {9} FROM (SELECT {400} AS value)",
	"DELETE FROM boxes WHERE id / 20 = {20}",
	"DELETE FROM filler WHERE rowid % 10 = {10}",
	// These statements fail after they have changed rows, and the second rolls back the whole transaction of the entry.
	"UPDATE clustered SET v = {9} WHERE owner = {40}; INSERT INTO long(id) VALUES (0)",
	"UPDATE plain SET v = {9} WHERE owner = {40}; INSERT OR ROLLBACK INTO long(id) VALUES (0)",
}

var rarePagedWrites = []string{
	"DROP VIEW chosen; CREATE VIEW chosen AS SELECT v FROM plain WHERE id = {400}",
	"DROP TABLE filler; CREATE TABLE filler AS SELECT zeroblob(3000) AS x FROM generate_series(1, 100)",
	"DELETE FROM clustered",
	"INSERT INTO words(words) VALUES ('optimize')",
	"INSERT INTO words(words, rank) VALUES ('rank', 'bm25(1{9})')",
	"PRAGMA user_version = {100}",
	"ANALYZE",
}

var placeholder = regexp.MustCompile(`\{\d+\}`)

func withNumbers(rng *rand.Rand, sql string) string {
	return placeholder.ReplaceAllStringFunc(sql, func(match string) string {
		limit, _ := strconv.Atoi(match[1 : len(match)-1])
		return strconv.Itoa(rng.IntN(limit))
	})
}

// A followedQuery is a query together with its latest run.
type followedQuery struct {
	sql, rows string
	basis     Basis
	stop      func()
}

func (w *twin) rowsAndBasis(sql string) (string, Basis) {
	r := w.begunReader()
	defer r.Close()
	res, basis, err := r.Observe(w.t.Context(), &record.SQLStatement{SQL: []byte(sql)})
	w.must(err)
	return fmt.Sprint(res.Rows), basis
}

// TestBasisNoticesEveryChange runs queries only when their basis has changed, and compares them with fresh queries after
// every commit. The writes split, free and move pages, change long values in place, and are sometimes rolled back.
func TestBasisNoticesEveryChange(t *testing.T) {
	t.Parallel()
	for seed := range *basisSeeds {
		onDiskAndInMemory(t, func(t *testing.T, w *twin) { followRandomWrites(t, w, seed) })
	}
}

func followRandomWrites(t *testing.T, w *twin, seed uint64) {
	const entries, variants = 150, 4
	rng := rand.New(rand.NewPCG(seed, 1))
	w.must(w.FollowFormat(record.Format))
	w.entry(1, withNumbers(rng, pagedSchema))
	var queries []*followedQuery
	for i := range variants * len(pagedQueries) {
		queries = append(queries, w.follow(withNumbers(rng, pagedQueries[i/variants])))
	}

	var counts followCounts
	vacuumed := 0
	for index := uint64(2); index < entries; index++ {
		w.answered.Reset()
		w.applyPagedWrites(rng, index)
		if rng.IntN(4) == 0 {
			vacuumed += w.vacuum()
		}
		if missed := w.refresh(queries, index, &counts); missed != nil {
			t.Fatalf("seed %d: %s has missed entry %d:\n%s", seed, missed.sql, index, &w.answered)
		}
	}
	if counts.skipped < entries*len(queries)/2 || counts.changed < entries || vacuumed == 0 {
		t.Errorf("seed %d: the counts are %+v, and %d pages were freed", seed, counts, vacuumed)
	}
}

// followCounts counts the runs that were skipped, the skipped runs that only keys have spared, and the runs that have
// found a change or no change.
type followCounts struct{ skipped, spared, changed, needless int }

func (w *twin) follow(sql string) *followedQuery {
	q := &followedQuery{sql: sql, stop: func() {}}
	q.rows, q.basis = w.rowsAndBasis(sql)
	return q
}

// refresh replaces the runs whose basis has changed. It returns a query that has other rows although its basis is
// unchanged, or nil.
func (w *twin) refresh(queries []*followedQuery, index uint64, counts *followCounts) (missed *followedQuery) {
	for _, q := range queries {
		isDue := q.basis.Changed()
		rows, basis := w.rowsAndBasis(q.sql)
		switch {
		case !isDue && rows != q.rows:
			return q
		case !isDue:
			counts.skipped++
			if q.basis.RestsOnKeys() {
				counts.spared++
			}
			continue
		case rows != q.rows:
			counts.changed++
		default:
			counts.needless++
		}
		q.stop()
		q.rows, q.basis = rows, basis
		if q.stop = func() {}; index%2 == 0 { // The journal has another method for a basis with waiters.
			q.stop = basis.Notify(make(chan struct{}, 1))
		}
	}
	return nil
}

// applyPagedWrites applies an entry with one or two random writes.
func (w *twin) applyPagedWrites(rng *rand.Rand, index uint64) {
	w.begin(index)
	for range 1 + rng.IntN(2) {
		writes := pagedWrites
		if rng.IntN(15) == 0 {
			writes = rarePagedWrites
		}
		w.script(index, withNumbers(rng, writes[rng.IntN(len(writes))]))
	}
	w.end(index)
}

// vacuum moves the last pages of the file into its free pages, as the Reclaimer does, and returns their number.
func (w *twin) vacuum() int {
	free, err := w.w.c.pragmaNumber("freelist_count")
	w.must(err)
	for more := free > 0; more; {
		more, err = w.w.trimmer.vacuum(w.w, stepPages)
		w.must(err)
	}
	return int(free)
}
