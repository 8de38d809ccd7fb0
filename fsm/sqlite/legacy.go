package sqlite

import "github.com/kissvdb/kissvdb/fsm/sqlite/engine"

// This file is needed only for logs from before record.FormatScheduled, in which each node decided by its own
// quota whether a request was slow. Those entries keep their effect, so what a quota counts for their formats must
// not change.

// A Reading is the result of running a request under a step quota. See Store.Quickly.
type Reading struct {
	Slow bool // the quota was exceeded, so the record was refused
	// Uncertain is true if another node may have reached a different value of Slow. That can happen because
	// the measured cost includes the size of the values in a statement's VM registers, and a cached
	// statement may still hold values from its previous execution on this node.
	Uncertain bool
	Random    bool // true if the request has drawn random numbers, which depend on when and how it runs
}

// An Override forces a request to count as quick or as slow. It is meant for requests that nodes may have
// classified differently; see Reading.Uncertain.
type Override uint8

// These are the possible values of an Override.
const (
	NoOverride Override = iota
	// OverrideQuick ignores the cost of large operands, which is the only cost that can differ between
	// nodes. The request then counts as slow only if every node must have found it slow.
	OverrideQuick
	OverrideSlow
)

// operandCount tracks the extra steps that a request is charged for operating on large values. This is the
// part of a request's cost that can differ between connections.
type operandCount struct {
	waived  bool
	sampled bool // true if the size of any operand was measured
	charged bool // true if an operand was large enough to add to the cost
}

// charge returns the extra cost per VM step for an operand of the given size in bytes.
func (o *operandCount) charge(bytes int) int {
	if o.waived {
		return 0
	}
	o.sampled = true
	o.charged = o.charged || bytes >= engine.MovedPerStep
	return bytes / engine.MovedPerStep
}

// Quickly runs a request under a quota of quickSteps. It passes a Runner with that quota to the given
// callback, and reports whether the request has exceeded the quota.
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
	return s.w.c.host.Draws
}

// EntryIsFull reports whether the current entry can take no more SQL, because its requests have used more
// than quickSteps, or because it commits SQL that has run in the background.
func (s *Store) EntryIsFull() bool { return s.entry.steps > quickSteps }
