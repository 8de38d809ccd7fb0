package offline

import (
	"fmt"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/node/archive"
)

// rapidWindowMS is how long a cluster counts as busy after it has written two entries in the same millisecond.
// If the cluster was busy when its archived log ended, it may have written one more entry within the same
// millisecond that was never archived. offsetCheck.end allows for such an entry.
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

// offsetError means that the backup records the store's offset at a certain time, and the replay did not have
// that offset at that time.
type offsetError struct{ recorded, replayed uint64 }

// Error implements error.
func (e *offsetError) Error() string {
	return fmt.Sprintf("the cluster had offset %d where the replay has offset %d", e.recorded, e.replayed)
}

// offsetCheck compares a replay with the positions recorded in an archived log. Each archive.Run records a
// position but not the entry that it belongs to, so the check only requires that the replay passes through
// that position.
type offsetCheck struct {
	at       position
	expected []position // the recorded positions that the replay has yet to reach
	verified position   // the last position that matched, initially the snapshot's position

	// loose is true if an older version wrote the archive.Run that is being replayed. The offset and time
	// recorded in such a run may belong to the first entry after the run; see archive.Run.Offset.
	loose bool
	// rapidMS is the last time that two consecutive log entries were written in the same millisecond; see
	// rapidWindowMS.
	rapidMS int64
}

// expect takes the next piece of the archived log, before its entries are replayed. It notes the offset and time
// recorded in that piece as a position that the replay must reach.
func (c *offsetCheck) expect(run *archive.Run) {
	c.loose = run.SQLite == ""
	if run.TimeMS > c.at.timeMS || run.TimeMS == c.at.timeMS && run.Offset > c.at.offset {
		c.expected = append(c.expected, position{run.Offset, run.TimeMS})
	}
}

// advance is called with the new position after each entry. It returns an error if the replay has skipped
// an expected position.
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

// end is called at the end of the log. It returns an error if the replay has not reached an expected position.
// The boolean reports whether that error proves that the replay went wrong.
//
// The error can also have a harmless cause: the position may belong to an entry that was written in the same
// millisecond as the last archived entry, but was not archived itself. That cause is not accepted if the replay
// may have lost the changes of an SQL request since the last position that matched. lastRiskMS is the time of
// the last such request; see sqltx.Audit.LastRiskMS.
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
