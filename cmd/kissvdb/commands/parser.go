package commands

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

const description = "A replicated store of keys, documents, vectors and SQL tables, " +
	"with a resumable stream of every change, in one binary."

func newParser(grammar any, env settings.Environment, stdout io.Writer, exit func(int)) (*kong.Kong, error) {
	options := append(settings.Decoders(),
		kong.Name("kissvdb"),
		kong.Description(description),
		kong.Writers(stdout, stdout),
		kong.Exit(exit),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true, FlagsLast: true, WrapUpperBound: 120}),
		kong.ValueFormatter(withVariables),
		kong.Help(printHelp),
		kong.Resolvers(env),
		kong.PostBuild(describeFlags),
	)
	parser, err := kong.New(grammar, options...)
	if err != nil {
		return nil, err
	}
	return parser, settings.DisableKongEnv(parser)
}

// checkBindFlags refuses a command line with more than one --bind or --unsafe-bind flag. Either flag may be
// combined with BIND_ADDR, which it overrides.
func checkBindFlags(ctx *kong.Context) error {
	if countFlags(ctx, "bind", "unsafe-bind") > 1 {
		return usage.Invalid("--bind, --unsafe-bind", "give one of them, once")
	}
	return nil
}

// countFlags returns how many times the flags with the given names occur on the command line.
func countFlags(ctx *kong.Context, names ...string) (given int) {
	for _, element := range ctx.Path {
		if element.Flag != nil && !element.Resolved && slices.Contains(names, element.Flag.Name) {
			given++
		}
	}
	return given
}

// toUsageError converts an error of the parser to a usage error of one line.
func toUsageError(err error) error {
	if invalid, ok := errors.AsType[*usage.Error](err); ok {
		return invalid
	}
	reason := strings.Join(strings.Fields(err.Error()), " ")
	if number, found := strings.CutPrefix(reason, "unknown flag -"); found && number[0] >= '0' && number[0] <= '9' {
		reason = "write -- before an argument that begins with a minus"
	}
	if parsing, ok := errors.AsType[*kong.ParseError](err); ok {
		command := "kissvdb"
		// Point the user to the help of the selected command. For "serve", point to the top-level help
		// instead, because the parser also selects "serve" when no command is given.
		if chosen := parsing.Context.Selected(); chosen != nil && chosen.Name != "serve" {
			command = chosen.FullPath()
		}
		reason += "; see " + command + " --help"
	}
	return &usage.Error{Reason: reason}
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
