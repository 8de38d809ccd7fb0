package main

import (
	"fmt"
	"maps"
	"sync"

	"github.com/cespare/xxhash/v2"
	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// invariants checks Raft's safety properties at the failpoints of all simulated nodes, so that a violation
// is reported where it happens, whether or not a client could notice it.
type invariants struct {
	violated func(error)

	mu sync.Mutex
	// stored holds the hash of each entry that any node has stored.
	stored map[position]uint64
	// committed maps each index to the entry that was applied there. The zero entry stands for a no-op.
	committed map[uint64]entry
	// applied holds the last applied index of each node.
	applied map[string]uint64
	// votes records the candidate for which each node has voted in each term.
	votes map[ballot]string
	// candidates holds the votes that running nodes have cast for themselves.
	candidates map[ballot]bool
}

type position struct{ index, term uint64 }

type entry struct{ term, hash uint64 }

type ballot struct {
	voter string
	term  uint64
}

func newInvariants(violated func(error)) *invariants {
	v := &invariants{violated: violated}
	v.reset()
	return v
}

// reset discards all observations. It is called when the cluster is restored.
func (v *invariants) reset() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.stored, v.committed, v.applied = map[position]uint64{}, map[uint64]entry{}, map[string]uint64{}
	v.votes, v.candidates = map[ballot]string{}, map[ballot]bool{}
}

func (v *invariants) violate(format string, args ...any) {
	v.violated(fmt.Errorf("invariant: %w", fmt.Errorf(format, args...)))
}

// opening is called when a node starts. It forgets the node's applied index, because the node starts with an
// empty state machine. It also forgets the votes that the node has cast for itself, because a candidate can
// crash after requesting votes but before storing its own vote.
func (v *invariants) opening(id string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.applied, id)
	maps.DeleteFunc(v.candidates, func(b ballot, _ bool) bool { return b.voter == id })
}

func (v *invariants) observe(id string, p failpoint.Point) {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch p.Name {
	case failpoint.AfterAppend:
		for _, l := range p.Entries {
			v.store(id, l)
		}
	case failpoint.BeforeApply:
		for _, l := range p.Entries {
			v.apply(id, l)
		}
	case failpoint.BeforeRestore:
		if p.Index < v.applied[id] {
			v.violate("%s goes back from entry %d to a snapshot of entry %d", id, v.applied[id], p.Index)
		}
	case failpoint.AfterRestore:
		v.applied[id] = p.Index
	case failpoint.VoteRequested:
		v.candidates[ballot{id, p.Term}] = true
	case failpoint.VoteGranted:
		v.vote(ballot{p.Peer, p.Term}, id)
	}
}

func hashOf(l *raft.Log) uint64 { return xxhash.Sum64(l.Data) + uint64(l.Type) }

// store is called when a node stores the log entry l. It checks Raft's Log Matching property: entries with
// the same index and term must have the same content.
func (v *invariants) store(id string, l *raft.Log) {
	at, hash := position{l.Index, l.Term}, hashOf(l)
	if first, ok := v.stored[at]; ok && first != hash {
		v.violate("%s stores a second entry %d of term %d", id, l.Index, l.Term)
	}
	v.stored[at] = hash
}

// apply checks state machine safety: all nodes apply the same entries, in order, and skip none.
func (v *invariants) apply(id string, l *raft.Log) {
	e := entry{l.Term, hashOf(l)}
	switch first, ok := v.committed[l.Index]; {
	case ok && first == entry{}:
		v.violate("%s applies entry %d of term %d, where another node has a no-op", id, l.Index, l.Term)
	case ok && first != e:
		v.violate("%s applies entry %d of term %d, another node that of term %d", id, l.Index, l.Term, first.term)
	}
	v.committed[l.Index] = e
	if l.Index <= v.applied[id] {
		v.violate("%s goes back from entry %d to entry %d", id, v.applied[id], l.Index)
	}
	// No-op entries never reach the state machine, so a node may skip indexes. Check that every index between
	// the node's last applied entry and l is a no-op.
	for i := v.applied[id] + 1; i < l.Index; i++ {
		if v.committed[i] != (entry{}) {
			v.violate("%s skips entry %d", id, i)
			break
		}
		v.committed[i] = entry{}
	}
	v.applied[id] = l.Index
}

// vote checks election safety: a node votes once in a term.
func (v *invariants) vote(b ballot, candidate string) {
	if first, ok := v.votes[b]; ok && first != candidate || v.candidates[b] {
		v.violate("%s votes twice in term %d, the second time for %s", b.voter, b.term, candidate)
	}
	v.votes[b] = candidate
}
