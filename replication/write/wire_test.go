package write

import (
	"reflect"
	"testing"

	"github.com/kissvdb/kissvdb/replication/session"
)

func TestForwardedRoundTrip(t *testing.T) {
	o := outcome{results: [][]byte{{1, 2}, {}, {3}}, at: session.Position{Index: 77, Term: 3}, leaderTerm: 4}
	got, err := decodeForwarded(encodeForwarded(o), 3)
	if err != nil {
		t.Fatal(err)
	}
	if got.at != o.at || got.leaderTerm != o.leaderTerm || !reflect.DeepEqual(lengths(got.results), lengths(o.results)) {
		t.Fatalf("got %+v, want %+v", got, o)
	}
	if _, err := decodeForwarded(encodeForwarded(o), 2); err == nil {
		t.Fatal("three results were taken for two records")
	}
}

func lengths(items [][]byte) (n []int) {
	for _, it := range items {
		n = append(n, len(it))
	}
	return n
}

func FuzzDecodeForwarded(f *testing.F) {
	f.Add(encodeForwarded(outcome{results: [][]byte{{1}}, at: session.Position{Index: 1, Term: 1}, leaderTerm: 1}), 1)
	f.Fuzz(func(t *testing.T, b []byte, want int) {
		if o, err := decodeForwarded(b, want); err == nil && len(o.results) != want {
			t.Fatalf("%d results, want %d", len(o.results), want)
		}
	})
}

func FuzzDecodeForward(f *testing.F) {
	f.Add(encodeForward(session.Ticket{Session: 7, Seq: 3, Low: 2}, [][]byte{{1}, nil}))
	f.Fuzz(func(t *testing.T, b []byte) {
		tk, records, err := decodeForward(b)
		if err == nil && (!tk.Valid() || len(records) == 0) {
			t.Fatalf("accepted %+v with %d records", tk, len(records))
		}
	})
}

func FuzzDecodeTraced(f *testing.F) {
	f.Add([]byte("\x02\x1aabcdefghijklmnopqrstuvwxyz\x01b"))
	f.Fuzz(func(_ *testing.T, b []byte) { _, _, _ = decodeTraced(b) })
}
