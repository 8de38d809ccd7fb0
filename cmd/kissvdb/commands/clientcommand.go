package commands

import (
	"context"
	"os"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/child"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
)

// clientCommand wraps a command that runs in a Session, and adds the output and connection flags that all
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
	session := &Session{
		Client: cluster.Linearizable(), Stdin: p.Stdin, Stderr: p.Stderr,
		Out: p.printer(c.Output), Spawn: parent.Run,
	}
	if reads, ok := any(&c.Command).(interface{ IsLocal() bool }); ok && reads.IsLocal() {
		session.Client = cluster.Local()
	}
	if session.Out.Width > 0 && isTerminal(p.Stdin) {
		session.Prompt = func() Prompt { return openPrompt(p.history()) }
		session.Interruptible = func(ctx context.Context) (context.Context, context.CancelFunc) {
			return p.notifyContext(context.WithoutCancel(ctx), func(os.Signal) bool { return true }, os.Interrupt)
		}
	}
	return any(&c.Command).(interface {
		Run(context.Context, *Session) error
	}).Run(ctx, session)
}
