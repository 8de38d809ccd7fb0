package machine

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/session"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// tape is a state machine that keeps the entries it was given.
type tape struct {
	entries [][]byte
	err     error
}

func (t *tape) EncodeEntry(dst []byte, _ uint64, _ time.Duration, records [][]byte) []byte {
	return session.AppendList(dst, records)
}

func (t *tape) Apply(_, _ uint64, entry []byte) ([][]byte, error) {
	if t.err != nil {
		return nil, t.err
	}
	records, err := session.DecodeList(entry)
	if err != nil {
		return nil, err
	}
	t.entries = append(t.entries, bytes.Clone(entry))
	return records, nil
}

func (t *tape) SnapshotCost() (int64, bool) { return 0, true }

func (t *tape) Snapshot(bool) (func(io.Writer, func(*os.File, int64) error) error, func(), error) {
	frozen := session.AppendList(nil, t.entries)
	persist := func(w io.Writer, _ func(*os.File, int64) error) error {
		_, err := w.Write(frozen)
		return err
	}
	return persist, func() {}, nil
}

func (t *tape) Restore(r io.Reader) error {
	b, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	t.entries, err = session.DecodeList(b)
	return err
}

func dataEntry(index, term uint64, records ...[]byte) *raft.Log {
	parts := []session.Batch{{Ticket: session.Ticket{Session: 1, Seq: index, Low: index}, Records: len(records)}}
	return &raft.Log{Index: index, Term: term, Type: raft.LogCommand, Data: session.AppendList(session.AppendBatches(nil, parts), records)}
}

func TestMachineAppliesAndAdvances(t *testing.T) {
	m := New(&tape{}, Config{Fatal: func(err error) { t.Fatal(err) }})
	id := peer.NewClusterID()
	responses := m.ApplyBatch([]*raft.Log{
		{Index: 2, Term: 1, Type: raft.LogCommand, Data: append([]byte{session.EntryOpening}, id[:]...)},
		{Index: 3, Term: 1, Type: raft.LogConfiguration},
		dataEntry(4, 1, []byte("a"), []byte("b")),
	})
	a, ok := responses[2].(Response)
	if !ok || len(a.Results) != 2 || a.Term != 1 {
		t.Fatalf("response %+v", responses[2])
	}
	if m.cluster != id || m.Applied.Position() != (session.Position{Index: 4, Term: 1}) {
		t.Fatalf("cluster %s, applied %+v", m.cluster, m.Applied.Position())
	}
}

// TestMachineKeepsItsClusterID checks that a different cluster id in a later opening entry is ignored. A
// leader writes such an entry if it has not learned the cluster id yet.
func TestMachineKeepsItsClusterID(t *testing.T) {
	adopted := 0
	m := New(&tape{}, Config{Fatal: func(err error) { t.Fatal(err) }, OnCluster: func(peer.ClusterID) error { adopted++; return nil }})
	first, second := peer.NewClusterID(), peer.NewClusterID()
	for i, id := range []peer.ClusterID{first, second} {
		m.Apply(&raft.Log{Index: uint64(i + 1), Term: 1, Type: raft.LogCommand, Data: append([]byte{session.EntryOpening}, id[:]...)})
	}
	if m.cluster != first || adopted != 1 {
		t.Fatalf("cluster %s, adopted %d times", m.cluster, adopted)
	}
}

// TestMachineStopsAtTheFirstError checks that after an I/O error nothing is applied and no snapshot is
// taken.
func TestMachineStopsAtTheFirstError(t *testing.T) {
	var fatal error
	sm := &tape{err: errors.New("disk")}
	m := New(sm, Config{Fatal: func(err error) { fatal = err }})
	if err, ok := m.Apply(dataEntry(1, 1, []byte("a"))).(error); !ok || !errors.Is(err, ErrFailed) {
		t.Fatalf("response %v", err)
	}
	sm.err = nil
	m.Apply(dataEntry(2, 1, []byte("b")))
	if fatal == nil || len(sm.entries) != 0 || m.Applied.Position().Index != 0 {
		t.Fatalf("fatal %v, applied %d entries", fatal, len(sm.entries))
	}
	if _, err := m.Snapshot(); err == nil {
		t.Fatal("a failed machine took a snapshot")
	}
}

