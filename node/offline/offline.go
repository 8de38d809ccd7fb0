// Package offline implements the tools that work on backups and on the data directory of a
// node that is not running: Restore, Inspect and Vacuum. A running node uses none of it.
package offline

import (
	"log/slog"

	"github.com/kissvdb/kissvdb/fsm/event"
)

// Config holds the settings of a tool.
type Config struct {
	Dir              string       // the data directory that the tool writes to
	Events           event.Config // as for the node; Inspect ignores it
	IncrementalBytes int64        // see fsm.Config
	Logger           *slog.Logger // nil = nothing is logged
}

func (c *Config) setDefaults() {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
}
