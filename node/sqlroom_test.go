package node

import (
	"testing"

	"github.com/kissvdb/kissvdb/node/cluster"
	"github.com/kissvdb/kissvdb/replication"
)

func TestLeaderAndMajorityNeedRoom(t *testing.T) {
	for full, refused := range map[[3]bool]bool{
		{false, false, false}: false,
		{false, true, false}:  false,
		{false, true, true}:   true,
		{true, false, false}:  true,
	} {
		var members []replication.MemberStatus
		for i, role := range []string{"leader", "follower", "follower"} {
			info := cluster.Info{SQLNoRoom: full[i]}
			members = append(members, replication.MemberStatus{Role: role, Voter: true, Reachable: true, Info: info.Encode()})
		}
		if f := checkRoom(members); (f != nil) != refused {
			t.Errorf("with the full disks %v: %v", full, f)
		}
	}
}

// TestSilenceIsNoRoom checks that a poll which the followers miss does not commit a statement for which they were
// short of space.
func TestSilenceIsNoRoom(t *testing.T) {
	members := []replication.MemberStatus{{Role: "leader", Voter: true, Reachable: true}, {Voter: true}, {Voter: true}}
	if !roomIsOpen(members, checkRoom(members), true) {
		t.Error("the statement is decided by the leader alone")
	}
	members[1].Reachable = true
	if roomIsOpen(members, checkRoom(members), true) {
		t.Error("the statement waits although a majority has finished it")
	}
}
