package fsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// world simulates the clocks of a cluster, and knows the true time. Entries reach all running nodes, and
// the nodes exchange their readings every few seconds.
type world struct {
	t       *testing.T
	now     time.Duration // the true time since the start of the simulation
	members []*member
	leader  *member
	term    uint64
	log     []stamped
}

// stamped is a log entry with its timestamp and the true time at which it was written.
type stamped struct {
	term uint64
	at   time.Duration
	ms   int64
}

// off returns how far the entry's timestamp was ahead of the true time.
func (s stamped) off() time.Duration {
	return time.Duration(s.ms-day)*time.Millisecond - s.at
}

type member struct {
	w       *world
	skew    time.Duration // the error of the wall clock
	booted  time.Duration // the true time of the last boot, plus any time spent paused
	up      bool
	caught  bool
	applied int
	clock   *clock

	saved     Reading
	savedAt   time.Duration // the monotonic time at which the reading was saved
	boots     int
	savedBoot int // the value of boots when the reading was saved

	heard map[*member]Reading
	at    map[*member]time.Duration
}

func (m *member) steady() time.Duration { return m.w.now - m.booted }

// others returns the readings received from other members, advanced to the present as package replication
// does.
func (m *member) others() []Reading {
	readings := make([]Reading, 0, len(m.heard)+1) // Leave room for the clock's own reading.
	for from, r := range m.heard {
		since := (m.steady() - m.at[from]).Microseconds()
		r.Wall += since
		if r.Store != 0 {
			r.Store += since
		}
		readings = append(readings, r)
	}
	return readings
}

func newWorld(t *testing.T, n int) *world {
	w := &world{t: t, now: time.Hour}
	for range n {
		w.members = append(w.members, &member{w: w})
	}
	w.start(w.members...)
	return w
}

// start starts nodes: they load their saved readings, exchange readings, and catch up.
func (w *world) start(members ...*member) {
	for _, m := range members {
		saved := m.saved
		saved.Sure = saved.Sure && m.boots == m.savedBoot
		if saved.Sure {
			saved.After, saved.Store = saved.Store, saved.Store+(m.steady()-m.savedAt).Microseconds()
		}
		m.up, m.caught, m.heard, m.at = true, false, map[*member]Reading{}, map[*member]time.Duration{}
		m.clock = newClock(Clocks{
			Wall:   func() time.Time { return time.UnixMilli(day).Add(w.now + m.skew) },
			Steady: m.steady, Others: m.others, CaughtUp: func() bool { return m.caught }, Saved: saved,
		})
		m.applied = 0
		w.catchUp(m)
	}
	w.exchangeReadings()
	if w.leader == nil || !w.leader.up {
		w.elect(members[0])
	}
	for _, m := range members {
		m.caught = true
	}
}

// stop stops the given members. If reboot is true, their machines reboot as well.
func (w *world) stop(reboot bool, members ...*member) {
	for _, m := range members {
		m.up = false
		if reboot {
			m.boots++
			m.booted = w.now
		}
	}
}

func (w *world) catchUp(m *member) {
	for ; m.applied < len(w.log); m.applied++ {
		e := w.log[m.applied]
		m.clock.applied(e.term, e.ms)
	}
}

func (w *world) elect(m *member) {
	w.catchUp(m)
	w.leader = m
	w.term++
}

// exchangeReadings makes all running nodes exchange and save their readings.
func (w *world) exchangeReadings() {
	for _, m := range w.members {
		if !m.up {
			continue
		}
		for _, from := range w.members {
			if from != m && from.up {
				m.heard[from], m.at[from] = from.clock.reading(), m.steady()
			}
		}
		if r := m.clock.reading(); r.Store != 0 {
			m.saved, m.savedAt, m.savedBoot = r, m.steady(), m.boots
		}
	}
}

