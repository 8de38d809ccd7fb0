package fsm

import "github.com/kissvdb/kissvdb/internal/space"

const (
	// smallOverhead is how much of a snapshot's overhead counts as part of space.Reserve rather than as debt.
	smallOverhead = 32 << 20
	// minWaste is the least waste that is worth another snapshot.
	minWaste = 8 << 20
)

// debt returns the disk space that the stores need beyond their present files in order to complete the next snapshot.
// Events and vectors add little, because snapshots link their files. debt takes no lock that is held during I/O.
func (f *FSM) debt() int64 {
	keys := f.runs.usage()
	return keys.owed + f.db.Usage.Debt() + max(f.overhead(keys)-smallOverhead, 0)
}

// overhead returns what every snapshot writes, however little has changed.
func (f *FSM) overhead(keys keySpace) int64 {
	events := f.events.Stats()
	return keys.others + events.Bytes - events.SealedBytes
}

// effort decides whether the next snapshot has to save disk space.
func (f *FSM) effort(whole bool) space.Effort {
	f.space.Measure()
	keys := f.runs.usage()
	// The keys count twice, because a whole snapshot leaves no runs that the next snapshot could share.
	everything := 2*keys.most + f.db.Usage.UsedBytes() + f.overhead(keys)
	switch {
	case everything+f.space.Shortfall() <= 0:
		return space.Unconstrained
	case whole:
		return space.Thorough
	}
	return space.Routine
}

// Waste returns how much disk space further whole snapshots would free, because the last snapshot had no room to
// rewrite all of its files. It is 0 if they are not worthwhile. Waste is safe for concurrent use.
func (f *FSM) Waste() int64 {
	if waste := f.runs.usage().waste + f.db.Usage.Copy.Waste(); waste >= minWaste {
		return waste
	}
	return 0
}

// DiskFootprint estimates the disk space that another node needs for a copy of the stores and their snapshot. It waits
// for the entry that is being applied.
func (f *FSM) DiskFootprint() int64 {
	keys := f.runs.usage()
	// The newest snapshot may still hold rows that have been deleted since, and the other node has to restore them.
	sql := f.db.Usage.LargestBytes()
	return keys.all + f.overhead(keys) + 2*sql + f.view.Vectors.DiskBytes() + f.events.Stats().Bytes
}
