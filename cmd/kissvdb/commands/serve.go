package commands

import (
	"context"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/server"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
)

// Serve runs a node.
type Serve struct {
	settings.Settings
}

// Help returns the long text of --help.
func (*Serve) Help() string {
	return "Example:\n\n  kissvdb serve --data-dir data --sqlite-enabled"
}

// Run runs the node until ctx ends, the node fails, or the "kissvdb dev" to which it belongs stops.
func (c *Serve) Run(ctx context.Context, p *Program) error {
	s := &server.Server{
		Settings: c.Settings, Version: version, Env: p.env(), Stderr: p.Stderr,
		NotifyContext: p.notifyContext, ApplyFailpoint: p.ApplyFailpoint,
	}
	if p.Tune != nil {
		s.Builders, s.MemoryLimit = p.Tune(ctx)
	}
	ctx, stopped := followDev(ctx, s.Env[devRecordVariable], string(c.DataDir))
	defer stopped()
	return s.Run(ctx)
}