// write writes an entry, which the nodes apply a moment later.
func (w *world) write() time.Duration {
	ms := w.leader.clock.stamp(w.term)
	if len(w.log) > 0 && ms < w.log[len(w.log)-1].ms {
		w.t.Fatalf("stamp %d after %d", ms, w.log[len(w.log)-1].ms)
	}
	w.log = append(w.log, stamped{w.term, w.now, ms})
	w.now += 5 * time.Millisecond
	for _, m := range w.members {
		if m.up {
			w.catchUp(m)
		}
	}
	return w.log[len(w.log)-1].off()
}

// pass advances the time, with an entry and an exchange of readings every 5 s.
func (w *world) pass(d time.Duration) (off time.Duration) {
	for ; d > 0; d -= 5 * time.Second {
		w.now += min(d, 5*time.Second)
		off = w.write()
		w.exchangeReadings()
	}
	return off
}

func (w *world) set(skew time.Duration, members ...*member) {
	for _, m := range members {
		m.skew = skew
	}
}

func within(t *testing.T, what string, got, want time.Duration) {
	t.Helper()
	if (got - want).Abs() > 3*time.Second {
		t.Errorf("%s the store is %s ahead of the true time, want %s", what, got, want)
	}
}

// TestClockAfterDowntime checks which time is used after all nodes were down.
func TestClockAfterDowntime(t *testing.T) {
	t.Parallel()
	const off = 24 * time.Hour
	for _, c := range []struct {
		name          string
		reboot        bool
		before, after time.Duration // how far two of the three wall clocks are ahead, before and after the downtime
		want          time.Duration // how far the store's time should be ahead afterwards
	}{
		{"right clocks", true, 0, 0, 0},
		{"two are ahead, and always were", true, time.Hour, time.Hour, 0},
		{"two are behind, and always were", true, -time.Hour, -time.Hour, 0},
		{"only the processes were down, and two clocks were set ahead", false, 0, time.Hour, 0},
		{"only the processes were down, and two clocks were set back", false, 0, -2 * off, 0},
		// The nodes cannot tell a majority of wrong clocks from a longer downtime, so the store's time ends
		// up an hour ahead.
		{"the machines were off, and two clocks came back wrong", true, 0, time.Hour, time.Hour},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t, 3)
			w.write() // The first entry is written while all clocks are correct.
			w.set(c.before, w.members[1:]...)
			w.pass(20 * time.Second)
			w.stop(c.reboot, w.members...)
			w.now += off
			w.set(c.after, w.members[1:]...)
			w.start(w.members...)
			within(t, "after a start", w.write(), c.want)
		})
	}
}

// TestClocksSetAfterAStart simulates machines that were off for a day, and whose wall clocks are corrected
// only after the nodes have started. Keys must not live a day longer as a result.
func TestClocksSetAfterAStart(t *testing.T) {
	t.Parallel()
	for _, lost := range []time.Duration{12 * time.Hour, 48 * time.Hour} {
		w := newWorld(t, 3)
		w.pass(time.Minute)
		w.stop(true, w.members...)
		w.now += 24 * time.Hour
		w.set(-lost, w.members...)
		w.start(w.members...)
		within(t, "with clocks that are behind", w.write(), -min(lost, 24*time.Hour))
		w.pass(3 * time.Minute)
		w.elect(w.members[1])
		w.pass(2 * time.Minute)
		w.set(0, w.members...)
		w.exchangeReadings()
		within(t, "when they are set", w.write(), 0)
		w.pass(settleTime)
		w.set(time.Hour, w.members...)
		w.elect(w.members[2])
		within(t, "much later", w.write(), 0)
	}
}

// TestClockWithoutSavedReadings checks that a store whose time lags trusts the wall clocks again once the
// saved readings are removed.
func TestClockWithoutSavedReadings(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3)
	w.set(-24*time.Hour, w.members...)
	w.start(w.members...)
	w.pass(time.Minute)
	w.set(0, w.members...)
	within(t, "with notes", w.pass(time.Minute), -24*time.Hour)
	w.stop(false, w.members...)
	for _, m := range w.members {
		m.saved = Reading{}
	}
	w.start(w.members...)
	within(t, "without", w.write(), 0)
}

