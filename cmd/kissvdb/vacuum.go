package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"syscall"

	"github.com/kissvdb/kissvdb/node/offline"
)

// vacuumCommand removes the dead rows of a collection on all nodes, or in the data of a
// node that is not running.
type vacuumCommand struct {
	Target
	Storage
	Collection Collection `required:"" placeholder:"NAME" help:"Name of the collection."`
}

// Help returns the long text of --help.
func (*vacuumCommand) Help() string {
	return "Asks the node on this machine, and all nodes run it. " +
		"If no node is running here, it works on --data-dir directly. " +
		"In that case, use the same storage settings as the node. Example:\n\n" +
		"  kissvdb vacuum --collection books"
}

// Run implements run. It prints by how much the file of this node has shrunk. It has no
// time limit of its own, because the node has REQUEST_TIMEOUT_SECS.
func (c *vacuumCommand) Run(ctx context.Context, p *Program) error {
	url := c.url()
	if c.DataDir == "" {
		url = devFallback(url)
	}
	node, err := c.openAt(url, -1)
	if err != nil {
		return err
	}
	defer node.Close()
	reclaimed, err := node.Vectors(string(c.Collection)).Vacuum(ctx)
	if errors.Is(err, syscall.ECONNREFUSED) {
		if c.DataDir == "" {
			return fmt.Errorf("no node listens at %s, and vacuum without a node needs --data-dir", c.url())
		}
		reclaimed, err = c.offline(ctx, p)
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(p.Stdout, "%s: %d bytes reclaimed\n", c.Collection, reclaimed)
	return err
}

// offline vacuums the data of a node that is not running.
func (c *vacuumCommand) offline(ctx context.Context, p *Program) (reclaimed int64, err error) {
	return offline.Vacuum(ctx, offline.Config{
		Dir:    string(c.DataDir),
		Events: c.eventConfig(),
		Logger: newLogger(p.Stderr, LogLevel(slog.LevelWarn), logText),
	}, string(c.Collection))
}
