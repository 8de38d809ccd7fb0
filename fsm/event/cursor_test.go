package event

import (
	"bytes"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestSlowCursorGapsOnlyBehindRetention lets a cursor fall further and further behind. The cursor must get
// its next event as long as that event's segment is retained, and afterwards a Gap that covers exactly the
// deleted events.
func TestSlowCursorGapsOnlyBehindRetention(t *testing.T) {
	t.Parallel()
	cfg, m := testConfig(t.TempDir()), generator{value: 300}
	cfg.Retention, cfg.Ring = 3, 4
	l := open(t, cfg)
	fill(t, l, m, 10, 1)
	for l.Head() < 400 {
		after := l.Head() - 9
		slow := l.Cursor(after)
		next := after + 1
		for range 12 {
			fill(t, l, m, l.Head()+3, 3)
			if oldest := l.Oldest(); oldest > next {
				b, err := slow.Next(t.Context(), 1)
				if err != nil || b.Gap == nil || *b.Gap != (Gap{From: next, To: oldest - 1}) || b.Last != oldest-1 || len(b.Events) != 0 {
					t.Fatalf("oldest %d, next %d: %+v, %v", oldest, next, b.Gap, err)
				}
				next = oldest
			}
			b, err := slow.Next(t.Context(), 1)
			if err != nil || b.Gap != nil || b.Events[0].Offset != next {
				t.Fatalf("oldest %d, next %d: gap %+v, %v", l.Oldest(), next, b.Gap, err)
			}
			next = b.Last + 1
		}
	}
}

func TestMemoryModeKeepsBufferSize(t *testing.T) {
	t.Parallel()
	cfg, m := testConfig(""), generator{value: 10}
	cfg.BufferSize = 30
	l := open(t, cfg)
	fill(t, l, m, 30, 1)
	wantHistory(t, l, m, 1, 30)
	fill(t, l, m, 32, 1)
	wantHistory(t, l, m, 3, 32)
	slow := l.Cursor(2)
	fill(t, l, m, 37, 1)
	b, err := slow.Next(t.Context(), 1)
	if err != nil || b.Gap == nil || *b.Gap != (Gap{From: 3, To: 7}) {
		t.Fatalf("%+v, %v", b, err)
	}
	if b, err = slow.Next(t.Context(), 1); err != nil || b.Events[0].Offset != 8 {
		t.Fatalf("%+v, %v", b, err)
	}
}

// TestMemoryModeDropsWholeTransactions checks that a log without files evicts each transaction as a whole.
// A transaction that does not fit in memory must be reported to readers as a Gap.
func TestMemoryModeDropsWholeTransactions(t *testing.T) {
	t.Parallel()
	cfg := testConfig("")
	cfg.BufferSize = 4
	l := open(t, cfg)
	next := uint64(1)
	appendGroup := func(size uint64) {
		var events []record.Event
		for i := range size {
			e := record.Event{Offset: next + i, Type: record.StateDeleted, Key: []byte("k"), Reason: record.TTL}
			if size > 1 {
				e.TxFirst, e.TxLast = next, next+size-1
			}
			events = append(events, e)
		}
		if err := l.Append(events); err != nil {
			t.Fatal(err)
		}
		l.Publish()
		next += size
	}
	for _, step := range []struct{ size, oldest uint64 }{
		{1, 1}, {3, 1}, {1, 2}, {1, 5}, {2, 5}, {6, 15}, {1, 15},
	} {
		appendGroup(step.size)
		if l.Oldest() != step.oldest {
			t.Fatalf("after %d: oldest %d, want %d", next-1, l.Oldest(), step.oldest)
		}
	}
	b, err := l.Cursor(0).Next(t.Context(), 10)
	if err != nil || b.Gap == nil || b.Gap.To != 14 {
		t.Fatalf("%+v, %v", b, err)
	}
}

// TestCursorAheadWaits checks that a cursor waits if this node has not reached the cursor's offset yet.
func TestCursorAheadWaits(t *testing.T) {
	t.Parallel()
	for _, dir := range []string{"", t.TempDir()} {
		l, m := open(t, testConfig(dir)), generator{value: 10}
		fill(t, l, m, 5, 1)
		c := l.Cursor(10)
		fill(t, l, m, 10, 1)
		if !blocked(t, c) {
			t.Fatalf("dir %q: delivered before its position was passed", dir)
		}
		fill(t, l, m, 12, 1)
		b, err := c.Next(t.Context(), 10)
		if err != nil || b.Gap != nil || len(b.Events) != 2 || b.Events[0].Offset != 11 {
			t.Fatalf("dir %q: %+v, %v", dir, b, err)
		}
	}
}

// TestResumeInsideTransaction checks that a cursor which starts inside a transaction gets the rest of the
// transaction.
func TestResumeInsideTransaction(t *testing.T) {
	t.Parallel()
	m := generator{value: 10}
	for name, ring := range map[string]int{"ring": 100, "files": 1} {
		cfg := testConfig(t.TempDir())
		cfg.Ring = ring
		l := open(t, cfg)
		fill(t, l, m, 60, 20)
		b, err := l.Cursor(41).Next(t.Context(), 1)
		if err != nil || len(b.Events) != 3 || b.Events[0].Offset != 42 || b.Last != 44 {
			t.Fatalf("%s: %+v, %v", name, b, err)
		}
	}
}

// TestRingAndFilesAgree checks that events are the same whether they are read from memory or, after the log
// is reopened, from the segment files.
func TestRingAndFilesAgree(t *testing.T) {
	t.Parallel()
	cfg, m := testConfig(t.TempDir()), generator{value: 100}
	cfg.Ring = 1000
	l := open(t, cfg)
	fill(t, l, m, 300, 9)
	wantHistory(t, l, m, 1, 300)
	if s := l.Stats(); s.RingEvents != 300 || s.FileEvents != 0 {
		t.Fatalf("%+v", s)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	l = open(t, cfg)
	wantHistory(t, l, m, 1, 300)
	if s := l.Stats(); s.RingEvents != 0 || s.FileEvents != 300 {
		t.Fatalf("%+v", s)
	}
}

func TestRingIsBoundedByBytes(t *testing.T) {
	t.Parallel()
	r := newRing(1000, 5000, 0, 0)
	for offset := uint64(1); offset <= 100; offset++ {
		e := &Event{Event: generator{value: 500}.event(offset)}
		r.add(e)
		if r.bytes > 5000 && r.low != r.high {
			t.Fatalf("%d bytes in %d..%d", r.bytes, r.low, r.high)
		}
		if r.get(offset) != e || r.get(r.low) == nil || r.low > 1 && r.get(r.low-1) != nil {
			t.Fatalf("offset %d: holds %d..%d", offset, r.low, r.high)
		}
	}
	if r.low < 50 {
		t.Fatalf("holds %d..%d", r.low, r.high)
	}
}

// TestFileEndsInsideTransaction checks that a cursor does not split a transaction of which only the
// beginning has been written to the file. The first batch must end before the transaction, and the second
// must contain all of it.
func TestFileEndsInsideTransaction(t *testing.T) {
	t.Parallel()
	l := open(t, Config{Dir: t.TempDir(), SegmentBytes: 1 << 20, Retention: 2, Ring: 2})
	put := func(offset uint64, size int) record.Event {
		return record.Event{Type: record.StateUpdated, Offset: offset, Key: []byte("k"), Value: bytes.Repeat([]byte("1"), size)}
	}
	events := []record.Event{put(1, 1), put(2, blockSize), put(3, 1)}
	for i := 1; i < 3; i++ {
		events[i].TxFirst, events[i].TxLast = 2, 3
	}
	if err := l.Append(events); err != nil {
		t.Fatal(err)
	}
	l.Publish()
	c := l.Cursor(0)
	for _, want := range []uint64{1, 3} {
		if b, err := c.Next(t.Context(), 0); err != nil || b.Last != want {
			t.Fatalf("the batch ends at %d, want %d: %v", b.Last, want, err)
		}
	}
}
