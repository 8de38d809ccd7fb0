package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/mattn/go-isatty"
	"golang.org/x/sys/unix"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/child"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/commands"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
)

// clientCommand wraps a command from package commands, and adds the output and connection flags that all
// such commands share.
type clientCommand[Command any] struct {
	Command Command        `embed:""`
	Output  results.Format `short:"o" help:"How to print the result; jsonl is a JSON object in each line. Without it, a terminal gets a table, and a pipe its rows with tabs between the cells."`
	Cluster
}

// Help returns the long text of --help.
func (c *clientCommand[Command]) Help() string {
	return any(&c.Command).(interface{ Help() string }).Help()
}

// Run connects to the cluster and runs the wrapped command.
func (c *clientCommand[Command]) Run(ctx context.Context, p *Program) error {
	urls := c.urls()
	cluster, err := c.open(urls, retryTimeout)
	if err != nil {
		return err
	}
	defer cluster.Close()
	if err := checkAnyNodeAnswers(ctx, cluster, urls); err != nil {
		return err
	}
	parent := child.Parent{
		Environ: p.Environ, Stdout: p.Stdout, Stderr: p.Stderr, Notify: p.Notify, IsTerminal: isTerminal,
	}
	session := &commands.Session{
		Client: cluster.Linearizable(), Stdin: p.Stdin, Stderr: p.Stderr,
		Out: p.printer(c.Output), Spawn: parent.Run,
	}
	if reads, ok := any(&c.Command).(interface{ IsLocal() bool }); ok && reads.IsLocal() {
		session.Client = cluster.Local()
	}
	if session.Out.Width > 0 && isTerminal(p.Stdin) {
		session.Prompt = func() commands.Prompt { return commands.OpenPrompt(p.history()) }
		session.Interruptible = func(ctx context.Context) (context.Context, context.CancelFunc) {
			return p.notifyContext(context.WithoutCancel(ctx), func(os.Signal) bool { return true }, os.Interrupt)
		}
	}
	return any(&c.Command).(interface {
		Run(context.Context, *commands.Session) error
	}).Run(ctx, session)
}

// checkAnyNodeAnswers probes the nodes at urls concurrently, and returns an error if none of them answers.
// This lets a command fail at once, whereas the client would keep retrying.
func checkAnyNodeAnswers(ctx context.Context, cluster *client.Client, urls []string) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	probes := make(chan error, len(urls))
	for _, node := range urls {
		go func() {
			_, err := cluster.At(node).Live(ctx)
			probes <- err
		}()
	}
	var failed *url.Error
	for range urls {
		if err := <-probes; !errors.As(err, &failed) {
			// A node has answered. If it answered with an error, the command deals with that itself.
			return nil
		}
	}
	if failed.Timeout() || failedToConnect(failed) {
		return &unreachableError{urls, failed}
	}
	// The port is open, but the request failed, for example because the certificate is not trusted.
	return errors.New(failed.Err.Error())
}

// unreachableError means that no node answers.
type unreachableError struct {
	urls  []string
	cause *url.Error
}

// Error implements error.
func (e *unreachableError) Error() string {
	return fmt.Sprintf("no node answers at %s: %v; %s", strings.Join(e.urls, ", "), e.cause.Err, startOrName)
}

// Unwrap returns the cause.
func (e *unreachableError) Unwrap() error { return e.cause }

// printer returns a printer to the standard output.
func (p *Program) printer(format results.Format) *results.Printer {
	return &results.Printer{Out: p.Stdout, Format: format, Width: terminalWidth(p.Stdout)}
}

// history returns the name of the file with the history of the SQL shell.
func (p *Program) history() string {
	if home := newEnvironment(p.Environ)["HOME"]; home != "" {
		return filepath.Join(home, ".kissvdb_history")
	}
	return ""
}

func isTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && isatty.IsTerminal(f.Fd())
}

// terminalWidth returns the width of w in columns, or 0 if w is not a terminal.
func terminalWidth(w io.Writer) int {
	if !isTerminal(w) {
		return 0
	}
	const usual = 80
	size, err := unix.IoctlGetWinsize(int(w.(*os.File).Fd()), unix.TIOCGWINSZ)
	if err != nil || size.Col == 0 {
		return usual
	}
	return int(size.Col)
}
