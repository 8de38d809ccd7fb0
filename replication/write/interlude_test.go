package write

import (
	"testing"
	"time"
)

func TestInterludesKeepTheirShare(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		name                        string
		bytes                       int
		entry, interlude, roundTrip time.Duration
		want                        int
	}{
		{"short link", 1 << 20, 18 * ms, 4 * ms, 2 * ms, 100},
		{"slow disk", 1 << 20, 18 * ms, 12 * ms, 0, 50},
		{"long link", 4 << 20, 200 * ms, 82 * ms, 80 * ms, 0},
		{"small entries", largeBytes, 18 * ms, 4 * ms, 0, 0},
	} {
		var i interludes
		got := 0
		for range 100 {
			for i.afterEntry(c.bytes, c.entry, c.roundTrip); i.allowed; got++ {
				i.afterInterlude(c.interlude)
			}
		}
		if got != c.want {
			t.Errorf("%s: %d interludes, want %d", c.name, got, c.want)
		}
	}
}
