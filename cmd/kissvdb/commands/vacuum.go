package commands

import (
	"context"
	"errors"
	"fmt"
	"syscall"

	"github.com/alecthomas/kong"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
	"github.com/kissvdb/kissvdb/node/offline"
)

// Vacuum reclaims the space of deleted vectors in a collection, either on all nodes of a running
// cluster or in the data directory of a stopped node.
type Vacuum struct {
	Cluster
	settings.Storage
	Collection settings.Collection `required:"" placeholder:"NAME" help:"Name of the collection."`
}

// Help returns the long text of --help.
func (*Vacuum) Help() string {
	return "Asks the nodes in --endpoints, or else the node on this machine, and all nodes run it. " +
		"--data-dir, --port and --bind override KISSVDB_ENDPOINTS. " +
		"Without endpoints, it works on --data-dir directly if no node is running here. " +
		"In that case, use the same storage settings as the node. Example:\n\n" +
		"  kissvdb vacuum --collection books"
}

// AfterApply lets --data-dir override KISSVDB_ENDPOINTS, as --port and --bind do.
func (c *Vacuum) AfterApply(ctx *kong.Context) error {
	if countFlags(ctx, "data-dir") > 0 {
		if countFlags(ctx, "endpoints") > 0 {
			return usage.Invalid("--endpoints, --data-dir", "give one of them")
		}
		c.Endpoints = nil
	}
	return c.Cluster.AfterApply(ctx)
}

// connect returns a client, which the caller must close. If the user has specified a data directory and no
// endpoints, the client talks only to the local node. It then does not fall back to another node of a
// "kissvdb dev" cluster.
func (c *Vacuum) connect() (*client.Client, error) {
	if len(c.Endpoints) == 0 && c.DataDir != "" {
		return c.openAt(c.url(), -1)
	}
	return c.newClient(-1)
}

// Run vacuums the collection and prints how many bytes the contacted node reclaimed. It sets no timeout,
// because the node enforces REQUEST_TIMEOUT_SECS.
func (c *Vacuum) Run(ctx context.Context, p *Program) error {
	node, err := c.connect()
	if err != nil {
		return err
	}
	defer node.Close()
	reclaimed, err := node.Vectors(string(c.Collection)).Vacuum(ctx)
	if len(c.Endpoints) == 0 && errors.Is(err, syscall.ECONNREFUSED) {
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
func (c *Vacuum) offline(ctx context.Context, p *Program) (reclaimed int64, err error) {
	return offline.Vacuum(ctx, offline.Config{
		Dir:    string(c.DataDir),
		Events: c.EventConfig(),
		Logger: p.offlineLogger(),
	}, string(c.Collection))
}
