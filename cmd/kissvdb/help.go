package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
)

// helpCommand prints the same text as --help.
type helpCommand struct {
	Command []string `arg:"" optional:"" help:"The command. Without it, all commands are listed."`
}

// Help returns the long text of --help.
func (*helpCommand) Help() string { return "Example:\n\n  kissvdb help doc find" }

// Run prints the help of the named command.
func (c *helpCommand) Run(_ context.Context, p *Program) error {
	_, err := parse(append(c.Command, "--help"), nil, p.Stdout)
	return err
}

// These keys identify the groups in the help text whose flags select the cluster to connect to.
const (
	connectionGroup = "connection"
	localGroup      = "local"
)

// describeFlags adjusts the help of flags that several commands share. Client commands reuse server
// settings such as --port and --api-key to find and access a node, so these flags need different groups and
// descriptions there.
func describeFlags(k *kong.Kong) error {
	connection := &kong.Group{Key: connectionGroup, Title: "Connection:"}
	local := &kong.Group{Key: localGroup, Title: "Settings of the node on this machine, to find it:"}
	for _, command := range k.Model.Leaves(false) {
		connects := findFlag(command, "--tls-ca") != nil
		for _, flag := range command.Flags {
			if _, ok := flag.Target.Interface().(results.Format); ok {
				flag.PlaceHolder = results.Formats
			}
			if !connects {
				continue
			}
			switch flag.Name {
			case "api-key":
				flag.Group, flag.Help = connection, "The API key, or a token."
			case "endpoints", "tls-ca":
				flag.Group = connection
			case "port", "bind", "unsafe-bind", "tls-cert", "tls-key":
				flag.Group = local
			}
		}
	}
	return nil
}

// withVariables returns the help of a flag with its environment variables.
func withVariables(value *kong.Value) string {
	if value.Flag == nil || len(value.Flag.Envs) == 0 {
		return value.Help
	}
	return value.Help + " ($" + strings.Join(value.Flag.Envs, ", then $") + ")"
}

// printHelp prints the help of the selected command. If no command is selected, it lists all commands,
// followed by the settings of serve, which is the default command.
func printHelp(options kong.HelpOptions, ctx *kong.Context) error {
	if err := kong.DefaultHelpPrinter(options, ctx); err != nil || ctx.Selected() != nil {
		return err
	}
	serve, err := kong.Trace(ctx.Kong, []string{"serve"})
	if err != nil {
		return err
	}
	if _, err := fmt.Fprintln(ctx.Stdout); err != nil {
		return err
	}
	return kong.DefaultHelpPrinter(options, serve)
}
