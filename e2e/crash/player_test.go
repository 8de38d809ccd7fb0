package crash

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness/simnet"
	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/nodetest"
)

const (
	keys = 64
	// The table fills one chunk of 8 MiB and begins another, because only full chunks get patches.
	rows, rowBytes = 2100, 3900
	// The vectors take over 1 MiB, so that a follower receives their file separately and can link it.
	points, dimensions = 150, 2048
	collection         = "points"
)

// A player runs the nodes of a scenario, and reports its progress to the process that observes the disk.
type player struct {
	t        *testing.T
	stage    stage
	setup    setup
	network  simnet.Network
	random   *rand.ChaCha8
	progress progress

	victim *member
	writer *member // the node that receives the writes
	others []*member
}

func newPlayer(t *testing.T, at stage, s setup) *player {
	p := &player{t: t, stage: at, setup: s, random: rand.NewChaCha8([32]byte{})}
	p.progress.Digests = map[uint64]string{}
	p.startVictim(ampleSpace)
	p.writer = p.victim
	for _, id := range s.others {
		p.writer = s.start(t, &p.network, id, at.dataDir(id), ampleSpace)
		p.others = append(p.others, p.writer)
	}
	p.victim.awaitVote(t)
	for _, m := range p.others {
		m.awaitVote(t)
	}
	p.fill()
	return p
}

func (p *player) startVictim(free int64) {
	p.victim = p.setup.start(p.t, &p.network, victim, p.stage.dataDir(victim), free)
}

// begin names the following steps.
func (p *player) begin(phase string) {
	p.progress.Phase = phase
	must(p.t, p.stage.save(p.progress))
}

// acknowledge records that the victim must never lose the data up to offset, nor the entries that it has applied.
func (p *player) acknowledge(offset uint64) {
	p.progress.Offset, p.progress.Index = offset, p.victim.Progress().AppliedIndex
	must(p.t, p.stage.save(p.progress))
}

// wrote takes the result of a write, and records the data that a node must have at its offset.
func (p *player) wrote(res record.Result, err error) {
	p.t.Helper()
	must(p.t, err)
	if p.writer == p.victim {
		p.acknowledge(res.Offset)
	}
	p.writer.awaitRead(p.t, node.Read{MinOffset: res.Offset})
	p.progress.Digests[res.Offset] = p.writer.digest(p.t)
	must(p.t, p.stage.save(p.progress))
}

func (p *player) fill() {
	ctx := nodetest.Timeout(p.t)
	create := record.VectorCreate{Collection: []byte(collection), Dim: dimensions, Metric: record.Dot}
	_, err := p.writer.Vectors.Create(ctx, create, nil)
	must(p.t, err)
	p.exec("CREATE TABLE t(id INTEGER PRIMARY KEY, v BLOB)")
	p.exec(fmt.Sprintf("INSERT INTO t SELECT value, randomblob(%d) FROM generate_series(1, %d)", rowBytes, rows))
	p.putKeys(0, keys)
	p.putVectors(points)
}

// overwrite replaces some of the rows and vectors, and the keys in the given range.
func (p *player) overwrite(fromKey, toKey int) {
	p.exec(fmt.Sprintf("UPDATE t SET v = randomblob(%d) WHERE id %% 20 = %d", rowBytes, fromKey%20))
	p.putVectors(points / 10)
	p.putKeys(fromKey, toKey)
}

func (p *player) exec(sql string) {
	p.wrote(p.writer.SQL.Exec(nodetest.Timeout(p.t), statement(sql), nil))
}

func statement(sql string) *record.SQLExec {
	return record.NewSQLExec(record.SQLStatement{SQL: []byte(sql)})
}

func key(i int) string { return fmt.Sprintf("key%02d", i) }

func (p *player) putKeys(from, to int) {
	var batch record.StateBatch
	value := make([]byte, p.setup.valueBytes*3/4)
	for i := from; i < to; i++ {
		_, _ = p.random.Read(value) // Read never fails.
		batch.Puts = append(batch.Puts, nodetest.Put(key(i), `"`+base64.StdEncoding.EncodeToString(value)+`"`))
	}
	p.wrote(p.writer.State.Batch(nodetest.Timeout(p.t), batch, nil))
}

func (p *player) putVectors(count int) {
	batch := record.VectorPutBatch{Collection: []byte(collection)}
	r, values := rand.New(p.random), make([]float32, dimensions)
	for i := range count {
		for j := range values {
			values[j] = r.Float32()
		}
		batch.Items = append(batch.Items, record.VectorPut{ID: fmt.Append(nil, i), Vector: record.AppendVector(nil, values)})
	}
	p.wrote(p.writer.Vectors.PutBatch(nodetest.Timeout(p.t), batch, nil))
}

func (p *player) deleteKey(key string) {
	p.wrote(p.writer.State.Delete(nodetest.Timeout(p.t), record.StateDelete{Key: []byte(key)}, nil))
}

func (p *player) vacuum() {
	reclaimed, res, err := p.writer.Vectors.Vacuum(nodetest.Timeout(p.t), collection, nil)
	if p.wrote(res, err); reclaimed == 0 {
		p.t.Fatal("the vacuum has found nothing to remove")
	}
}

// evictTombstones deletes so many long keys that the store forgets all earlier deletions.
func (p *player) evictTombstones() {
	var limit uint64
	testenv.Eventually(p.t, "the memory limit to bound the tombstones", func() bool {
		p.writer.store.View(func(v *fsm.View) { limit = v.Bounds.Tombstones })
		return limit > 0 && limit < state.MaxTombstoneBytes
	})
	var operations []node.Operation
	padding := strings.Repeat("x", record.MaxKeyLen-8)
	for i := range int(limit)/len(padding) + 2 {
		put := nodetest.Put(fmt.Sprint(i, padding), "0")
		operations = append(operations, &put, &record.StateDelete{Key: put.Key})
	}
	p.wrote(p.writer.Transact(nodetest.Timeout(p.t), operations, nil))
}

// cleanUp sets the victim's free space, and waits until its cleaner has replaced all snapshots with a current one.
func (p *player) cleanUp(free int64) {
	p.t.Helper()
	p.victim.free.Store(free)
	p.victim.awaitSnapshot(p.t, p.progress.Index)
	testenv.Eventually(p.t, "the older snapshots to be removed", func() bool { return len(p.victim.glob(snapshots)) == 1 })
}
