package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/replication"
)

func voter(id string, info Info) replication.MemberStatus {
	m := replication.MemberStatus{Voter: true, Reachable: true, Applied: 10, Start: 1, Info: info.Encode()}
	m.ID = id
	return m
}

// handovers simulates polls for the duration d, and returns how often each set of members was offered the
// leadership.
func handovers(d time.Duration, poll func(elapsed time.Duration) []replication.MemberStatus) map[string]int {
	c, won, start := contest{contenders: map[string]*contender{}}, map[string]int{}, time.Now()
	for elapsed := time.Duration(0); elapsed < d; elapsed += priorityInterval {
		now := start.Add(elapsed)
		winners := c.winners(poll(elapsed), 10, now)
		won[strings.Join(winners, " and ")]++
		if len(winners) > 0 {
			c.handedOver(winners[0], now)
		}
	}
	return won
}

func TestFitVotersOfHigherPriorityWin(t *testing.T) {
	for name, spoil := range map[string]func(*replication.MemberStatus){
		"":            func(*replication.MemberStatus) {},
		"no vote":     func(m *replication.MemberStatus) { m.Voter = false },
		"unreachable": func(m *replication.MemberStatus) { m.Reachable = false },
		"behind":      func(m *replication.MemberStatus) { m.Applied-- },
		"low disk":    func(m *replication.MemberStatus) { *m = voter(m.ID, Info{Priority: 2, DiskLow: true}) },
		"damaged":     func(m *replication.MemberStatus) { *m = voter(m.ID, Info{Priority: 2, Damaged: true}) },
	} {
		members := []replication.MemberStatus{voter("equal", Info{}), voter("best", Info{Priority: 2}), voter("second", Info{Priority: 1})}
		spoil(&members[1])
		want := "second"
		if name == "" {
			want = "best and second"
		}
		won := handovers(20*time.Second, func(time.Duration) []replication.MemberStatus { return members })
		if won[want] != 1 || len(won) != 2 {
			t.Errorf("%q: %v, want one handover to %s", name, won, want)
		}
	}
}

func TestRestartingVoterDoesNotKeepWinning(t *testing.T) {
	for uptime, want := range map[time.Duration]int{10 * time.Second: 0, 25 * time.Second: freeHandovers} {
		won := handovers(handoverTTL, func(elapsed time.Duration) []replication.MemberStatus {
			m := voter("n2", Info{Priority: 1})
			m.Start += uint64(elapsed / uptime)
			return []replication.MemberStatus{m}
		})
		if won["n2"] != want {
			t.Errorf("with a restart every %v, it has won %d times, want %d", uptime, won["n2"], want)
		}
	}
}
