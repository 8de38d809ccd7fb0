package integrity

import (
	"slices"
	"testing"

	"github.com/kissvdb/kissvdb/replication"
)

// TestRebuildNeedsOthers checks two preconditions of a rebuild. A node may discard its data only if the other
// members can admit it again. A node that can still serve, because only its event log is damaged, may stop for a
// rebuild only if the cluster keeps its quorum.
func TestRebuildNeedsOthers(t *testing.T) {
	member := func(id string, voter, reachable bool) replication.MemberStatus {
		return replication.MemberStatus{Member: replication.Member{ID: id, Address: id + ":1"}, Voter: voter, Reachable: reachable}
	}
	self := member("self", true, true)
	for _, c := range []struct {
		name     string
		members  []replication.MemberStatus
		contacts []string
		quorum   bool
	}{
		{"alone", []replication.MemberStatus{self}, nil, false},
		{"the only voter", []replication.MemberStatus{self, member("r", false, true)}, nil, false},
		{"one of two", []replication.MemberStatus{self, member("a", true, true)}, []string{"a:1"}, false},
		{"one of three", []replication.MemberStatus{self, member("a", true, true), member("b", true, true)}, []string{"a:1", "b:1"}, true},
		{"one of three, another is down", []replication.MemberStatus{self, member("a", true, true), member("b", true, false)}, []string{"a:1", "b:1"}, false},
		{"a read replica", []replication.MemberStatus{member("self", false, true), member("a", true, true)}, []string{"a:1"}, true},
	} {
		if got := contacts(c.members, "self"); !slices.Equal(got, c.contacts) {
			t.Errorf("%s: contacts %v, want %v", c.name, got, c.contacts)
		}
		if got := othersHaveQuorum(c.members, "self"); got != c.quorum {
			t.Errorf("%s: quorum %v", c.name, got)
		}
	}
}

// TestVoteOfARebuiltNode checks the role with which a node rejoins after a rebuild. A rebuilt voter is a
// non-voter while it catches up. If its data is damaged again during that time, it must still end up as a voter.
func TestVoteOfARebuiltNode(t *testing.T) {
	for _, c := range []struct {
		name       string
		status     replication.Status
		configured bool
		want       bool
	}{
		{"a voter", replication.Status{Settled: true, Voter: true}, false, false},
		{"a read replica, according to its leader", replication.Status{Settled: true}, false, true},
		{"a voter that catches up", replication.Status{}, false, false},
		{"a read replica that catches up", replication.Status{}, true, true},
	} {
		if got := staysNonVoter(c.status, c.configured); got != c.want {
			t.Errorf("%s: read replica %v", c.name, got)
		}
	}
}
