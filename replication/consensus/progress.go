package consensus

import (
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"
)

// overdueAfter is how long an entry may remain uncommitted before Raft.Overdue reports it.
const overdueAfter = 3 * time.Second

// A transfer counts the bytes of a snapshot that have been received.
type transfer struct {
	io.Reader
	from  string // the id of the sender
	size  int64
	began time.Time

	n         atomic.Int64
	waiting   atomic.Bool // true during Read, when any delay is due to the sender or the network
	contested atomic.Bool // whether a third node has asked for this node's vote since the last progress
}

func newTransfer(content io.Reader, from string, size int64) *transfer {
	return &transfer{Reader: content, from: from, size: size, began: time.Now()}
}

// Read implements io.Reader.
func (t *transfer) Read(b []byte) (int, error) {
	t.waiting.Store(true)
	defer t.waiting.Store(false)
	n, err := t.Reader.Read(b)
	t.n.Add(int64(n))
	return n, err
}

// String describes the progress.
func (t *transfer) String() string {
	return fmt.Sprintf("%.1f of %.1f MB after %v",
		float64(t.n.Load())/1e6, float64(t.size)/1e6, time.Since(t.began).Round(time.Second))
}

// pendingEntry describes the entry that the leader is waiting to commit.
type pendingEntry struct {
	bytes int
	since time.Time
}

// Receiving describes the progress of the snapshot that this node receives. It is empty if there is none.
func (r *Raft) Receiving() string {
	if t := r.transport.incoming.Load(); t != nil {
		return "copying a snapshot from the leader: " + t.String()
	}
	return ""
}

// Overdue describes an entry that this leader has not been able to commit for a while. It is empty if there is none.
func (r *Raft) Overdue() string {
	e := r.core.pending.Load()
	if e == nil || time.Since(e.since) < overdueAfter || r.CommitIndex() >= r.LastIndex() {
		return ""
	}
	return fmt.Sprintf("an entry of %d bytes has not been committed for %v, and all writes wait for it: "+
		"check the links to the voters and their disks", e.bytes, time.Since(e.since).Round(time.Second))
}

// VoterRoundTrips returns two measured round-trip times: how long this node needs to hear from a majority of the
// voters, and how long it needs to hear from all voters. Voters without a recent measurement are ignored.
func (r *Raft) VoterRoundTrips() (majority, all time.Duration) {
	others := r.Roster.OtherVoters()
	var known []time.Duration
	for _, v := range others {
		if roundTrip := r.cfg.Port.RoundTrip(v.ID); roundTrip > 0 {
			known = append(known, roundTrip)
		}
	}
	if len(known) == 0 {
		return 0, 0
	}
	slices.Sort(known)
	needed := min((len(others)+1)/2, len(known))
	return known[needed-1], known[len(known)-1]
}
