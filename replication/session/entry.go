package session

import (
	"encoding/binary"
	"slices"
)

// The first byte of every log entry is its kind.
const (
	// EntryOpening is the first entry of a term, and holds the cluster's id. When a cluster is founded, an entry
	// for the state machine may follow the id.
	EntryOpening = 1
	// EntryBatches holds records for the state machine, with their tickets.
	EntryBatches = 2
)

// Batch describes one batch of an entry: its ticket and number of records.
type Batch struct {
	Ticket
	Records int
}

// contains reports whether parts includes the batch that ticket t identifies.
func contains(parts []Batch, t Ticket) bool {
	return slices.ContainsFunc(parts, func(p Batch) bool { return p.SameBatch(t) })
}

// AppendBatches appends the header of a log entry to b. The header holds the entry's kind, the number of batches in
// parts, and each batch's ticket and number of records. The caller appends the state machine's encoding of the
// records after the header.
func AppendBatches(b []byte, parts []Batch) []byte {
	b = append(b, EntryBatches)
	b = binary.AppendUvarint(b, uint64(len(parts)))
	for _, p := range parts {
		b = AppendTicket(b, p.Ticket)
		b = binary.AppendUvarint(b, uint64(p.Records))
	}
	return b
}

// TakeBatches decodes the header that AppendBatches has written. b must begin after the byte with the
// entry's kind. frame is the rest of b, which is the state machine's entry.
func TakeBatches(b []byte) (parts []Batch, frame []byte, err error) {
	n, b, err := TakeUvarint(b)
	if err != nil || n == 0 || n > MaxRecords {
		return nil, nil, ErrMalformed
	}
	parts = make([]Batch, 0, min(n, 16))
	for range n {
		var p Batch
		if p.Ticket, b, err = TakeTicket(b); err != nil {
			return nil, nil, err
		}
		var records uint64
		if records, b, err = TakeUvarint(b); err != nil || records == 0 || records > MaxRecords {
			return nil, nil, ErrMalformed
		}
		p.Records = int(records)
		parts = append(parts, p)
	}
	return parts, b, nil
}

// Position is the index and term of an entry.
type Position struct{ Index, Term uint64 }

// MaxRecords limits the records of one entry.
const MaxRecords = 4096
