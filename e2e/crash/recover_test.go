package crash

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness/simnet"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/nodetest"
)

// rejoinOdds is the number of a follower's crashes for each crash after which it also has to catch up with its cluster.
const rejoinOdds = 10

// crashAtSteps starts a node on what a kill and a power cut leave before each selected step. It stops at the first
// failure.
func (r *recording) crashAtSteps(t *testing.T) {
	seed := cmp.Or(*seed, rand.Uint64())
	var failed atomic.Bool
	crashes := 0
	for i := int(seed % uint64(*every)); i < len(r.instants); i += *every {
		at, random := r.instants[i], rand.New(rand.NewPCG(seed, uint64(i)))
		crash := func(kind string, write func(dir string) error) {
			crashes++
			rejoin := crashes%rejoinOdds == 0
			t.Run(fmt.Sprint(i, "-", kind), func(t *testing.T) {
				if t.Parallel(); failed.Load() {
					t.Skip("another crash has failed")
				}
				defer func() { failed.CompareAndSwap(false, t.Failed()) }()
				t.Logf("crash in the phase %q, before the step %q", at.Phase, at.next)
				dir := t.TempDir()
				must(t, write(dir))
				r.checkRecovery(t, at, filepath.Join(dir, victim), rejoin)
			})
		}
		crash("kill", at.image.WriteAll)
		crash("power-cut", func(dir string) error { return at.image.WriteCut(dir, random) })
		if at.next.Op == "sync" { // The durable state is the same at all steps since the previous sync.
			crash("only-synced", at.image.WriteSynced)
		}
	}
	t.Logf("seed %d: %d crashes at one in %d of %d steps", seed, crashes, *every, len(r.instants))
}

// checkRecovery starts the victim without its peers, so that it can recover only from its own disk.
func (r *recording) checkRecovery(t *testing.T, at instant, dir string, rejoin bool) {
	alone := r.setup
	discarding := fileSize(filepath.Join(dir, "REBUILD")) > 0
	free := int64(lowSpace)
	if len(r.setup.others) == 0 {
		free = routineSpace
	} else {
		alone.heartbeat = 50 * time.Millisecond // A follower serves reads once it has missed the leader twice.
	}
	m := alone.start(t, new(simnet.Network), victim, dir, free)
	if old := m.glob("damaged-*"); len(old) > 0 {
		t.Fatalf("the node has found its data damaged, or has not finished discarding it: %s", old)
	}
	if !discarding {
		r.checkData(t, m, at.progress)
	} else if at.Phase != rebuildPhase {
		t.Fatal("the node has given up its data")
	}
	switch {
	case len(r.setup.others) == 0:
		checkNextSnapshot(t, alone, m)
	case rejoin:
		m.stop(t)
		r.checkRejoin(t, dir)
	}
}

// checkData checks that m has everything that it has acknowledged, and exactly the data of its offset.
func (r *recording) checkData(t *testing.T, m *member, acknowledged progress) {
	t.Helper()
	m.awaitRead(t, node.Read{})
	offset, index := m.Offset(), m.Progress().LastIndex
	if offset < acknowledged.Offset || index < acknowledged.Index {
		t.Fatalf("acknowledged writes are lost: the node has offset %d and entry %d, but had offset %d and entry %d",
			offset, index, acknowledged.Offset, acknowledged.Index)
	}
	// A long SQL write that the crash has interrupted continues in the background, and may advance the offset.
	got, offset := m.digestWithOffset(t)
	if want := r.final.Digests[offset]; got != want {
		t.Fatalf("the data at offset %d is wrong: the node has %q, want %q", offset, got, want)
	}
	checkUndamaged(t, m)
}

// checkUndamaged fails even if the node has got around the damage, as by using an older snapshot.
func checkUndamaged(t *testing.T, m *member) {
	t.Helper()
	if m.Integrity.HasDamage() || strings.Contains(m.log(t), "is damaged") {
		t.Fatal("the node has found its data damaged")
	}
}

// checkNextSnapshot checks that the files which a crash has left, such as half of a patch, do not spoil the next
// snapshot of a single node.
func checkNextSnapshot(t *testing.T, s setup, m *member) {
	ctx, dir := nodetest.Timeout(t), m.dir
	if _, err := m.SQL.Exec(ctx, statement("UPDATE t SET v = randomblob(length(v)) WHERE id = 1"), nil); err != nil {
		t.Fatalf("the node refuses a write after the crash: %v", err)
	}
	want := m.digest(t)
	m.snapshot(t)
	m.stop(t)
	// A node reads the chunks of a snapshot only if it has no database.
	must(t, os.RemoveAll(filepath.Dir(filepath.Join(dir, database))))
	m = s.start(t, new(simnet.Network), victim, dir, routineSpace)
	m.awaitRead(t, node.Read{})
	if got := m.digest(t); got != want {
		t.Fatalf("the first snapshot after the crash is wrong: it has %q, want %q", got, want)
	}
	checkUndamaged(t, m)
}

// checkRejoin starts the victim together with copies of the other members, as they were at the end of the scenario.
func (r *recording) checkRejoin(t *testing.T, dir string) {
	var network simnet.Network
	for _, id := range r.setup.others {
		copied := t.TempDir()
		must(t, os.CopyFS(copied, os.DirFS(r.stage.dataDir(id))))
		r.setup.start(t, &network, id, copied, ampleSpace)
	}
	m := r.setup.start(t, &network, victim, dir, tightSpace)
	m.awaitVote(t)
	r.checkData(t, m, r.final)
}
