package write

import (
	"bytes"
	"sync"
	"testing"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/session"
)

const entryBytes = 256 << 10

func recordOf(n int) []byte { return bytes.Repeat([]byte{'x'}, n) }

func TestQueueTakesUpToOneEntry(t *testing.T) {
	q := newQueue()
	for range 5 {
		if err := q.put(newProposal([][]byte{recordOf(entryBytes / 2)}, session.Ticket{})); err != nil {
			t.Fatal(err)
		}
	}
	for _, want := range []int{2, 2, 1, 0} {
		if got := len(q.take(entryBytes)); got != want {
			t.Fatalf("took %d proposals, want %d", got, want)
		}
	}
}

func TestSmallRecordsOvertakeLargeRecords(t *testing.T) {
	const large = 4 * entryBytes
	q := newQueue()
	for _, size := range []int{1, large, large + 1, 2, large + 2, 3} {
		if err := q.put(newProposal([][]byte{recordOf(size)}, session.Ticket{})); err != nil {
			t.Fatal(err)
		}
	}
	for i, want := range []int{1 + 2 + 3, large, large + 1, large + 2, 0} {
		if got := sizeOf(q.take(entryBytes)); got != want {
			t.Fatalf("entry %d has %d bytes, want %d", i, got, want)
		}
	}
}

func TestMediumRecordsOvertakeBesideSmallRecords(t *testing.T) {
	const large, medium, small = 4 * entryBytes, overtakingBytes / 2, smallBytes
	q := newQueue()
	for _, size := range []int{large, large, medium, medium, medium, small, small, small, small} {
		if err := q.put(newProposal([][]byte{recordOf(size)}, session.Ticket{})); err != nil {
			t.Fatal(err)
		}
	}
	for i, want := range []int{large + 2*medium + 4*small, large, medium, 0} {
		if got := sizeOf(q.take(entryBytes)); got != want {
			t.Fatalf("entry %d has %d bytes, want %d", i, got, want)
		}
	}
}

func TestQueueTakesSmallRecordsOnlyBesideLargeRecords(t *testing.T) {
	const small, medium = smallBytes, largeBytes / 2
	q := newQueue()
	put := func(sizes ...int) {
		for _, size := range sizes {
			if err := q.put(newProposal([][]byte{recordOf(size)}, session.Ticket{})); err != nil {
				t.Fatal(err)
			}
		}
	}
	put(medium, 1, small, medium, small, small, small-1)
	if got := len(q.takeSmall()); got != 0 {
		t.Fatalf("took %d proposals, although all fit into a small entry", got)
	}
	put(medium, 2, 3)
	q.items[1].abandon()
	for i, want := range []int{4*small - 1, 2 + 3, 0} {
		if got := sizeOf(q.takeSmall()); got != want {
			t.Fatalf("entry %d has %d bytes, want %d", i, got, want)
		}
	}
	if waiting, got := q.size(), sizeOf(q.take(entryBytes)); waiting != 3*medium || got != 3*medium {
		t.Fatalf("%d bytes are accounted, and %d are left", waiting, got)
	}
}

func TestQueueDropsAbandoned(t *testing.T) {
	q := newQueue()
	first, second := newProposal([][]byte{{1}}, session.Ticket{}), newProposal([][]byte{{2}}, session.Ticket{})
	_, _ = q.put(first), q.put(second)
	if first.abandon() != stateQueued {
		t.Fatal("a queued proposal could not be abandoned")
	}
	batch := q.take(entryBytes)
	if len(batch) != 1 || batch[0] != second {
		t.Fatalf("took %d proposals, want the second only", len(batch))
	}
	if second.abandon() != stateTaken {
		t.Fatal("a taken proposal is abandoned with an unknown outcome")
	}
}

func TestRequeueKeepsOrder(t *testing.T) {
	q := newQueue()
	var all []*proposal
	for i := range 4 {
		p := newProposal([][]byte{{byte(i)}}, session.Ticket{})
		all = append(all, p)
		if err := q.put(p); err != nil {
			t.Fatal(err)
		}
		if i == 1 {
			q.requeue(q.take(entryBytes))
		}
	}
	batch := q.take(entryBytes)
	if len(batch) != len(all) {
		t.Fatalf("took %d, want %d", len(batch), len(all))
	}
	for i := range all {
		if batch[i] != all[i] {
			t.Fatalf("proposal %d is out of order", i)
		}
	}
	if q.bytes != 0 {
		t.Fatalf("%d bytes are still accounted", q.bytes)
	}
}

func TestQueueRejectsForwardedOnly(t *testing.T) {
	q := newQueue()
	local, remote := newProposal([][]byte{{1}}, session.Ticket{}), newProposal([][]byte{{2}}, session.Ticket{Session: 1, Seq: 1, Low: 1})
	_, _ = q.put(remote), q.put(local)
	q.rejectForwarded()
	<-remote.done
	if !fault.Is(remote.outcome.err, fault.NoLeader) {
		t.Fatalf("forwarded proposal ended with %v", remote.outcome.err)
	}
	if batch := q.take(entryBytes); len(batch) != 1 || batch[0] != local {
		t.Fatal("the local proposal is gone")
	}
}

func TestQueueRefusesTooMuch(t *testing.T) {
	q := newQueue()
	big := recordOf(maxWaitingBytes / 2)
	for range 2 {
		if err := q.put(newProposal([][]byte{big}, session.Ticket{})); err != nil {
			t.Fatal(err)
		}
	}
	if err := q.put(newProposal([][]byte{{1}}, session.Ticket{})); !fault.Is(err, fault.Overloaded) {
		t.Fatalf("err = %v, want overloaded", err)
	}
}

func TestQueueCloseRefusesAll(t *testing.T) {
	q := newQueue()
	p := newProposal([][]byte{{1}}, session.Ticket{})
	if err := q.put(p); err != nil {
		t.Fatal(err)
	}
	q.close()
	<-p.done
	if !fault.Is(p.outcome.err, fault.NoLeader) {
		t.Fatalf("err = %v", p.outcome.err)
	}
	if err := q.put(newProposal(nil, session.Ticket{})); !fault.Is(err, fault.NoLeader) {
		t.Fatalf("put after close: %v", err)
	}
}

// TestQueueConcurrent has many clients queue and abandon proposals while one goroutine takes them. Every
// proposal must be either taken exactly once or abandoned.
func TestQueueConcurrent(t *testing.T) {
	q := newQueue()
	const clients, each = 8, 500
	var wg sync.WaitGroup
	var mu sync.Mutex
	abandoned := 0
	for range clients {
		wg.Go(func() {
			for i := range each {
				p := newProposal([][]byte{{byte(i)}}, session.Ticket{})
				if err := q.put(p); err != nil {
					t.Error(err)
					return
				}
				if i%3 == 0 && p.abandon() == stateQueued {
					mu.Lock()
					abandoned++
					mu.Unlock()
				}
			}
		})
	}
	stop := make(chan struct{})
	taken := make(chan int)
	go func() {
		n := 0
		for {
			n += len(q.take(entryBytes))
			select {
			case <-stop:
				for rest := q.take(entryBytes); len(rest) > 0; rest = q.take(entryBytes) {
					n += len(rest)
				}
				taken <- n
				return
			case <-q.wake:
			}
		}
	}()
	wg.Wait()
	close(stop)
	if n := <-taken; n+abandoned != clients*each {
		t.Fatalf("%d taken + %d abandoned of %d", n, abandoned, clients*each)
	}
}
