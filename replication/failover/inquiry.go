package failover

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/election"
	"github.com/kissvdb/kissvdb/replication/peer"
)

const (
	// inquiryTimeout is how long a member may take to answer a leader that looks for a successor, and to apply what
	// that leader has applied. It suits a local network, and is extended according to the measured round-trip time.
	inquiryTimeout = 250 * time.Millisecond
	// progressPoll is the pause before the leader asks a voter again how far it has applied the log.
	progressPoll = 10 * time.Millisecond
)

// Progress is the part of a member's status that matters for choosing a successor.
type Progress struct {
	Applied  uint64
	Priority int
	Unfit    bool
}

// LinkQuery asks a member which other members it can reach.
type LinkQuery struct {
	Within time.Duration `json:"within"` // how long to wait for each of them
}

// Links is the reply to a LinkQuery.
type Links struct {
	Misses []string `json:"misses"` // the ids of the members that did not answer
	// Backers holds the ids of the voters that have answered, and that may vote. Version 0.6 does not send it.
	Backers []string `json:"backers,omitempty"`
	// MissedRoundTrip is the longest known round trip to a member in Misses, if the query did not allow enough time for
	// it. It omits the leader, which has measured that link itself. Version 0.7 does not send it.
	MissedRoundTrip time.Duration `json:"missed_round_trip,omitempty"`
}

// findSuccessors returns the voters that choose selects from an inquiry. Two members can be much farther from each other
// than from this node, and then look unlinked. The inquiry is repeated with more time only if it has found nobody,
// because a frozen member would delay every handover by that time.
func (h *Handover) findSuccessors(
	ctx context.Context, choose func(election.Succession) []election.Report,
) []election.Report {
	applied := h.cfg.Machine.Applied.Index()
	first := h.inquire(ctx, applied, 0)
	var missed time.Duration
	for _, r := range first.Reports {
		missed = max(missed, r.MissedRoundTrip)
	}
	if found := choose(first); len(found) > 0 || missed == 0 {
		return found
	}
	return choose(h.inquire(ctx, applied, missed))
}

// inquire asks all other members whether they could lead. It gives the voters a moment to apply the entry at index
// applied, because followers learn of a commit later than the leader. Its timeouts allow for this node's own round
// trips, and for the given round trip.
func (h *Handover) inquire(ctx context.Context, applied uint64, roundTrip time.Duration) election.Succession {
	others := h.others()
	farthest := roundTrip
	for _, s := range others {
		farthest = max(farthest, h.cfg.Port.RoundTrip(string(s.ID)))
	}
	within := inquiryTimeout + peer.CallTrips*farthest
	reports := make([]election.Report, len(others))
	var wg sync.WaitGroup
	for i, s := range others {
		wg.Go(func() { reports[i] = h.report(ctx, s, applied, within) })
	}
	wg.Wait()
	return election.Succession{
		Leader: h.cfg.ID, Term: h.cfg.Raft.CurrentTerm(), Voters: len(h.cfg.Roster.Voters()), Applied: applied,
		Reports: slices.DeleteFunc(reports, func(r election.Report) bool { return r.ID == "" }),
	}
}

// others returns all members except this node.
func (h *Handover) others() []raft.Server {
	return slices.DeleteFunc(slices.Clone(h.cfg.Roster.Servers()), func(s raft.Server) bool {
		return string(s.ID) == h.cfg.ID
	})
}

// report questions the member s. It returns the zero Report if s does not answer within the given time. The
// questions are sent together, so that a distant member costs few round trips.
func (h *Handover) report(ctx context.Context, s raft.Server, applied uint64, within time.Duration) election.Report {
	member := h.cfg.Roster.Member(s)
	ctx, abandon := context.WithTimeout(ctx, 2*within) // The member itself may wait as long for the other members.
	defer abandon()
	direct, cancel := context.WithTimeout(ctx, within)
	defer cancel()

	var links Links
	var progress Progress
	var wg sync.WaitGroup
	waiting, stopWaiting := context.WithCancel(direct)
	defer stopWaiting()
	wg.Go(func() { links = h.linksOf(ctx, member, within) })
	wg.Go(func() { progress = h.awaitProgress(waiting, member, applied) })
	view, err := peer.CallJSON[election.View](direct, h.cfg.Port, member, peer.MethodLeaderView, Query{})
	voter := s.Suffrage == raft.Voter
	if err != nil {
		abandon()
	} else if view.Stalled || !view.Confirmed || !voter {
		stopWaiting()
	}
	wg.Wait()
	return election.Report{
		View: view, Voter: voter, Misses: links.Misses, Backers: links.Backers, MissedRoundTrip: links.MissedRoundTrip,
		Applied: progress.Applied, Priority: progress.Priority, Unfit: progress.Unfit,
	}
}

// awaitProgress polls member until it has applied the entry at index applied, or until ctx ends. It returns the last
// answer.
func (h *Handover) awaitProgress(ctx context.Context, member peer.Member, applied uint64) (last Progress) {
	for {
		now, err := h.cfg.Progress(ctx, member)
		if err != nil {
			return last
		}
		last = now
		if last.Applied >= applied || !task.Sleep(ctx, progressPoll) {
			return last
		}
	}
}

// linksOf asks member which other members it can reach. If member does not answer, it counts as missing this node.
func (h *Handover) linksOf(ctx context.Context, member peer.Member, within time.Duration) Links {
	links, err := peer.CallJSON[Links](ctx, h.cfg.Port, member, peer.MethodLinks, LinkQuery{Within: within})
	if err != nil {
		return Links{Misses: []string{h.cfg.ID}}
	}
	return links
}

// ServeLinks serves peer.MethodLinks.
func (h *Handover) ServeLinks(ctx context.Context, leader string, q LinkQuery) (Links, error) {
	ctx, cancel := context.WithTimeout(ctx, q.Within)
	defer cancel()
	others := h.others()
	errs := make([]error, len(others))
	var wg sync.WaitGroup
	for i, s := range others {
		wg.Go(func() { errs[i] = h.cfg.ping(ctx, h.cfg.Roster.Member(s)) })
	}
	wg.Wait()
	var links Links
	for i, s := range others {
		switch {
		case !isAnswer(errs[i]):
			links.Misses = append(links.Misses, string(s.ID))
			roundTrip := h.cfg.Port.RoundTrip(string(s.ID))
			if string(s.ID) != leader && peer.CallTrips*roundTrip > q.Within {
				links.MissedRoundTrip = max(links.MissedRoundTrip, roundTrip)
			}
		case errs[i] == nil && s.Suffrage == raft.Voter:
			links.Backers = append(links.Backers, string(s.ID))
		}
	}
	return links, nil
}
