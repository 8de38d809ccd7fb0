package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/internal/durable"
)

const (
	// clockFile holds what this node knew about the time when it last ran.
	clockFile = "CLOCK"
	// clockSaveInterval is how often the file is written. If a clock was set, it is
	// written within a second.
	clockSaveInterval = 30 * time.Second
)

// savedClock is the content of clockFile: a reading, and when it was taken according to
// the machine's monotonic clock.
type savedClock struct {
	Boot    string        `json:"boot"`
	Steady  time.Duration `json:"steady"`
	Reading fsm.Reading   `json:"reading"`
	Sum     uint64        `json:"sum,omitempty"`
}

// sum returns the checksum of all other fields.
func (c savedClock) sum() uint64 {
	c.Sum = 0
	b, _ := json.Marshal(c) // numbers and a string
	return xxhash.Sum64(b)
}

// clockSources returns what the store's clock is based on. The functions are called
// before openReplica is set, too.
func (n *Node) clockSources() fsm.Clocks {
	return fsm.Clocks{
		Wall:   n.hooks.Wall,
		Steady: n.hooks.Steady,
		Others: n.otherClocks,
		Agreed: n.clocksAgree,
		CaughtUp: func() bool {
			r := n.openReplica.Load()
			if r == nil {
				return false
			}
			select {
			case <-r.Recovered():
				return true
			default:
				return false
			}
		},
		Saved: n.loadClock(),
	}
}

// otherClocks returns what the other voters know about the time.
func (n *Node) otherClocks() (others []fsm.Reading) {
	if r := n.openReplica.Load(); r != nil {
		readings, _ := r.Gossip.Readings()
		for _, reading := range readings {
			others = append(others, fsm.Reading(reading))
		}
	}
	return others
}

// clocksAgree reports whether all voters have reported their clocks and these agree
// with the one of this machine.
func (n *Node) clocksAgree() bool {
	r := n.openReplica.Load()
	if r == nil {
		return false
	}
	readings, all := r.Gossip.Readings()
	here := n.hooks.Wall().UnixMicro()
	for _, reading := range readings {
		if apart := time.Duration(reading.Wall-here) * time.Microsecond; apart.Abs() > clockTolerance {
			return false
		}
	}
	return all
}

// loadClock returns what the last run saved. If the machine has not restarted since,
// its monotonic clock tells how long ago that was, and the reading stays reliable.
func (n *Node) loadClock() fsm.Reading {
	if n.dir == nil {
		return fsm.Reading{}
	}
	var note savedClock
	b, err := os.ReadFile(filepath.Join(n.cfg.Dir, clockFile))
	if errors.Is(err, fs.ErrNotExist) {
		return fsm.Reading{}
	}
	if err == nil {
		err = json.Unmarshal(b, &note)
	}
	if err == nil && note.Sum != note.sum() {
		err = errors.New("wrong checksum")
	}
	if err != nil {
		n.log.Warn("cannot read the saved time", "file", clockFile, "error", err)
		return fsm.Reading{}
	}
	r := note.Reading
	since := n.hooks.Steady() - note.Steady
	r.Sure = r.Sure && n.hooks.Boot != "" && n.hooks.Boot == note.Boot && since >= 0
	if r.Sure {
		r.After, r.Store = r.Store, r.Store+since.Microseconds()
	}
	return r
}

// saveClockLoop keeps clockFile up to date, and writes it once more when ctx ends.
func (n *Node) saveClockLoop(ctx context.Context) {
	var last savedClock
	warned := false
	for running := true; running; {
		running = sleep(ctx, time.Second)
		note := savedClock{Boot: n.hooks.Boot, Steady: n.hooks.Steady(), Reading: n.fsm.Reading()}
		if note.Reading.Store == 0 || running && !note.due(&last) {
			continue
		}
		if err := n.saveClock(note); err != nil {
			if !warned {
				n.log.Warn("cannot save the time", "error", err)
			}
			warned = true
			continue
		}
		last, warned = note, false
	}
}

// due reports whether c should be written, given that last was written before: the
// interval has passed, or a clock was set.
func (c *savedClock) due(last *savedClock) bool {
	r, l := c.Reading, last.Reading
	set := time.Duration((r.Wall-r.Store)-(l.Wall-l.Store)) * time.Microsecond
	return r.Sure != l.Sure || set.Abs() > time.Second || c.Steady-last.Steady >= clockSaveInterval
}

func (n *Node) saveClock(note savedClock) error {
	note.Sum = note.sum()
	err := durable.Write(filepath.Join(n.cfg.Dir, clockFile), func(w io.Writer) error { return json.NewEncoder(w).Encode(note) })
	if err != nil {
		return fmt.Errorf("write %s: %w", clockFile, err)
	}
	return nil
}
