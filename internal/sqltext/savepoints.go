package sqltext

import "slices"

// Savepoints holds the names of the open savepoints, from the outermost to the innermost. Its methods return the
// savepoints that are open after a statement, and leave the receiver unchanged.
type Savepoints []string

// Add follows SAVEPOINT.
func (s Savepoints) Add(name string) Savepoints { return append(slices.Clip(s), name) }

// Release follows RELEASE.
func (s Savepoints) Release(name string) Savepoints {
	for i, open := range slices.Backward(s) {
		if open == name {
			return s[:i]
		}
	}
	return s
}

// RollbackTo follows ROLLBACK TO, which keeps the savepoint itself.
func (s Savepoints) RollbackTo(name string) Savepoints {
	return s[:min(len(s.Release(name))+1, len(s))]
}
