package reserve

import (
	"encoding/json"
	"testing"

	"github.com/kissvdb/kissvdb/node/cluster"
	"github.com/kissvdb/kissvdb/replication"
	"github.com/kissvdb/kissvdb/replication/write"
)

// TestRefusals checks that a leader refuses writes for lack of space only if it knows that too many members
// are short of space.
func TestRefusals(t *testing.T) {
	member := func(id string, i *cluster.Info) replication.MemberStatus {
		m := replication.MemberStatus{Member: replication.Member{ID: id}, Voter: true, Reachable: i != nil}
		m.Info, _ = json.Marshal(i)
		return m
	}
	ample, low, full := &cluster.Info{}, &cluster.Info{DiskLow: true}, &cluster.Info{DiskLow: true, DiskFull: true}
	for _, c := range []struct {
		name             string
		infos            [3]*cluster.Info // nil for an unreachable member
		growing, freeing bool
	}{
		{"all have space", [3]*cluster.Info{ample, ample, ample}, false, false},
		{"one is full", [3]*cluster.Info{full, ample, ample}, false, false},
		{"two are low", [3]*cluster.Info{low, low, ample}, true, false},
		{"two are full", [3]*cluster.Info{full, full, ample}, true, true},
		{"one is full, another one is down", [3]*cluster.Info{full, nil, ample}, true, true},
		{"one is low, another one is down", [3]*cluster.Info{low, nil, ample}, true, false},
		{"one is low, the others start", [3]*cluster.Info{low, nil, nil}, false, false},
		{"one is full, the others start", [3]*cluster.Info{full, nil, nil}, false, false},
	} {
		var r refusals
		r.update([]replication.MemberStatus{member("n1", c.infos[0]), member("n2", c.infos[1]), member("n3", c.infos[2])}, "n1")
		if growing, freeing := r.admit(write.Growing) != nil, r.admit(write.Freeing) != nil; growing != c.growing || freeing != c.freeing {
			t.Errorf("%s: refused are growing writes: %v, freeing writes: %v", c.name, growing, freeing)
		}
	}
}
