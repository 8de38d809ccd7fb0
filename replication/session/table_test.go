package session

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
)

// add1 adds an entry with a single batch to the table unless the batch is a duplicate, as package machine
// does.
func (s *Table) add1(index uint64, t Ticket, results ...[]byte) bool {
	parts := []Batch{{Ticket: t, Records: len(results)}}
	if !s.AllNew(parts) {
		return false
	}
	s.Add(Position{Index: index, Term: 1}, parts, results)
	return true
}

// sender models one node, with its session and the batches that it may retry.
type sender struct {
	Session
	sent []uint64
}

// TestSessionsAgainstModel feeds the table with batches that arrive once, repeatedly, late, or after their sender
// has abandoned them. It compares the table's answers with a reference model that never evicts anything.
func TestSessionsAgainstModel(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	senders := make([]*sender, 5)
	for i := range senders {
		senders[i] = &sender{Session: Session{id: rnd.Uint64()}}
	}
	type name struct{ session, seq uint64 }
	applied := map[name][]byte{}  // the model: the result of every applied batch
	closed := map[uint64]uint64{} // the highest Ticket.Low that was applied for each session
	var s Table
	seen := map[BatchState]int{}
	for index := uint64(1); index <= 20_000; index++ {
		from := senders[rnd.IntN(len(senders))]
		switch rnd.IntN(4) {
		case 0: // The sender ends a batch that was answered or abandoned.
			if len(from.open) > 0 {
				from.End(from.open[rnd.IntN(len(from.open))])
			}
			continue
		case 1: // The sender begins a new batch.
			from.sent = append(from.sent, from.Begin())
		}
		if len(from.sent) == 0 {
			continue
		}
		seq := from.sent[max(0, len(from.sent)-1-rnd.IntN(8))]
		tk := Ticket{Session: from.id, Seq: seq, Low: seq}
		if len(from.open) > 0 && from.open[0] < seq {
			tk.Low = from.open[0]
		}
		want := BatchNew
		switch {
		case seq < closed[from.id]:
			want = BatchClosed
		case applied[name{from.id, seq}] != nil:
			want = BatchApplied
		}
		got, v := s.Find(tk)
		if v != want || v == BatchApplied && !bytes.Equal(got.Results[0], applied[name{from.id, seq}]) {
			t.Fatalf("entry %d, batch %d: verdict %d with %q, want %d", index, seq, v, got.Results, want)
		}
		seen[v]++
		result := fmt.Appendf(nil, "result of %d", index)
		if s.add1(index, tk, result) != (want == BatchNew) {
			t.Fatalf("entry %d: a batch with verdict %d", index, want)
		}
		if want == BatchNew {
			applied[name{from.id, seq}] = result
			closed[from.id] = max(closed[from.id], tk.Low)
		}
		if rnd.IntN(100) == 0 { // Simulate a restart or the installation of a snapshot.
			all, err := DecodeTable(EncodeTable(s.Freeze()))
			if err != nil {
				t.Fatal(err)
			}
			s = Table{}
			s.Restore(all)
		}
	}
	if seen[BatchNew] < 100 || seen[BatchApplied] < 100 || seen[BatchClosed] < 100 {
		t.Fatalf("the test has seen too little: %v", seen)
	}
}

// TestSessionsAreBounded checks that the table stays within its limits despite many sessions and large
// results, and that a table restored from a snapshot evicts the same data.
func TestSessionsAreBounded(t *testing.T) {
	var s, other Table
	big := make([]byte, maxSessionBytes/16)
	for i := uint64(1); i <= 1000; i++ {
		tk := Ticket{Session: i * 7919 % 400, Seq: i, Low: 1}
		for _, table := range []*Table{&s, &other} {
			results := [][]byte{{byte(i)}}
			if i%10 == 0 {
				results[0] = big
			}
			table.add1(i, tk, results...)
		}
		if len(s.all) > maxSessions || s.cost > maxSessionBytes {
			t.Fatalf("after %d entries: %d sessions, %d bytes", i, len(s.all), s.cost)
		}
		if i == 500 {
			other.Restore(other.Freeze())
		}
		if _, v := s.Find(tk); v != BatchApplied {
			t.Fatalf("entry %d was forgotten at once", i)
		}
	}
	if !reflect.DeepEqual(s.all, other.all) || s.cost != other.cost {
		t.Fatal("two tables differ")
	}
	cost := 0
	for _, state := range s.all {
		for i := range state.done {
			cost += state.done[i].cost()
		}
	}
	if cost != s.cost {
		t.Fatalf("%d bytes are accounted, %d are there", s.cost, cost)
	}
}

