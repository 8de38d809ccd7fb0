package sqlite

// This file is needed only for logs from before record.FormatScheduled, in which each node decided by its own
// quota whether a request was slow. Those entries keep their effect, so what a quota counts for their formats must
// not change.

// Quickly calls apply with a Runner that has a quota of steps. It reports whether the quota was exceeded, in which
// case the record was refused.
func (s *Store) Quickly(apply func(Runner)) (exceeded bool) {
	q := &quota{}
	apply(Runner{s: s, quota: q})
	s.entry.steps += q.used
	return q.exceeded()
}

// EntryIsFull reports whether the current entry has used up its quota or has ended a lane.
func (s *Store) EntryIsFull() bool { return s.entry.steps > quickSteps }
