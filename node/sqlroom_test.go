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
