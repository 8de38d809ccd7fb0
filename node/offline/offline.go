// Package offline implements the tools that work on backups and on the data directory of a
// node that is not running: Restore, Inspect, Read, Log and Vacuum. A running node uses none of it.
//
//	restore.go, repository.go    replaying a source, and founding a cluster with the result
//	apply.go                     applying entries up to the restore point
//	check.go, failure.go         comparing a replay with the recorded offsets; its errors
//	differences.go               continuing past a stamp that does not match
//	legacy.go                    inferring which SQL requests were slow in logs of older versions
//	data.go, inspect.go, log.go  reading the data and the changes in a source
//	vacuum.go                    removing dead vectors
package offline

import (
	"log/slog"

	"github.com/kissvdb/kissvdb/fsm/event"
)

// Config holds the settings of a tool.
type Config struct {
	Dir              string       // the data directory that the tool writes to
	Events           event.Config // the node's event log settings, used only by Restore and Vacuum
	IncrementalBytes int64        // see fsm.Config
	Logger           *slog.Logger // nil disables logging

	// AcceptDifferences makes Restore and Read continue past a stamp that does not match, and report Differences.
	AcceptDifferences bool

	ApplyFailpoint func(entry []byte) error // see fsm.Config.Failpoint
}

func (c *Config) setDefaults() {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
}

// cacheBytes is the limit of each cache of a temporary store.
const cacheBytes = 2 << 20

// segmentBytes is the size of the segments of a temporary event log.
const segmentBytes = 64 << 20
