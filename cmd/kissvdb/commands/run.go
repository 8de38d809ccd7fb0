package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"reflect"
	"strings"
	"syscall"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/child"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/tuning"
	"github.com/kissvdb/kissvdb/internal/permission"
)

// Main runs the program with the arguments, streams and signals of this process, and then exits.
func Main() {
	child.Launch()
	tuning.LimitArenas()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// The first signal starts an orderly shutdown. After that, signals have their
	// default effect, so a second one ends the process at once.
	context.AfterFunc(ctx, stop)
	program := Program{
		Args: os.Args[1:], Environ: os.Environ(), Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr,
		Notify: signal.Notify, Tune: tuning.Start, Economize: tuning.Economize,
	}
	os.Exit(program.Run(ctx))
}

// Run runs the command until it is done or ctx ends, and returns the exit code. It
// writes an error to Stderr as one line.
func (p *Program) Run(ctx context.Context) int {
	verb, err := parse(p.Args, p.env(), p.Stdout)
	if err == nil && verb != nil {
		err = explainUnreachable(verb, verb.Run(ctx, p))
	}
	if err == nil {
		return exitOK
	}
	if failed, ok := errors.AsType[*child.ExitError](err); ok {
		// The subprocess has already reported its own error.
		return failed.Status
	}
	p.report(ctx, strings.Join(strings.FieldsFunc(explain(permission.Explain(err)), settings.IsControl), "; "))
	code := exitCode(verb, err)
	if code == exitUnavailable && ctx.Err() != nil {
		// The command was interrupted, which does not mean that the cluster is unavailable.
		return exitError
	}
	return code
}

// report writes the error that ends the program to Stderr as one line. If serve was asked to log in JSON,
// the line is JSON too, even if the other settings are invalid.
func (p *Program) report(ctx context.Context, text string) {
	serves := len(p.Args) == 0 || p.Args[0] == "serve" || strings.HasPrefix(p.Args[0], "-")
	if !serves || p.rawSetting("log-format", "LOG_FORMAT") != string(settings.LogJSON) {
		fmt.Fprintf(p.Stderr, "kissvdb: %s\n", text)
		return
	}
	id := settings.NodeID(cmp.Or(p.rawSetting("node-id", "NODE_ID"), "n1"))
	settings.ProgramLogger(settings.NewLogger(p.Stderr, 0, settings.LogJSON), id).Log(ctx, settings.LevelCritical, text)
}

// rawSetting returns the unparsed value of a setting from its flag or else its environment variable. It
// works even if the command line is invalid.
func (p *Program) rawSetting(flag, variable string) string {
	text := p.env()[variable]
	for i, argument := range p.Args {
		if value, found := strings.CutPrefix(argument, "--"+flag+"="); found {
			text = value
		} else if argument == "--"+flag && i+1 < len(p.Args) {
			text = p.Args[i+1]
		}
	}
	return text
}

// parse parses the command line and the environment. It returns the selected command, or nil if it has
// printed the help instead. Invalid input results in a one-line usage error.
func parse(args []string, env settings.Environment, stdout io.Writer) (verb runner, err error) {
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