// TestFrozenSessionsStay checks that the result of Freeze does not change when further entries are applied.
func TestFrozenSessionsStay(t *testing.T) {
	var s Table
	for seq := uint64(1); seq <= 4; seq++ {
		s.add1(seq, Ticket{Session: 1, Seq: seq, Low: 1}, []byte{byte(seq)})
	}
	frozen := s.Freeze()
	before := EncodeTable(frozen)
	s.add1(5, Ticket{Session: 1, Seq: 5, Low: 4}, []byte{5})
	s.add1(6, Ticket{Session: 0, Seq: 1, Low: 1}, []byte{6})
	if !bytes.Equal(before, EncodeTable(frozen)) {
		t.Fatal("a frozen table has changed")
	}
}

// TestLayoutOfEntriesAndSessions pins what is written to disk and sent to peers.
func TestLayoutOfEntriesAndSessions(t *testing.T) {
	parts := []Batch{
		{Ticket: Ticket{Session: 0x0102030405060708, Seq: 300, Low: 298}, Records: 2},
		{Ticket: Ticket{Session: 9, Seq: 1, Low: 1}, Records: 200},
	}
	var s Table
	s.add1(5, Ticket{Session: 0x0102030405060708, Seq: 300, Low: 298}, []byte("ab"), nil)
	s.add1(6, Ticket{Session: 9, Seq: 1, Low: 1}, []byte("c"))
	for _, c := range []struct {
		name string
		got  []byte
		want string
	}{
		{"entry", append(AppendBatches(nil, parts), "frame"...),
			"02" + "02" + "0102030405060708" + "ac02" + "02" + "02" + "0000000000000009" + "01" + "00" + "c801" + "6672616d65"},
		{"forwarded batch", AppendList(AppendTicket(nil, parts[0].Ticket), [][]byte{[]byte("ab"), nil}),
			"0102030405060708" + "ac02" + "02" + "02" + "026162" + "00"},
		{"sessions", EncodeTable(s.Freeze()),
			"02" + "0000000000000009" + "01" + "06" + "01" + "01" + "06" + "01" + "01" + "0163" +
				"0102030405060708" + "aa02" + "05" + "01" + "ac02" + "05" + "01" + "02" + "026162" + "00"},
	} {
		if got := hex.EncodeToString(c.got); got != c.want {
			t.Errorf("%s:\n%s, want\n%s", c.name, got, c.want)
		}
	}
}

func FuzzTakeParts(f *testing.F) {
	f.Add(AppendBatches(nil, []Batch{{Ticket: Ticket{Session: 1, Seq: 5, Low: 3}, Records: 2}})[1:])
	f.Add([]byte{0xff, 0xff, 0x0f})
	f.Fuzz(func(t *testing.T, b []byte) {
		parts, frame, err := TakeBatches(b)
		if err != nil {
			return
		}
		again, rest, err := TakeBatches(append(AppendBatches(nil, parts), frame...)[1:])
		if err != nil || !reflect.DeepEqual(parts, again) || !bytes.Equal(rest, frame) {
			t.Fatalf("%+v became %+v: %v", parts, again, err)
		}
		for _, p := range parts {
			if !p.Valid() || p.Records == 0 {
				t.Fatalf("accepted %+v", p)
			}
		}
	})
}

func FuzzDecodeSessions(f *testing.F) {
	var s Table
	s.add1(5, Ticket{Session: 7, Seq: 3, Low: 2}, []byte("a"), nil)
	s.add1(6, Ticket{Session: 9, Seq: 1, Low: 1}, []byte("b"))
	f.Add(EncodeTable(s.Freeze()))
	f.Fuzz(func(t *testing.T, b []byte) {
		all, err := DecodeTable(b)
		if err != nil {
			return
		}
		again, err := DecodeTable(EncodeTable(all))
		if err != nil || !reflect.DeepEqual(all, again) {
			t.Fatalf("%+v became %+v: %v", all, again, err)
		}
		var s Table
		s.Restore(all)
		s.add1(1, Ticket{Session: 7, Seq: 4, Low: 4}, []byte("c")) // Using the decoded table must not panic.
	})
}

// TestClosedInItsOwnEntry covers a batch that is abandoned while it is in flight, and ends up in the same entry as
// a later batch whose Ticket.Low says that the first batch will not be retried.
func TestClosedInItsOwnEntry(t *testing.T) {
	var s Table
	late := Ticket{Session: 1, Seq: 5, Low: 5}
	parts := []Batch{{Ticket: Ticket{Session: 1, Seq: 7, Low: 7}, Records: 1}, {Ticket: late, Records: 1}}
	if !s.AllNew(parts) {
		t.Fatal("the entry is not applied")
	}
	s.Add(Position{Index: 1, Term: 1}, parts, [][]byte{[]byte("seven"), []byte("five")})
	if _, v := s.Find(late); v != BatchClosed {
		t.Errorf("verdict %d on the batch that was given up", v)
	}
	all, err := DecodeTable(EncodeTable(s.Freeze()))
	if err != nil {
		t.Fatalf("a snapshot of it cannot be read: %v", err)
	}
	if len(all) != 1 || len(all[0].done) != 1 || string(all[0].done[0].Results[0]) != "seven" {
		t.Errorf("the table is %+v", all)
	}
}
