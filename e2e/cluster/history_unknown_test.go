package cluster

import (
	"math"
	"slices"

	"github.com/anishathalye/porcupine"
)

// resolveUnknown replaces unknown outcomes in the history of a key with what the rest
// of the history proves. Otherwise the checker would have to try too many orders: a few
// dozen unknown writes would take forever. Values are unique, and each successful write
// has the next revision. So:
//
//   - An unknown write whose value was read took effect, at the revision that
//     was read, before that read was answered.
//   - A revision without a write belongs to an unknown write that nobody read.
//     Which one does not matter, as long as it was called in time.
//   - All other unknown writes took effect after everything that was seen, or never.
//
// The returned history is linearizable if and only if the original history is.
func resolveUnknown(ops []porcupine.Operation) []porcupine.Operation {
	s := resolver{reads: map[string]porcupine.Operation{}, written: map[uint64]bool{}}
	for _, op := range ops {
		s.observe(op)
	}
	for _, op := range ops {
		s.classify(op)
	}
	for revision := uint64(1); revision <= s.highest; revision++ {
		if !s.written[revision] {
			s.fill(revision, s.seenAfter(revision))
		}
	}
	// If a compare-and-set that expected the highest observed revision was refused, a higher revision must
	// exist.
	if lost := s.refusedAt(s.highest); lost < math.MaxInt64 {
		s.fill(s.highest+1, lost)
	}
	return s.resolved
}

// resolver is the state of resolveUnknown.
type resolver struct {
	// reads maps each value to the first completed read that returned it.
	reads    map[string]porcupine.Operation
	highest  uint64 // the highest revision that any client saw
	resolved []porcupine.Operation
	// open holds the writes with an unknown outcome whose value was never read.
	open []porcupine.Operation
	// written is the set of revisions that are attributed to a write.
	written map[uint64]bool
}

func (s *resolver) observe(op porcupine.Operation) {
	in, out := op.Input.(opInput), op.Output.(opOutput)
	s.highest = max(s.highest, out.revision)
	if in.kind != opGet || out.revision == 0 {
		return
	}
	if first, ok := s.reads[out.value]; !ok || op.Return < first.Return {
		s.reads[out.value] = op
	}
}

func (s *resolver) classify(op porcupine.Operation) {
	in, out := op.Input.(opInput), op.Output.(opOutput)
	if out.unknown {
		read, seen := s.reads[in.value]
		if !seen {
			s.open = append(s.open, op)
			return
		}
		out = opOutput{revision: read.Output.(opOutput).revision}
		op.Output, op.Return = out, max(read.Return, op.Call)
	}
	if in.kind != opGet && !out.refused {
		s.written[out.revision] = true
	}
	s.resolved = append(s.resolved, op)
}

// fill picks the write that created revision, from among the writes with an unknown outcome. The parameter
// end is the time by which revision is known to have existed, so the write must have been called by then.
//
// fill prefers a compare-and-set that expected revision-1, because such a write cannot have created any other
// revision. Otherwise it takes any put that was called in time. The choice does not matter: end never
// decreases from one revision to the next, so the other candidates remain candidates for the higher
// revisions.
func (s *resolver) fill(revision uint64, end int64) {
	fits := func(kind opKind) int {
		return slices.IndexFunc(s.open, func(op porcupine.Operation) bool {
			in := op.Input.(opInput)
			return in.kind == kind && op.Call <= end && (kind == opPut || in.revision == revision-1)
		})
	}
	i := fits(opCAS)
	if i < 0 {
		i = fits(opPut)
	}
	if i < 0 {
		// No write explains the revision. The checker will report that.
		return
	}
	op := s.open[i]
	s.open = slices.Delete(s.open, i, i+1)
	op.Output = opOutput{revision: revision}
	s.resolved = append(s.resolved, op)
}

// seenAfter returns the earliest time at which a client saw a revision higher than revision.
func (s *resolver) seenAfter(revision uint64) int64 {
	first := int64(math.MaxInt64)
	for _, op := range s.resolved {
		if op.Output.(opOutput).revision > revision {
			first = min(first, op.Return)
		}
	}
	return first
}

// refusedAt returns the earliest time at which a compare-and-set that expected revision was refused.
func (s *resolver) refusedAt(revision uint64) int64 {
	first := int64(math.MaxInt64)
	for _, op := range s.resolved {
		if op.Output.(opOutput).refused && op.Input.(opInput).revision == revision {
			first = min(first, op.Return)
		}
	}
	return first
}
