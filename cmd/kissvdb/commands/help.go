package commands

import "context"

// Help prints the same text as --help.
type Help struct {
	Command []string `arg:"" optional:"" help:"The command. Without it, all commands are listed."`
}

// Help returns the long text of --help.
func (*Help) Help() string { return "Example:\n\n  kissvdb help doc find" }

// Run prints the help of the named command.
func (c *Help) Run(_ context.Context, p *Program) error {
	_, err := parse(append(c.Command, "--help"), nil, p.Stdout)
	return err
}
