package replication

import (
	"errors"
	"slices"
	"testing"

	"github.com/kissvdb/kissvdb/replication/logpart"
	"github.com/kissvdb/kissvdb/replication/replay"
)

// logged starts a node, writes records to it, and returns the node and its entire log.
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

// TestReplayLog checks that parts of a log may overlap, and that a part of a diverged log is refused.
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

// FuzzLogPart checks that arbitrary bytes either decode as a part of a log or cause an error.
func FuzzLogPart(f *testing.F) {
	f.Add(uint64(1), uint64(1), []byte("\x00\x00\x00\x00\x01\x01\x00"))
	f.Fuzz(func(t *testing.T, first, last uint64, data []byte) {
		p := replay.New(&tape{})
		if p.Log(&logpart.Part{First: first, Last: last, Data: data}) == nil && last >= first && p.Index() != last {
			t.Errorf("%d of %d", p.Index(), last)
		}
	})
}
