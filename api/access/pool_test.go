package access

import (
	"runtime"
	"testing"

	"github.com/kissvdb/kissvdb/internal/resources"
)

// TestPoolsFollowCores raises GOMAXPROCS as a node does. That must not give a bearer's expensive work more cores.
func TestPoolsFollowCores(t *testing.T) {
	cores := resources.Cores()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(cores + 4))
	for _, p := range []Pool{Scans, StreamScans, MediumFilters, SlowFilters} {
		if got, want := p.size(), int64(max(cores/2, 1)); got != want {
			t.Errorf("pool %d has %d turns on %d cores, want %d", p, got, cores, want)
		}
	}
}
