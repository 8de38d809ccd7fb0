package main

import (
	"cmp"
	"context"
	"errors"
	"io"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/commands"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

const description = "A replicated store of keys, documents, vectors and SQL tables, " +
	"with a resumable stream of every change, in one binary."

// commandLine defines the commands and their flags.
type commandLine struct {
	Serve serveCommand `cmd:"" default:"withargs" help:"Run one node. This is the default command."`
	Dev   devCommand   `cmd:"" help:"Run a cluster on this machine, to try things out."`

	Get    clientCommand[commands.Get]    `cmd:"" help:"Print the value of a key."`
	Put    clientCommand[commands.Put]    `cmd:"" help:"Write a key."`
	Add    clientCommand[commands.Add]    `cmd:"" help:"Add to a counter."`
	Touch  clientCommand[commands.Touch]  `cmd:"" help:"Change when a key expires."`
	Del    clientCommand[commands.Del]    `cmd:"" help:"Delete a key."`
	List   clientCommand[commands.List]   `cmd:"" help:"List keys."`
	Doc    docCommands                    `cmd:"" help:"Read and write documents."`
	Embed  embedCommands                  `cmd:"" help:"Keep documents embedded, for doc ask."`
	Vector vectorCommands                 `cmd:"" help:"Search and write vectors."`
	SQL    clientCommand[commands.SQL]    `cmd:"" help:"Run SQL, or a shell for it."`
	Deploy clientCommand[commands.Deploy] `cmd:"" help:"Apply the SQL migrations and statements of a directory."`
	Watch  clientCommand[commands.Watch]  `cmd:"" help:"Print changes as they happen."`
	Tx     clientCommand[commands.Tx]     `cmd:"" help:"Run a transaction."`
	Lock   clientCommand[commands.Lock]   `cmd:"" help:"Run a program while holding a lock."`
	Queue  queueCommands                  `cmd:"" help:"Add jobs to a queue, and work on them."`
	MCP    mcpCommand                     `cmd:"" help:"Offer the data to an AI agent, through the Model Context Protocol."`

	Health     healthCommand     `cmd:"" help:"Check the node on this machine."`
	Status     statusCommand     `cmd:"" help:"Show all nodes of the cluster."`
	Cluster    clusterCommands   `cmd:"" help:"Add and remove nodes, and choose the leader."`
	Verify     verifyCommand     `cmd:"" help:"Compare the data of all nodes by checksum."`
	Backup     backupCommand     `cmd:"" help:"Save all data, and manage backups."`
	Restore    restoreCommand    `cmd:"" help:"Restore a backup, or what is left of a cluster."`
	Inspect    inspectCommand    `cmd:"" help:"Show what is in a backup or a data folder."`
	Export     exportCommand     `cmd:"" help:"Write data to a file for other programs."`
	Import     importCommand     `cmd:"" help:"Read data from a file, or texts from a folder."`
	Vacuum     vacuumCommand     `cmd:"" help:"Free the space of deleted vectors."`
	Config     configCommand     `cmd:"" help:"Show the settings of a node, and where they come from."`
	Completion completionCommand `cmd:"" help:"Print a script that completes commands in your shell."`
	Complete   completeCommand   `cmd:"" name:"__complete" hidden:"" help:"Print what can follow a command line."`
	Token      tokenCommand      `cmd:"" help:"Create a token that gives access to a part of the data."`
	Certs      certsCommand      `cmd:"" help:"Create or renew the certificates of the nodes."`
	Bench      benchCommand      `cmd:"" help:"Measure the speed of a running cluster."`
	Version    versionCommand    `cmd:"" help:"Print the version."`
	Help       helpCommand       `cmd:"" help:"Explain a command."`
}

// docCommands are the commands for documents.
type docCommands struct {
	Get    clientCommand[commands.GetDocument]     `cmd:"" help:"Print a document."`
	Put    clientCommand[commands.PutDocument]     `cmd:"" help:"Write a document."`
	Insert clientCommand[commands.InsertDocument]  `cmd:"" help:"Write a document under a new id."`
	Patch  clientCommand[commands.PatchDocument]   `cmd:"" help:"Change some fields of a document."`
	Update clientCommand[commands.UpdateDocuments] `cmd:"" help:"Change the first documents that match a filter."`
	Del    clientCommand[commands.DeleteDocuments] `cmd:"" help:"Delete documents."`
	Find   clientCommand[commands.FindDocuments]   `cmd:"" help:"Find documents by their fields."`
	Search clientCommand[commands.SearchDocuments] `cmd:"" help:"Search documents by their words, best first."`
	Ask    clientCommand[commands.AskDocuments]    `cmd:"" help:"Find the passages that best match a question."`
	List   clientCommand[commands.ListCollections] `cmd:"" help:"List the collections of documents."`
}

// embedCommands are the commands for the embedding of documents.
type embedCommands struct {
	Set    clientCommand[commands.SetEmbedding]   `cmd:"" help:"Set how a collection of documents is embedded."`
	Status clientCommand[commands.ShowEmbedding]  `cmd:"" help:"Show the progress of the embedding."`
	Retry  clientCommand[commands.RetryEmbedding] `cmd:"" help:"Try again to embed what was set aside."`
	Drop   clientCommand[commands.DropEmbedding]  `cmd:"" help:"Delete the setting and the passages of a collection."`
}

// vectorCommands are the commands for vectors.
type vectorCommands struct {
	Create clientCommand[commands.CreateVectors] `cmd:"" help:"Create a collection of vectors."`
	Put    clientCommand[commands.PutVector]     `cmd:"" help:"Write a vector."`
	Get    clientCommand[commands.GetVector]     `cmd:"" help:"Print a vector."`
	Patch  clientCommand[commands.PatchVector]   `cmd:"" help:"Change some fields of the metadata of a vector."`
	Del    clientCommand[commands.DeleteVectors] `cmd:"" help:"Delete vectors, or a collection of them."`
	Find   clientCommand[commands.FindVectors]   `cmd:"" help:"List or count the vectors that match a filter."`
	Search clientCommand[commands.SearchVectors] `cmd:"" help:"Find the most similar vectors."`
	List   clientCommand[commands.ListVectors]   `cmd:"" help:"List the collections of vectors."`
}

// queueCommands are the commands for queues.
type queueCommands struct {
	Push clientCommand[commands.PushJob]   `cmd:"" help:"Add a job."`
	Work clientCommand[commands.WorkQueue] `cmd:"" help:"Run a program for each job."`
}

// clusterCommands are the commands that manage the members of the cluster.
type clusterCommands struct {
	Add     clientCommand[commands.AddMember]     `cmd:"" help:"Add a node."`
	Remove  clientCommand[commands.RemoveMember]  `cmd:"" help:"Remove a node for good."`
	Rebuild clientCommand[commands.RebuildMember] `cmd:"" help:"Replace the data of a node that has halted or is stuck."`
	Lead    clientCommand[commands.MoveLeader]    `cmd:"" help:"Make another node the leader."`
}

// runner is implemented by every command.
type runner interface {
	Run(ctx context.Context, p *Program) error
}

// parse parses the command line and the environment. It returns the selected command, or nil if it has
// printed the help instead. Invalid input results in a one-line usage error.
func parse(args []string, env environment, stdout io.Writer) (verb runner, err error) {
	if len(args) == 1 && args[0] == "--version" {
		// Accept the flag that users know from other programs.
		args = []string{"version"}
	}
	helpPrinted := false
	parser, err := newParser(grammarFor(args), env, stdout, func(int) { helpPrinted = true })
	if err != nil {
		return nil, err
	}
	if args, err = normalize(parser.Model.Node, args); err != nil {
		return nil, err
	}
	chosen, err := parser.Parse(args)
	if helpPrinted {
		return nil, nil
	}
	if err == nil {
		err = checkBindFlags(chosen)
	}
	if err != nil {
		return nil, toUsageError(err)
	}
	return chosen.Selected().Target.Addr().Interface().(runner), nil
}

// grammarFor returns a kong grammar with only the command that args select, or the whole commandLine if
// args do not begin with a command. This saves time: building the parser for all commands takes longer than
// running most commands.
func grammarFor(args []string) any {
	name := "serve"
	if len(args) > 0 {
		name = args[0]
	}
	for field := range reflect.TypeFor[commandLine]().Fields() {
		if name == cmp.Or(field.Tag.Get("name"), strings.ToLower(field.Name)) {
			return reflect.New(reflect.StructOf([]reflect.StructField{field})).Interface()
		}
	}
	return &commandLine{}
}

func newParser(grammar any, env environment, stdout io.Writer, exit func(int)) (*kong.Kong, error) {
	options := append(decoders(),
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
	return parser, disableKongEnv(parser)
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
	var parsing *kong.ParseError
	if errors.As(err, &parsing) {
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
