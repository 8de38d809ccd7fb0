package cluster

import (
	"testing"

	"github.com/kissvdb/kissvdb/replication"
)

func TestMajority(t *testing.T) {
	kinds := map[rune]replication.MemberStatus{
		'y': {Voter: true, Reachable: true},
		'n': {Voter: true, Reachable: true, Info: (&Info{DiskLow: true}).Encode()},
		'-': {Voter: true},     // This voter is down.
		'r': {Reachable: true}, // This member is a read replica.
	}
	for cluster, want := range map[string]bool{
		"": false, "y": true, "yn": false, "yy-": true, "yn-": false, "y--": false, "ynrr": false, "yynrr": true,
		"yyn-": false, "yyyn-": true,
	} {
		var members []replication.MemberStatus
		for _, kind := range cluster {
			members = append(members, kinds[kind])
		}
		if got := VotersOf(members).Majority(func(v Voter) bool { return !v.DiskLow }); got != want {
			t.Errorf("%q has a majority with space: %t, want %t", cluster, got, want)
		}
	}
}
