package reserve

import (
	"fmt"
	"testing"

	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/node/cluster"
)

func TestRelievers(t *testing.T) {
	var (
		ample  = cluster.Voter{ID: "ample", Reachable: true}
		slowed = cluster.Voter{ID: "slowed", Reachable: true, Info: cluster.Info{DiskState: space.Slowed}}
		tight  = cluster.Voter{ID: "tight", Reachable: true, Info: cluster.Info{DiskTight: true}}
		down   = cluster.Voter{ID: "down"}
	)
	for name, c := range map[string]struct {
		voters cluster.Voters
		want   string
	}{
		"one disk has never been short":  {cluster.Voters{slowed, tight, ample}, "[ample]"},
		"all disks run short in turn":    {cluster.Voters{slowed, tight, tight}, "[]"},
		"the majority would still wait":  {cluster.Voters{slowed, slowed, ample}, "[]"},
		"the majority needs this leader": {cluster.Voters{slowed, down, ample}, "[]"},
	} {
		if got := fmt.Sprint(relievers(c.voters)); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
