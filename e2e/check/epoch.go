package check

import "slices"

// Epoch is the part of the stream between two restores, or before the first or after the last.
type Epoch struct {
	Begin  uint64 // the offset just before the epoch's first event
	Events []Event
}

// Join concatenates the epochs into one stream numbered from 1, as if nothing had been
// restored, and renumbers the offsets of ops to match. Responses about events that a restore
// rolled back prove nothing: such writes become Unknown, and such reads are dropped.
func Join(ops []Op, epochs []Epoch) ([]Op, []Event) {
	var joined []Event
	starts := make([]uint64, len(epochs)) // the number of events before each epoch
	for i, epoch := range epochs {
		starts[i] = uint64(len(joined))
		shift := func(offset uint64) uint64 { return starts[i] + offset - epoch.Begin }
		for _, e := range epoch.Events {
			e.Offset, e.epoch = shift(e.Offset), epoch.Begin
			if e.Tx != [2]uint64{} {
				e.Tx = [2]uint64{shift(e.Tx[0]), shift(e.Tx[1])}
			}
			joined = append(joined, e)
		}
	}
	// renumber maps an offset to the joined stream, and reports whether a restore rolled it
	// back.
	renumber := func(offset uint64) (at uint64, undone bool) {
		i := len(epochs) - 1
		for i > 0 && offset < epochs[i].Begin {
			i--
		}
		at = starts[i] + offset - epochs[i].Begin
		if i+1 < len(epochs) && at > starts[i+1] {
			return starts[i+1], true
		}
		return at, false
	}
	if len(epochs) < 2 {
		return ops, joined
	}
	ops = slices.Clone(ops)
	for i := range ops {
		op := &ops[i]
		at, undone := renumber(op.Offset)
		op.Offset = at
		if op.Transaction != nil {
			op.Transaction = op.Transaction.renumbered(renumber)
		}
		switch {
		case op.Read != nil:
			read := *op.Read
			read.AtLeast, _ = renumber(read.AtLeast)
			op.Read = &read
			if undone {
				op.Outcome = Never
			}
		case undone && op.Outcome == Done:
			op.Outcome, op.Offset = Unknown, 0
		case undone:
			op.Outcome, op.Offset = Never, 0
		}
	}
	return slices.DeleteFunc(ops, func(op Op) bool { return op.Read != nil && op.Outcome == Never }), joined
}

// renumbered returns a copy of t with the offsets of the joined stream. If a restore may have rolled back
// the snapshot that t read, Last is 0 in the copy.
func (t Transaction) renumbered(renumber func(uint64) (at uint64, undone bool)) *Transaction {
	t.First, _ = renumber(t.First)
	last, undone := renumber(t.Last)
	t.Last = last
	if undone {
		t.Last = 0
	}
	return &t
}
