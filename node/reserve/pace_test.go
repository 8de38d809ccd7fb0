package reserve

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kissvdb/kissvdb/node/cluster"
	"github.com/kissvdb/kissvdb/replication"
)

// TestPace checks how long 100 entries take, given the memory in use of a member with a limit of 256 MiB.
func TestPace(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		name           string
		used           uint64
		bytes, written int // for each entry
		want           time.Duration
	}{
		{"much free memory", 56, mib, mib, 2 * time.Second},
		{"little free memory", 236, mib, mib, 20 * time.Second},
		{"patches of large documents", 236, 100, mib, 20 * time.Second},
		{"no free memory", 300, mib / 2, 0, 50 * time.Second},
		{"huge entries", 300, 8 * mib, 0, 100 * longestPause},
		{"small writes", 300, 100, 100, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			var p pacer
			p.update([]replication.MemberStatus{
				{Info: (&cluster.Info{Memory: 56 * mib}).Encode()},
				{Info: (&cluster.Info{Memory: c.used * mib, MemoryLimit: 256 * mib}).Encode()},
				{Info: (&cluster.Info{Memory: 56 * mib, MemoryLimit: 1024 * mib}).Encode()},
				{}, // This member is unreachable.
			})
			began := time.Now()
			for i := range 100 {
				p.wait(t.Context(), c.bytes, int64(1<<40+i*c.written))
			}
			if took := time.Since(began); took > c.want || took < c.want*9/10 {
				t.Errorf("%s: the entries take %v, want about %v", c.name, took, c.want)
			}
		})
	}
}
