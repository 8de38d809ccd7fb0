package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/internal/durable"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication"
)

const (
	// clockFile holds this node's last reading of the clocks.
	clockFile = "CLOCK"
	// clockSaveInterval is how often clockFile is written. If a clock jumps, the file is written within a
	// second.
	clockSaveInterval = 30 * time.Second
)

// savedClock is the content of clockFile. Reading holds the wall-clock time and the store's time. Steady is the
// machine's monotonic time at that moment, which is meaningful only during the boot that Boot identifies.
type savedClock struct {
	Boot    string        `json:"boot"`
	Steady  time.Duration `json:"steady"`
	Reading fsm.Reading   `json:"reading"`
	Sum     uint64        `json:"sum,omitempty"`
}

// sum returns the checksum of all other fields.
func (c savedClock) sum() uint64 {
	c.Sum = 0
	b, _ := json.Marshal(c) // Marshaling these plain fields cannot fail.
	return xxhash.Sum64(b)
}

// clock gives the store access to the time sources from which the store derives its own time. It also saves the
// last clock reading to a file, so that the reading survives a restart.
type clock struct {
	dir    string // the data directory, or empty for an in-memory node
	log    *slog.Logger
	wall   func() time.Time
	boot   string
	steady func() time.Duration

	replica atomic.Pointer[replication.Replica] // nil until the log is open
}

// voterReadings returns the clock readings that the other voters last reported. r may be nil.
func voterReadings(r *replication.Replica) (others []fsm.Reading) {
	if r != nil {
		readings, _ := r.Gossip.Readings()
		for _, reading := range readings {
			others = append(others, fsm.Reading(reading))
		}
	}
	return others
}

// sources returns the inputs of the store's clock.
func (c *clock) sources() fsm.Clocks {
	return fsm.Clocks{
		Wall:   c.wall,
		Steady: c.steady,
		Others: func() []fsm.Reading { return voterReadings(c.replica.Load()) },
		Agreed: c.votersAgree,
		CaughtUp: func() bool {
			r := c.replica.Load()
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
		Saved: c.load(),
	}
}

// votersAgree reports whether all voters have reported their clocks, and each clock is within
// clockTolerance of this machine's clock.
func (c *clock) votersAgree() bool {
	r := c.replica.Load()
	if r == nil {
		return false
	}
	readings, all := r.Gossip.Readings()
	own := c.wall().UnixMicro()
	for _, reading := range readings {
		if skew := time.Duration(reading.Wall-own) * time.Microsecond; skew.Abs() > clockTolerance {
			return false
		}
	}
	return all
}

// load returns the clock reading that was saved before the node restarted. If the machine has not rebooted
// since, its monotonic clock shows how much time has passed. A reliable reading (Reading.Sure) is then advanced
// by that time and remains reliable.
func (c *clock) load() fsm.Reading {
	if c.dir == "" {
		return fsm.Reading{}
	}
	var saved savedClock
	b, err := os.ReadFile(filepath.Join(c.dir, clockFile))
	if errors.Is(err, fs.ErrNotExist) {
		return fsm.Reading{}
	}
	if err == nil {
		err = json.Unmarshal(b, &saved)
	}
	if err == nil && saved.Sum != saved.sum() {
		err = errors.New("wrong checksum")
	}
	if err != nil {
		c.log.Warn("cannot read the saved time", "file", clockFile, "error", err)
		return fsm.Reading{}
	}
	r := saved.Reading
	since := c.steady() - saved.Steady
	r.Sure = r.Sure && c.boot != "" && c.boot == saved.Boot && since >= 0
	if r.Sure {
		r.After, r.Store = r.Store, r.Store+since.Microseconds()
	}
	return r
}

// run keeps clockFile up to date, and writes it once more when ctx ends.
func (c *clock) run(ctx context.Context, read func() fsm.Reading) {
	var last savedClock
	warned := false
	for running := true; running; {
		running = task.Sleep(ctx, time.Second)
		saved := savedClock{Boot: c.boot, Steady: c.steady(), Reading: read()}
		if saved.Reading.Store == 0 || running && !saved.due(&last) {
			continue
		}
		if err := c.save(saved); err != nil {
			if !warned {
				c.log.Warn("cannot save the time", "error", err)
			}
			warned = true
			continue
		}
		last, warned = saved, false
	}
}

// due reports whether c should replace last in clockFile. That is the case if clockSaveInterval has passed,
// a clock has jumped, or the reliability of the reading has changed.
func (c *savedClock) due(last *savedClock) bool {
	r, l := c.Reading, last.Reading
	set := time.Duration((r.Wall-r.Store)-(l.Wall-l.Store)) * time.Microsecond
	return r.Sure != l.Sure || set.Abs() > time.Second || c.Steady-last.Steady >= clockSaveInterval
}

func (c *clock) save(saved savedClock) error {
	saved.Sum = saved.sum()
	encode := func(w io.Writer) error { return json.NewEncoder(w).Encode(saved) }
	err := durable.Write(filepath.Join(c.dir, clockFile), encode)
	if err != nil {
		return fmt.Errorf("write %s: %w", clockFile, err)
	}
	return nil
}
