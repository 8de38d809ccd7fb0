package sqlite

// This file is needed only for logs from before record.FormatScheduled, in which each node decided by its own
// quota whether a request was slow. Those entries keep their effect, so what a quota counts for their formats must
// not change.

// A Reading is what the quota has decided for a request.
type Reading struct {
	Slow bool // the quota was exceeded, so the record was refused
	// Uncertain is set if another node may have decided otherwise. The quota counts the operands in the registers
	// of a statement, which include what an earlier run has left on the same connection.
	Uncertain bool
	Random    bool // the request has drawn random numbers, which depend on when and how it runs
}

// An Override corrects an uncertain Reading.
type Override uint8

// The overrides.
const (
	NoOverride    Override = iota
	OverrideQuick          // operands do not count, so the request is slow only if it was slow on every node
	OverrideSlow
)

// operandCount is the part of a quota that depends on the connection.
type operandCount struct {
	waived  bool
	sampled bool // the registers were read
	charged bool // they have added to the cost
}

// charge returns the cost per step of an operand with this size.
func (o *operandCount) charge(bytes int) int {
	if o.waived {
		return 0
	}
	o.sampled = true
	o.charged = o.charged || bytes >= movedPerStep
	return bytes / movedPerStep
}

// Quickly calls apply with a Runner that has a quota of steps.
func (s *Store) Quickly(override Override, apply func(Runner)) Reading {
	q := &quota{operands: operandCount{waived: override == OverrideQuick}}
	if override == OverrideSlow {
		q.used = quickSteps + 1
	}
	draws := s.randomDraws()
	apply(Runner{s: s, quota: q})
	s.entry.steps += q.used
	reading := Reading{Uncertain: q.operands.sampled, Random: s.randomDraws() != draws}
	if q.exceeded() {
		reading.Slow, reading.Uncertain = true, q.operands.charged
	}
	return reading
}

func (s *Store) randomDraws() uint64 {
	if s.w == nil {
		return 0
	}
	return s.w.c.host.draws
}

// EntryIsFull reports whether the current entry has used up its quota or has ended a lane.
func (s *Store) EntryIsFull() bool { return s.entry.steps > quickSteps }
