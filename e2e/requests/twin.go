package main

import (
	"bytes"
	"context"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// maxExamined is how many items a record may compare with filters in apply, besides those that it
// changes: the budget of package plan for an entry, at the least work for an item.
const maxExamined = 32_000_000 / 60

// twin is a state machine that applies the log of the primary, and is disturbed meanwhile.
type twin struct {
	dir      string
	store    *fsm.FSM
	snapshot []byte  // nil = none
	log      []entry // after the snapshot
	index    uint64  // of the last entry
	progress func()  // called for each entry
}

// meterScale makes the twin count between half and double of what a request costs. Few requests come near the
// limit of steps, so it sometimes counts so much that almost any request exceeds the limit.
func meterScale() float64 {
	if rand.IntN(8) == 0 {
		return 1e6
	}
	return math.Exp2(2*rand.Float64() - 1)
}

// open starts the twin as a node starts: from its files, its snapshot and its log.
func (t *twin) open() (err error) {
	t.store, err = fsm.Open(fsm.Config{
		Dir:              t.dir,
		IncrementalBytes: 1,
		Events:           eventConfig(),
		SQL:              sqlite.Config{Open: true, MeterScale: meterScale},
	})
	if err != nil {
		return failWith("the twin does not open", err)
	}
	t.store.LogEnds(t.index)
	if t.snapshot != nil {
		if err := t.store.Restore(bytes.NewReader(t.snapshot)); err != nil {
			return failWith("the twin cannot restore its snapshot", err)
		}
	}
	for _, e := range t.log {
		if err := t.check(e); err != nil {
			return err
		}
	}
	return nil
}

func (t *twin) close() error {
	store := t.store
	t.store = nil
	if store == nil {
		return nil
	}
	if err := store.Close(); err != nil {
		return failWith("the twin does not close", err)
	}
	return nil
}

// follow applies the next entry.
func (t *twin) follow(e entry) error {
	t.log = append(t.log, e)
	t.index = e.index
	return t.check(e)
}

// check applies an entry, and compares the outcome with that on the primary.
func (t *twin) check(e entry) error {
	t.progress()
	offset, examined := t.store.Offset(), t.examined()
	got, err := apply(t.store, e.index, e.term, e.data)
	if err != nil {
		return failWith("the twin stops", err)
	}
	if !slices.EqualFunc(got.results, e.results, bytes.Equal) {
		return fail("the results differ", "entry %d\nnode: %.300q\ntwin: %.300q", e.index, e.results, got.results)
	}
	if got.offset != e.offset || got.chain != e.chain {
		return fail("the events differ", "entry %d ends at offset %d, on the twin at %d", e.index, e.offset, got.offset)
	}
	events, examined := got.offset-offset, t.examined()-examined
	if examined > events+maxExamined*uint64(max(len(e.results), 1)) {
		return fail("apply examines too many items", "entry %d: %d items for %d events", e.index, examined, events)
	}
	return nil
}

func (t *twin) examined() (items uint64) {
	t.store.View(func(v *fsm.View) { items = v.Examined })
	return items
}

// compare compares a checksum of the primary with that of the twin.
func (t *twin) compare(ctx context.Context, want fsm.Checksum) error {
	got, err := t.store.WaitChecksum(ctx, want.Index)
	if err != nil {
		return failWith("the twin has no checksum", err)
	}
	if got != want {
		return fail("the checksums differ", "node: %+v\ntwin: %+v", want, got)
	}
	return nil
}

// takeSnapshot replaces the snapshot and the log. Only a whole one can be restored in another directory.
func (t *twin) takeSnapshot(whole bool) error {
	persist, release, err := t.store.Snapshot(whole)
	if err != nil {
		return failWith("the twin cannot freeze its state", err)
	}
	defer release()
	var snapshot bytes.Buffer
	attach := func(f *os.File, size int64) error {
		_, err := snapshot.ReadFrom(io.NewSectionReader(f, 0, size))
		return err
	}
	if err := persist(&snapshot, attach); err != nil {
		return failWith("the twin cannot write a snapshot", err)
	}
	t.snapshot, t.log = snapshot.Bytes(), nil
	return nil
}

// reclaim makes the twin return its free pages, so that its file has another layout than the primary's. It gives up
// if a transaction keeps the writer.
func (t *twin) reclaim(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
	defer cancel()
	if err := t.store.NewSQLReclaimer().Reclaim(ctx, true); err != nil && ctx.Err() == nil {
		return failWith("the twin cannot return its free pages", err)
	}
	return nil
}

func (t *twin) restart() error {
	if err := t.close(); err != nil {
		return err
	}
	return t.open()
}

// restore replaces the twin by one that has nothing but a snapshot, as a new member.
func (t *twin) restore() error {
	if err := t.takeSnapshot(true); err != nil {
		return err
	}
	if err := t.close(); err != nil {
		return err
	}
	if err := os.RemoveAll(t.dir); err != nil {
		return err
	}
	return t.open()
}
