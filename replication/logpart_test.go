package replication

import (
	"errors"
	"slices"
	"testing"

	"github.com/kissvdb/kissvdb/replication/logpart"
	"github.com/kissvdb/kissvdb/replication/replay"
)

// logged returns the log of a node with these records, from its beginning.
func logged(t *testing.T, records ...string) (n *testNode, part *logpart.Part) {
	t.Helper()
	n, _ = startLedger(t, t.TempDir())
	for _, rec := range records {
		propose(t, n, rec)
	}
	part, err := n.Backups.ReadLog(0, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	return n, part
}

// TestReplayLog: parts may overlap, and those of another history are refused.
func TestReplayLog(t *testing.T) {
	t.Parallel()
	n, all := logged(t, "a", "b", "c", "d")
	cut := func(after uint64) *logpart.Part {
		t.Helper()
		part, err := n.Backups.ReadLog(after, 1)
		if err != nil {
			t.Fatal(err)
		}
		return part
	}
	first := cut(0)
	for first.Last < all.Last-1 {
		next := cut(first.Last)
		first.Data, first.Last = logpart.Join(first.Data, next.Data), next.Last
	}
	l := openLedger(t, t.TempDir())
	p := replay.New(l)
	for _, part := range []*logpart.Part{first, first, all} {
		if err := p.Log(part); err != nil {
			t.Fatal(err)
		}
	}
	if got, want := l.lines(), []string{"a", "b", "c", "d"}; !slices.Equal(got, want) || p.Index() != all.Last {
		t.Errorf("replayed %q to entry %d, want %q to %d", got, p.Index(), want, all.Last)
	}

	other, _ := logged(t, "a", "b", "c", "other", "e")
	part, err := other.Backups.ReadLog(all.Last, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Log(part); !errors.Is(err, replay.ErrOtherHistory) {
		t.Errorf("a part of another log: %v", err)
	}
	if err := p.Log(cut(all.Last - 1)); err != nil {
		t.Error(err)
	}
}

// FuzzLogPart: any bytes are a part of a log or an error.
func FuzzLogPart(f *testing.F) {
	f.Add(uint64(1), uint64(1), []byte("\x00\x00\x00\x00\x01\x01\x00"))
	f.Fuzz(func(t *testing.T, first, last uint64, data []byte) {
		p := replay.New(&tape{})
		if p.Log(&logpart.Part{First: first, Last: last, Data: data}) == nil && last >= first && p.Index() != last {
			t.Errorf("%d of %d", p.Index(), last)
		}
	})
}
