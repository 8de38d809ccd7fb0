package membership

import (
	"slices"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/replication/peer"
)

// TestReadings checks that the clock readings of voters advance with the monotonic clock, and that the
// readings of other nodes are omitted.
func TestReadings(t *testing.T) {
	const noon = int64(1767268800_000_000)
	var c clocks
	c.set("n2", Reading{Wall: noon, Store: noon, After: noon - 5, Sure: true}, time.Hour, time.Hour+2*time.Second)
	c.set("n3", Reading{Wall: noon}, time.Hour, time.Hour)
	c.set("x", Reading{Wall: noon}, time.Hour, time.Hour)
	voters := []peer.Member{{ID: "n2"}, {ID: "n3"}, {ID: "n4"}}
	minute := time.Minute.Microseconds()
	want := []Reading{
		// This reading had a round trip of two seconds, half of which is added to the wall clock.
		{Wall: noon + minute - 1e6, Store: noon + minute - 2e6, After: noon - 5, Sure: true},
		{Wall: noon + minute},
	}
	if got := c.at(time.Hour+time.Minute, voters); !slices.Equal(got, want) {
		t.Fatalf("%+v, want %+v", got, want)
	}
}
