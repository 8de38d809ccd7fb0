package commands

import (
	"context"
	"fmt"
)

// Health checks the health of the local node, which it finds through the same settings that serve
// uses.
type Health struct {
	Target
	Ready bool `help:"Check whether the node should receive requests, not only whether it works."`
}

// Help returns the long text of --help.
func (*Health) Help() string {
	return "Prints a line for each check. Example:\n\n  kissvdb health --ready"
}

// Run prints the node's health checks. It fails if the node does not respond or a check has failed.
func (c *Health) Run(ctx context.Context, p *Program) error {
	node, err := c.openAt(c.url(), -1)
	if err != nil {
		return err
	}
	defer node.Close()
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	ask := node.Live
	if c.Ready {
		ask = node.Ready
	}
	report, err := ask(ctx)
	if err != nil {
		return err
	}
	_, err = fmt.Fprint(p.Stdout, report)
	return err
}
