package offline

import (
	"fmt"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/node/archive"
)

// rapidWindowMS is how long a cluster that has written two entries in one millisecond is expected to do so again.
const rapidWindowMS = 1000

// A position is the offset and the time of a store after some entry. Neither ever decreases.
type position struct {
	offset uint64
	timeMS int64
}

func (r *restore) position() (at position) {
	r.View(func(v *fsm.View) { at = position{v.Offset, v.Time} })
	return at
}

// offsetError means that a replay has missed a position that its source has recorded.
type offsetError struct{ recorded, replayed uint64 }

// Error implements error.
func (e *offsetError) Error() string {
	return fmt.Sprintf("the cluster had offset %d where the replay has offset %d", e.recorded, e.replayed)
}

// offsetCheck compares a replay with the positions in the runs of a log. A run does not name the entry after which
// the cluster had its position, so the check requires that the replay passes through that position.
type offsetCheck struct {
	at       position
	expected []position // the recorded positions that the replay has yet to reach
	verified position   // the last position that matched, or the snapshot's

	loose   bool  // see archive.Run.Offset
	rapidMS int64 // the last time that two entries have shared
}

// expect is called before the entries of a run.
func (c *offsetCheck) expect(run *archive.Run) {
	c.loose = run.SQLite == ""
	if run.TimeMS > c.at.timeMS || run.TimeMS == c.at.timeMS && run.Offset > c.at.offset {
		c.expected = append(c.expected, position{run.Offset, run.TimeMS})
	}
}

// advance is called after each entry.
func (c *offsetCheck) advance(to position) error {
	from := c.at
	c.at = to
	if from.timeMS == to.timeMS {
		c.rapidMS = to.timeMS
	}
	for len(c.expected) > 0 && c.expected[0] == to {
		c.verified, c.expected = to, c.expected[1:]
	}
	if len(c.expected) > 0 && c.expected[0].timeMS < to.timeMS {
		return &offsetError{recorded: c.expected[0].offset, replayed: from.offset}
	}
	return nil
}

// end is called where the log ends. certain is false if the missed position may instead belong to the next entry,
// which the cluster would have written within the same millisecond. That explanation is not accepted if the replay
// may have lost SQL since the last match; see sqltx.Audit.LastRiskMS.
func (c *offsetCheck) end(lastRiskMS int64) (certain bool, err error) {
	if len(c.expected) == 0 {
		return false, nil
	}
	want := c.expected[0]
	mayFollow := c.loose && want.offset >= c.at.offset
	if mayFollow && want.timeMS > c.at.timeMS {
		return false, nil
	}
	rapid := c.at.timeMS-c.rapidMS <= rapidWindowMS
	risky := lastRiskMS > c.verified.timeMS
	return !mayFollow || !rapid || risky, &offsetError{recorded: want.offset, replayed: c.at.offset}
}
