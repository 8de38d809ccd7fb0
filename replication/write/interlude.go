package write

import "time"

// A small write beside large writes waits for the entry in flight. If it joined the next large entry, it would wait for
// that entry too. The small writes therefore get an entry of their own between two large entries: an interlude.

// interludeShare limits the duration of all interludes to 1/interludeShare of the duration of the large entries.
const interludeShare = 3

// interludes decides when an interlude is worth its time. On a high-latency link it never is, because a large entry
// takes only entryTrips round trips.
type interludes struct {
	debt    time.Duration // by how much the interludes have exceeded their share
	credit  time.Duration // what the last entry has earned for an interlude
	allowed bool          // whether the next entry may be an interlude
}

// afterEntry must be called after each entry that is no interlude. took is the duration of its commit, and roundTrip the
// round-trip time to a majority.
func (i *interludes) afterEntry(bytes int, took, roundTrip time.Duration) {
	i.allowed = false
	if bytes > largeBytes {
		earned := took / interludeShare
		i.credit, i.debt = max(earned-i.debt, 0), max(i.debt-earned, 0)
		i.allowed = i.credit > roundTrip
	}
}

// afterInterlude must be called after each interlude, with the duration of its commit.
func (i *interludes) afterInterlude(took time.Duration) {
	i.debt, i.allowed = max(took-i.credit, 0), false
}