// TestClockAfterPause checks that a machine that was paused uses the time of the other voters when it
// becomes the leader.
func TestClockAfterPause(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3)
	w.pass(time.Minute)
	sleeper := w.members[1]
	sleeper.up = false
	w.pass(time.Hour)
	sleeper.booted += time.Hour // Its monotonic clock stood still during the pause.
	sleeper.skew = -time.Hour   // Its wall clock stood still too.
	sleeper.up = true
	w.catchUp(sleeper)
	w.now += 8 * time.Minute // Time passes without any writes.
	w.exchangeReadings()
	w.stop(false, w.leader)
	w.elect(sleeper)
	within(t, "with the sleeper leading", w.write(), 0)
}

// TestClockModel sets wall clocks wrong, changes leaders and stops nodes at random. All machines reboot
// together only if most wall clocks are correct. The test checks two properties:
//
//   - Keys do not expire early. Between any two entries, the store's time never advances much more than the
//     true time, whatever the wall clocks show.
//   - Keys do not expire much too late. The store's time lags by at most a few seconds if most wall clocks are
//     correct. Otherwise it may also lag by a tenth of the elapsed time.
func TestClockModel(t *testing.T) {
	t.Parallel()
	for seed := range uint64(25) {
		if testenv.Short() && seed > 1 {
			break
		}
		for _, minority := range []bool{true, false} {
			t.Run(fmt.Sprintf("seed %d, only few are wrong: %t", seed, minority), func(t *testing.T) { clockModel(t, seed, minority) })
		}
	}
}

func clockModel(t *testing.T, seed uint64, minority bool) {
	r := rand.New(rand.NewPCG(seed, 7))
	w := newWorld(t, 3+2*r.IntN(2))
	most := len(w.members)
	if minority {
		most = len(w.members) / 2
	}
	wrong := w.members[:1+r.IntN(most)] // the members whose clocks may be wrong
	w.write()
	w.exchangeReadings()
	began := w.now
	lowest := time.Duration(0) // how far the store was behind at worst
	for range 100 {
		some := w.members[r.IntN(len(w.members))]
		switch r.IntN(7) {
		case 0:
			w.set(time.Duration(r.IntN(7200)-3600)*time.Second, wrong[r.IntN(len(wrong))])
		case 1:
			w.set([]time.Duration{0, time.Hour, -time.Hour, 24 * time.Hour}[r.IntN(4)], wrong...)
		case 2, 3:
			w.elect(some)
		case 4: // One node stops for a while, and its machine may reboot.
			w.stop(r.IntN(2) == 0, some)
			if some == w.leader {
				w.elect(w.members[(slices.Index(w.members, some)+1)%len(w.members)])
			}
			w.pass(time.Duration(r.IntN(600)) * time.Second)
			w.start(some)
		case 5: // All nodes stop. Their machines may reboot only if most clocks are correct.
			w.stop(minority && r.IntN(2) == 0, w.members...)
			w.now += time.Duration(r.IntN(36000)) * time.Second
			w.start(w.members...)
		}
		w.pass(time.Duration(r.IntN(300)) * time.Second)
		for range r.IntN(20) { // Time passes without any writes.
			w.now += 30 * time.Second
			w.exchangeReadings()
		}
		off, since := w.write(), w.now-began
		w.exchangeReadings() // Let the nodes correct their estimates of the store's time.
		if early := off - lowest; early > farAhead+since/farSlew+time.Second {
			t.Fatalf("after %s keys go %s early", since, early)
		}
		lowest = min(lowest, off)
		if late := -off; late > since/slew+3*time.Second || minority && late > 3*time.Second {
			t.Fatalf("after %s keys go %s late", since, late)
		}
	}
}
