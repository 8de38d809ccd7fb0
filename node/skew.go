package node

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// clockTolerance is the skew between machines that is not reported. NTP keeps
	// clocks within a few milliseconds, and reading them over the network adds a few
	// more.
	clockTolerance = 2 * time.Second
	// storeTolerance is the same for the store's time, which corrects smaller
	// differences by itself.
	storeTolerance = 10 * time.Second
)

// ClockSkew is how far the clock of this machine is ahead.
type ClockSkew struct {
	Voters time.Duration // of the clocks of most voters; with two voters, of the other one's
	Store  time.Duration // of the store's time
	clocks int           // how many voters have reported their clock, this one included
}

// ClockSkew compares this machine's clock with those of the voters and with the store's
// time. It uses what the voters last reported and sends nothing.
func (h *Health) ClockSkew() ClockSkew {
	own := h.store.Reading()
	walls := []int64{own.Wall}
	for _, r := range voterReadings(h.replica) {
		walls = append(walls, r.Wall)
	}
	skew := ClockSkew{clocks: len(walls)}
	if len(walls) == 2 {
		skew.Voters = time.Duration(own.Wall-walls[1]) * time.Microsecond
	} else {
		slices.Sort(walls)
		skew.Voters = time.Duration(own.Wall-walls[(len(walls)-1)/2]) * time.Microsecond
	}
	if own.Sure {
		skew.Store = time.Duration(own.Wall-own.Store) * time.Microsecond
	}
	return skew
}

func (h *Health) checkClock() Check {
	skew := h.ClockSkew()
	detail := fmt.Sprintf("%.1f s ahead of most voters", skew.Voters.Seconds())
	return Check{Name: "clock", Detail: detail, Warning: skew.warning()}
}

// warning describes the skew and its remedy; it is empty if the skew is tolerable.
func (skew ClockSkew) warning() string {
	var warnings []string
	switch {
	case skew.Voters.Abs() <= clockTolerance:
	case skew.clocks == 2:
		warnings = append(warnings, fmt.Sprintf(
			"the clock of this machine is %s that of the other voter, and one of them is wrong: run NTP on both",
			describeSkew(skew.Voters)))
	default:
		warnings = append(warnings, fmt.Sprintf(
			"the clock of this machine is %s those of most voters: run NTP on it", describeSkew(skew.Voters)))
	}
	// If only this clock is wrong, the store's time is not to blame.
	if wrong := skew.Store - skew.Voters; skew.Store.Abs() > storeTolerance && wrong.Abs() > storeTolerance {
		warnings = append(warnings, fmt.Sprintf(
			"the clock of this machine is %s the store's time, which moves only slowly: run NTP on all machines",
			describeSkew(skew.Store)))
	}
	return strings.Join(warnings, "; ")
}

// describeSkew returns a phrase such as "3s ahead of".
func describeSkew(d time.Duration) string {
	if d < 0 {
		return (-d).Round(time.Second).String() + " behind"
	}
	return d.Round(time.Second).String() + " ahead of"
}