func TestMachineRefusesUnknownEntries(t *testing.T) {
	for _, data := range [][]byte{nil, {99}, {session.EntryOpening, 1, 2}} {
		failed := false
		m := New(&tape{}, Config{Fatal: func(error) { failed = true }})
		m.Apply(&raft.Log{Index: 1, Term: 1, Type: raft.LogCommand, Data: data})
		if !failed {
			t.Errorf("entry % x was accepted", data)
		}
	}
}

func TestWatermarkWait(t *testing.T) {
	var w Watermark
	done := make(chan error, 1)
	go func() { done <- w.Wait(context.Background(), 3) }()
	for i := uint64(1); i <= 3; i++ {
		w.advance(session.Position{Index: i, Term: 1})
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	w.advance(session.Position{Index: 2, Term: 9})
	if w.Position() != (session.Position{Index: 3, Term: 1}) {
		t.Fatal("the watermark went back")
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Millisecond)
	defer cancel()
	if err := w.Wait(ctx, 4); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("err = %v", err)
	}
}

// entryOf returns a log entry with one single-record batch for each sequence number in seqs.
func entryOf(index uint64, seqs ...uint64) *raft.Log {
	var parts []session.Batch
	var records [][]byte
	for _, seq := range seqs {
		parts = append(parts, session.Batch{Ticket: session.Ticket{Session: 1, Seq: seq, Low: 1}, Records: 1})
		records = append(records, []byte{byte(seq)})
	}
	return &raft.Log{Index: index, Term: 1, Type: raft.LogCommand, Data: session.AppendList(session.AppendBatches(nil, parts), records)}
}

// TestMachineAppliesNoBatchTwice checks that an entry with an already applied batch is skipped entirely,
// and that its other batches can be written again. The same must hold after a restore from a snapshot.
func TestMachineAppliesNoBatchTwice(t *testing.T) {
	sm := &tape{}
	m := New(sm, Config{Fatal: func(err error) { t.Fatal(err) }})
	for i, c := range []struct {
		seqs []uint64
		void bool
	}{
		{[]uint64{1, 2}, false},
		{[]uint64{3, 2}, true},
		{[]uint64{3}, false},
		{[]uint64{1}, true},
		{[]uint64{4, 4}, true},
		{[]uint64{5, 4}, false},
	} {
		entries := len(sm.entries)
		a, ok := m.Apply(entryOf(uint64(i+1), c.seqs...)).(Response)
		if !ok || a.Void != c.void || len(a.Results) != len(sm.entries[entries:])*len(c.seqs) {
			t.Fatalf("entry of %v: %+v, %d applied", c.seqs, a, len(sm.entries)-entries)
		}
		if m.Applied.Position().Index != uint64(i+1) {
			t.Fatalf("at %+v after entry %d", m.Applied.Position(), i+1)
		}
		var b bytes.Buffer
		h := snapshotHeader{at: m.Applied.Position(), sessions: m.Sessions.Freeze()}
		if err := h.write(&b); err != nil {
			t.Fatal(err)
		}
		b.Write(session.AppendList(nil, sm.entries))
		m = New(sm, m.cfg)
		if err := m.Restore(io.NopCloser(&b)); err != nil {
			t.Fatal(err)
		}
	}
	if len(sm.entries) != 3 {
		t.Fatalf("%d entries were applied, want 3", len(sm.entries))
	}
}

