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

// maxExamined limits how many items a state machine may test against filters while it applies one record.
// Items that the record changes do not count. The value is the work budget of one log entry (entryWork in
// fsm/plan), divided by the minimum cost of testing an item.
const maxExamined = 32_000_000 / 60

// twin is a second state machine that applies the primary's log. Between entries it is snapshotted,
// restarted and restored, none of which may change its results.
type twin struct {
	dir      string
	store    *fsm.FSM
	snapshot []byte  // the latest snapshot, or nil
	log      []entry // the entries after the snapshot
	index    uint64  // the index of the last entry
	progress func()  // called for each entry
}

// meterScale returns a random factor for sqlite.Config.MeterScale. The second state machine (the twin)
// multiplies the step count of each SQL request by this factor. The twin and the node then disagree on which
// requests exceed the step limit.
//
// The factor is usually between 0.5 and 2. That affects only the few requests near the limit, so one factor
// in eight is large enough to push almost any request over the limit.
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

// check applies e, and compares the outcome with the primary's outcome.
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

// compare checks that the twin's checksum equals want, the primary's checksum.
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

// takeSnapshot takes a new snapshot and discards the log. If the argument whole is true, the snapshot is
// self-contained, and can be restored in an empty directory. Otherwise it depends on the files in t.dir.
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

// reclaim makes the twin release the free pages of its SQL database, so that its file layout differs from
// the primary's. It gives up if a transaction holds the write connection.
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

// restore deletes the twin's files and rebuilds it from a snapshot alone, as a new member would be built.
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
