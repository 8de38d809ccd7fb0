package node

import (
	"strings"
	"testing"
	"time"
)

func TestClockWarning(t *testing.T) {
	const most, two, store = "those of most voters: run NTP on it", "the other voter, and one of them is wrong", "the store's time"
	for _, c := range []struct {
		name string
		skew ClockSkew
		want []string
	}{
		{"right", ClockSkew{clocks: 3, Voters: time.Second, Store: time.Second}, nil},
		{"only this one is ahead", ClockSkew{clocks: 3, Voters: time.Hour, Store: time.Hour}, []string{"1h0m0s ahead of " + most}},
		{"only this one is behind", ClockSkew{clocks: 3, Voters: -time.Minute, Store: -time.Minute}, []string{"1m0s behind " + most}},
		{"one of two", ClockSkew{clocks: 2, Voters: time.Hour}, []string{two}},
		{"most are ahead, this one too", ClockSkew{clocks: 3, Store: time.Hour}, []string{"1h0m0s ahead of " + store}},
		{"most are ahead, this one is right", ClockSkew{clocks: 3, Voters: -time.Hour}, []string{"1h0m0s behind " + most}},
		{"alone", ClockSkew{clocks: 1, Store: -time.Hour}, []string{"1h0m0s behind " + store}},
		{"all differ", ClockSkew{clocks: 3, Voters: time.Hour, Store: 2 * time.Hour}, []string{most, "2h0m0s ahead of " + store}},
	} {
		got := c.skew.warning()
		for _, want := range c.want {
			if !strings.Contains(got, want) {
				t.Errorf("%s: %q, want %q", c.name, got, want)
			}
		}
		if (got != "") != (c.want != nil) || strings.Count(got, ";") != max(0, len(c.want)-1) {
			t.Errorf("%s: %q", c.name, got)
		}
	}
}
