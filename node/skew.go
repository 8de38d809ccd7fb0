package node

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// clockTolerance is the largest clock skew between machines that causes no warning. NTP keeps clocks
	// within a few milliseconds, and reading them over the network adds a few more.
	clockTolerance = 2 * time.Second
	// storeTolerance is the largest difference between this machine's clock and the store's time that
	// causes no warning. The store corrects smaller differences by itself.
	storeTolerance = 10 * time.Second
)

// ClockSkew describes how far this machine's clock is ahead of other clocks. Negative values mean that it
// is behind.
type ClockSkew struct {
	// Voters is the skew relative to the median of the voters' clocks or, with two voters, to the other
	// voter's clock.
	Voters time.Duration
	// Store is the skew relative to the store's time.
	Store  time.Duration
	clocks int // how many voters have reported their clock, this one included
}

// ClockSkew compares this machine's clock with the voters' clocks and with the store's time. It uses the
// voters' last reports and sends no requests.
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

// storeReading is a comparison of the store's time with this machine's clock.
type storeReading struct {
	taken  time.Time
	store  time.Time
	skewed bool
}

// SkewedStoreTime returns the store's time if it is known to differ from this machine's clock by more than
// storeTolerance. It compares the clocks once a second, so it is cheap enough for every request.
func (h *Health) SkewedStoreTime() (now time.Time, skewed bool) {
	r := h.storeReading.Load()
	if r == nil || time.Since(r.taken) > time.Second {
		own := h.store.Reading()
		if !own.Sure {
			return time.Time{}, false
		}
		r = &storeReading{taken: time.Now(), store: time.UnixMicro(own.Store)}
		r.skewed = r.store.Sub(time.UnixMicro(own.Wall)).Abs() > storeTolerance
		h.storeReading.Store(r)
	}
	if !r.skewed {
		return time.Time{}, false
	}
	return r.store.Add(time.Since(r.taken)), true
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
	// Warn about the store's time only if it also differs from the voters' clocks.
	if wrong := skew.Store - skew.Voters; skew.Store.Abs() > storeTolerance && wrong.Abs() > storeTolerance {
		warnings = append(warnings, storeWarning(skew.Store))
	}
	return strings.Join(warnings, "; ")
}

// storeWarning describes the effect and the remedy if the machines' clocks are ahead of the store's time by d.
func storeWarning(d time.Duration) string {
	tense, remedy := "past", "stop all nodes, delete the file "+clockFile+" in each data directory, and start them"
	if d < 0 { // The store's time never goes back, not even in a restore.
		tense, remedy = "future", "wait ten times that long, or export the data and import it into a new cluster"
	}
	return fmt.Sprintf("the clock of this machine is %s the store's time, so CURRENT_TIMESTAMP and 'now' in SQL "+
		"are in the %s: if the machines' clocks are right, %s (see docs/EMERGENCIES.md#clocks)",
		describeSkew(d), tense, remedy)
}

// describeSkew returns a phrase such as "3s ahead of".
func describeSkew(d time.Duration) string {
	if d < 0 {
		return (-d).Round(time.Second).String() + " behind"
	}
	return d.Round(time.Second).String() + " ahead of"
}
