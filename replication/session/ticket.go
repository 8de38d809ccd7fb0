// Package session ensures that a batch of writes takes effect once, even if it is sent several times. Each batch
// has a unique id, called its ticket, which is part of its log entry, and a replicated table holds the results by
// ticket.
//
//	ticket.go   tickets, and the session that issues them
//	entry.go    the header of a log entry
//	table.go    the replicated table
//	varint.go   the encoding of numbers and lists
package session

import (
	"encoding/binary"
	"slices"
	"sync"
)

// Ticket identifies a batch.
type Ticket struct {
	Session uint64 // a random id that the sending node chooses at each start
	Seq     uint64 // the batch's sequence number in its session, from 1; zero means no ticket
	Low     uint64 // the lowest sequence number that the session may still retry
}

// SameBatch reports whether t and other identify the same batch.
func (t Ticket) SameBatch(other Ticket) bool { return t.Session == other.Session && t.Seq == other.Seq }

// Valid reports whether a session could have issued t.
func (t Ticket) Valid() bool { return 0 < t.Low && t.Low <= t.Seq }

// AppendTicket appends t to b: Session as 8 bytes, and then Seq and Seq-Low as varints.
func AppendTicket(b []byte, t Ticket) []byte {
	b = binary.BigEndian.AppendUint64(b, t.Session)
	b = binary.AppendUvarint(b, t.Seq)
	return binary.AppendUvarint(b, t.Seq-t.Low)
}

// TakeTicket reads a ticket, and returns the rest of b.
func TakeTicket(b []byte) (t Ticket, rest []byte, err error) {
	if len(b) < 8 {
		return t, nil, ErrMalformed
	}
	t.Session, b = binary.BigEndian.Uint64(b), b[8:]
	if t.Seq, b, err = TakeUvarint(b); err != nil {
		return t, nil, err
	}
	below, b, err := TakeUvarint(b)
	t.Low = t.Seq - below
	if err != nil || !t.Valid() {
		return t, nil, ErrMalformed
	}
	return t, b, nil
}

// Session issues the tickets of one node until the node's process exits. A batch is open, which means that it may
// be sent again, until it is answered or abandoned.
type Session struct {
	id uint64

	mu   sync.Mutex
	last uint64
	open []uint64 // the sequence numbers of the few open batches, in ascending order
}

// Begin opens a new batch and returns its sequence number.
func (s *Session) Begin() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last++
	s.open = append(s.open, s.last)
	return s.last
}

// End closes a batch, which must not be sent again.
func (s *Session) End(seq uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i, ok := slices.BinarySearch(s.open, seq); ok {
		s.open = slices.Delete(s.open, i, i+1)
	}
}

// Ticket returns the ticket for the open batch with sequence number seq. The ticket's Low field rises from call to
// call as earlier batches are closed.
func (s *Session) Ticket(seq uint64) Ticket {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Ticket{Session: s.id, Seq: seq, Low: s.open[0]}
}

// New returns a session. Its id must be random.
func New(id uint64) *Session { return &Session{id: id} }
