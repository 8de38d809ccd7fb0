package fsm_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

func openSpilled(t *testing.T) *fsm.FSM {
	cfg := diskConfig(t)
	cfg.Spill, cfg.Vectors.NoIndex = true, true
	return opened(t, cfg)
}

// TestSpillEqualsMemory applies the same entries to two FSMs, and checks that they behave alike. The first
// keeps its keys in memory, and the second in a file (Config.Spill). The second FSM is repeatedly recreated
// from a full or incremental snapshot of the first.
func TestSpillEqualsMemory(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(7, 8))
	g, documents := &generator{rng: rng, now: storeTime}, randomWrites{Rand: rng}
	node, spilled := opened(t, diskConfig(t)), openSpilled(t)
	for index := uint64(1); index <= testenv.Sample[uint64](225, 900); index++ {
		var e []byte
		switch index % 3 {
		case 0:
			e = g.entry()
		case 1:
			e = entry(g.now, documents.entry()...)
		default:
			change := record.DocIndex{Op: record.EnableIndex, Collection: "c", Order: []string{"-n"}}
			if rng.IntN(8) == 0 {
				change.Op = []record.IndexOp{record.BuildIndex, record.BuildIndex, record.DropIndex}[rng.IntN(3)]
			}
			bounds := &record.Bounds{Keys: 1 << 20, Answers: 1 << 20, Tombstones: 2000}
			e = entry(g.now, &change, bounds, newest(documents.request()), &record.Checksum{})
		}
		want, wantErr := node.Apply(index, 1, e)
		got, err := spilled.Apply(index, 1, e)
		if err != nil || wantErr != nil || !slices.EqualFunc(got, want, bytes.Equal) {
			t.Fatalf("entry %d: results\n%q, %v\n%q, %v", index, got, err, want, wantErr)
		}
		if spilled.Events().Chain() != node.Events().Chain() || listing(spilled) != listing(node) {
			t.Fatalf("entry %d: the events or the keys differ\n%s\n%s", index, listing(spilled), listing(node))
		}
		if index%45 == 0 {
			persist, release, err := node.Snapshot(index%2 == 0)
			if err != nil {
				t.Fatal(err)
			}
			snap := persisted(t, persist)
			release()
			spilled = openSpilled(t)
			restore(t, spilled, snap)
		}
	}
}

// TestDeferredCollections checks that, with Config.Spill, a vector collection is not loaded until it is
// needed, for example because one of its points expires.
func TestDeferredCollections(t *testing.T) {
	t.Parallel()
	node, spilled := opened(t, diskConfig(t)), openSpilled(t)
	point := func(collection string, ttl record.Optional) appender {
		return &record.VectorPut{Collection: []byte(collection), ID: []byte("a"), Vector: record.AppendVector(nil, []float32{1}), TTL: ttl}
	}
	var records []appender
	for name, ttl := range map[string]record.Optional{"expiring": record.Some(10), "idle": record.Some(1000), "written": {}} {
		records = append(records, &record.VectorCreate{Collection: []byte(name), Dim: 1, Metric: record.Dot}, point(name, ttl))
	}
	apply(t, node, 1, entry(storeTime, records...))
	restore(t, spilled, snapshot(t, node))
	e := entry(storeTime+10, &record.StateExpire{Max: 9}, point("written", record.Optional{}))
	if got, want := apply(t, spilled, 2, e), apply(t, node, 2, e); got[0].Count != 1 || fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("results %v, want %v", got, want)
	}
	vectors := spilled.Vectors()
	if deferred := vectors.Deferred(); len(deferred) != 1 || deferred[0].Name != "idle" || deferred[0].Live != 1 {
		t.Errorf("deferred: %+v", deferred)
	}
	err := vectors.Load("idle")
	if _, _, found := vectors.Get("idle", "a", storeTime); err != nil || !found {
		t.Errorf("found: %v, %v", found, err)
	}
}
