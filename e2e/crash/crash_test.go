package crash

import (
	"slices"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/nodetest"
)

// These patterns match steps.
const (
	writeRun       = `^rename .*/state/.*\.run`
	removeRun      = `^remove .*/state/.*\.run$`
	linkRun        = `^link .*/state/.*\.run`
	rewriteChunk   = `^rename .*/` + chunkDir + `/000000-`
	linkChunk      = `^link .*/` + chunkDir + `/000000-`
	replaceVectors = `^rename .*/vectors/`
	linkVectors    = `^link .*/vectors/`
	commitSnapshot = `^rename .*/snapshots/[^/]+$`
	removeSnapshot = `^remove .*/snapshots/[^/]+$`
	removeDatabase = `^remove .*/` + database + `$`
	beginDatabase  = `^create .*/` + database + `\.restor`
)

const (
	// With routineSpace, a node needs no cleanup, but has no room to write all of its data again.
	routineSpace = space.Cleanup + 7<<20
	rebuildPhase = "rebuild"
)

// TestSnapshots crashes a single node that compacts its files over several snapshots.
func TestSnapshots(t *testing.T) {
	r := recordSteps(t, setup{runBytes: 16 << 10, valueBytes: 1 << 10, memory: 32 << 20}, playSnapshots)
	r.requireSteps(t, "patch", writeRun, commitSnapshot)
	r.requireSteps(t, "compact keys", writeRun, removeRun, commitSnapshot, removeSnapshot)
	r.requireSteps(t, "compact SQL", rewriteChunk, commitSnapshot, removeSnapshot)
	r.requireSteps(t, "vacuum", replaceVectors, commitSnapshot, removeSnapshot)
	r.crashAtSteps(t)
}

func playSnapshots(p *player) {
	m := p.victim
	// The debt for the initial data would start the cleaner, whose snapshots rewrite more than this scenario expects.
	m.snapshot(p.t)
	testenv.Eventually(p.t, "the debt to be paid", func() bool {
		return m.Reserves.Resources().DiskReserve < space.Reserve+2<<20
	})
	m.free.Store(routineSpace)
	p.putKeys(0, keys)
	m.snapshot(p.t)
	runs, chunk := m.glob("state/*.run"), m.glob(chunkDir + "/000000-*")[0]
	keptRuns := func() int {
		return len(slices.DeleteFunc(slices.Clone(runs), func(path string) bool { return fileSize(path) == 0 }))
	}
	// As long as its run is kept, only a mask prevents this key from returning.
	p.deleteKey(key(40))
	p.evictTombstones()

	p.begin("patch")
	p.overwrite(0, 3)
	m.snapshot(p.t)
	if kept := keptRuns(); kept < len(runs) || fileSize(chunk) <= 8<<20 {
		p.t.Fatalf("the snapshot should keep all %d runs and patch the chunk, but has kept %d runs and a chunk of %d bytes",
			len(runs), kept, fileSize(chunk))
	}

	p.begin("compact keys")
	p.overwrite(3, 6)
	p.cleanUp(space.ForEntries + 4<<20)
	if kept := keptRuns(); kept == 0 || kept == len(runs) || fileSize(chunk) == 0 {
		p.t.Fatalf("the snapshot should rewrite only some of %d runs, but has kept %d runs and a chunk of %d bytes",
			len(runs), kept, fileSize(chunk))
	}

	p.begin("compact SQL")
	p.setFreeAndWrite(routineSpace)
	p.cleanUp(tightSpace)

	p.begin("vacuum")
	p.vacuum()
	p.putVectors(1)
	p.cleanUp(tightSpace)
	p.putKeys(20, 22)
}

// setFreeAndWrite gives the victim more space, and waits until it accepts a write.
func (p *player) setFreeAndWrite(free int64) {
	p.victim.free.Store(free)
	p.victim.await(p.t, func() error {
		res, err := p.victim.State.Put(nodetest.Timeout(p.t), nodetest.Put("resumed", "1"), nil)
		if !space.Lacking(err) {
			p.wrote(res, err)
		}
		return err
	})
}

// threeNodes returns a setup whose first run is large enough for a follower to link it.
func threeNodes() setup {
	return setup{others: []string{"n1", "n2"}, runBytes: 1536 << 10, valueBytes: 28 << 10, heartbeat: time.Second}
}

// TestInstall crashes a follower that has room to receive a snapshot, but must remove its own snapshot and its SQL
// database to restore it.
func TestInstall(t *testing.T) {
	r := recordSteps(t, threeNodes(), func(p *player) { playInstall(p, lowSpace) })
	r.requireSteps(t, "install", commitSnapshot, removeSnapshot, linkRun, linkVectors,
		removeDatabase, linkChunk, beginDatabase)
	r.crashAtSteps(t)
}

// TestInstallAfterVacating crashes a follower that must delete its SQL database even to receive a snapshot.
func TestInstallAfterVacating(t *testing.T) {
	r := recordSteps(t, threeNodes(), func(p *player) { playInstall(p, 2*space.Floor+9<<20) })
	r.requireSteps(t, "install", removeDatabase, commitSnapshot, removeSnapshot, linkRun, linkChunk, beginDatabase)
	r.crashAtSteps(t)
}

func playInstall(p *player, free int64) {
	p.leaveVictimBehind()
	p.begin("install")
	p.startVictim(free)
	p.awaitVictim()
	p.begin("follow")
	p.overwrite(20, 22)
	p.awaitVictim()
	p.victim.stop(p.t)
}

// TestDiscardingRebuild crashes a follower that deletes all of its data to make room for a copy. At each step it must
// either have its data, or know that it is rebuilding.
func TestDiscardingRebuild(t *testing.T) {
	r := recordSteps(t, threeNodes(), func(p *player) {
		p.leaveVictimBehind()
		p.startVictim(space.Floor)
		p.begin(rebuildPhase)
		// The node would make this decision itself, but only after it has been stuck for many seconds.
		must(p.t, p.victim.Integrity.RebuildForSpace(nodetest.Timeout(p.t)))
		p.victim.stop(p.t)
		p.startVictim(tightSpace)
		p.awaitVictim()
		p.victim.stop(p.t)
	})
	r.requireSteps(t, rebuildPhase, `^rename .*/raft$`, `^remove .*/damaged-[^/]+$`, commitSnapshot, `^remove .*/REBUILD$`)
	r.crashAtSteps(t)
}

// leaveVictimBehind stops the victim with a snapshot and later entries. The others then write, and compact their logs.
func (p *player) leaveVictimBehind() {
	p.awaitVictim()
	p.victim.snapshot(p.t)
	p.overwrite(0, 3)
	p.awaitVictim()
	p.victim.stop(p.t)
	for _, m := range p.others {
		m.awaitVote(p.t)
		m.free.Store(routineSpace) // The snapshot for the victim will have run files.
	}
	p.vacuum()
	p.deleteKey(key(40))
	p.overwrite(3, 6)
	// The log is kept from the older of two snapshots on.
	for range 2 {
		p.deleteKey("absent")
		p.others[0].awaitSnapshot(p.t, p.writer.snapshot(p.t))
	}
}

// awaitVictim waits until the victim has acknowledged all writes.
func (p *player) awaitVictim() {
	p.victim.awaitVote(p.t)
	p.acknowledge(p.progress.Offset)
	// Without a leader, a follower applies an entry only if a later entry of the same term proves that it is committed.
	p.deleteKey("absent")
	p.deleteKey("absent")
	p.victim.awaitRead(p.t, node.Read{Linearizable: true})
	p.acknowledge(p.victim.Offset())
}