// TestBacklog checks that the backlog counts the entries applied since the last successful snapshot.
func TestBacklog(t *testing.T) {
	b := Backlog{grown: make(chan struct{}, 1)}
	limit := Growth{Bytes: 1000, Replay: time.Second}
	b.Watch(limit)
	b.add(900, 1, time.Millisecond)
	if len(b.grown) > 0 {
		t.Error("too few bytes are signalled")
	}
	b.add(0, 1, time.Second)
	if len(b.grown) == 0 {
		t.Error("a long replay is not signalled")
	}
	b.begin()(false)
	if size := b.Size(); size.Entries != 2 || !size.Reaches(limit) {
		t.Errorf("after a snapshot that was not written: %+v", size)
	}
	end := b.begin()
	b.add(4000, 1, 0)
	if !b.Writing() || !b.Outruns(4000) || b.Outruns(5000) {
		t.Error("what came while one is written does not count")
	}
	if b.ReplayTime() < time.Second {
		t.Error("a start would not have the snapshot yet")
	}
	end(true)
	if b.ReplayTime() != 0 {
		t.Errorf("a start would take %s", b.ReplayTime())
	}
	if b.Writing() || b.Outruns(0) || b.Size().Entries != 1 {
		t.Errorf("after a snapshot: %+v", b.Size())
	}
	if b.Cooldown() > time.Minute {
		t.Error("a quick one delays the next")
	}
	b.restored()
	if size := b.Size(); size != (Growth{}) {
		t.Errorf("after an installed one: %+v", size)
	}
}

func TestEntryIsNotAppliedTwice(t *testing.T) {
	var fatal error
	sm := &tape{}
	m := New(sm, Config{Fatal: func(err error) { fatal = err }})
	m.ApplyBatch([]*raft.Log{dataEntry(5, 1, []byte("a"))})
	m.ApplyBatch([]*raft.Log{dataEntry(4, 1, []byte("b"))})
	if fatal == nil || len(sm.entries) != 1 {
		t.Errorf("%d entries are applied, fatal error %v", len(sm.entries), fatal)
	}
}

func TestSnapshotIndexMatchesContent(t *testing.T) {
	m := New(&tape{}, Config{})
	m.ApplyBatch([]*raft.Log{dataEntry(5, 1, []byte("a"))})
	store := openStore(t, t.TempDir())
	for index, ok := range map[uint64]bool{4: false, 5: true} {
		frozen, err := m.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		sink, err := store.Snapshots.Create(1, index, 1, raft.Configuration{}, 1, nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := frozen.Persist(sink); (err == nil) != ok {
			t.Errorf("the state of entry 5 as a snapshot of entry %d: %v", index, err)
		}
		frozen.Release()
	}
}

// TestDamagedHeaderIsNotRestored flips a bit in each byte of a snapshot's header. The state machine stops reading
// before the end of the file, and so never reaches the checksum.
func TestDamagedHeaderIsNotRestored(t *testing.T) {
	m := New(&tape{}, Config{})
	m.Apply(dataEntry(5, 1, []byte("a")))
	dir := t.TempDir()
	store := openStore(t, dir)
	id, err := m.WriteSnapshot(store.Snapshots, &raft.SnapshotMeta{Version: 1, Index: 5, Term: 1})
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "snapshots", id, "data")
	intact, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	restore := func(data []byte) error {
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
		_, content, err := store.Snapshots.Open(id)
		if err != nil {
			t.Fatal(err)
		}
		return New(&unreadTape{}, Config{}).Restore(content)
	}
	for i := range intact {
		damaged := bytes.Clone(intact)
		damaged[i] ^= 1
		if err := restore(damaged); !errors.Is(err, storage.ErrDamaged) {
			t.Errorf("with damage in byte %d, Restore returned %v", i, err)
		}
	}
	if err := restore(intact); err != nil {
		t.Error(err)
	}
}

// unreadTape is a state machine that needs nothing from a snapshot.
type unreadTape struct{ tape }

func (*unreadTape) Restore(io.Reader) error { return nil }

func openStore(t *testing.T, dir string) *storage.Store {
	store, err := storage.Open(storage.Config{
		Dir: dir, LogBytes: 1 << 20, FreeSpace: func(string) (uint64, error) { return 1 << 40, nil },
		Fatal: func(err error) { t.Error(err) }, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	return store
}
