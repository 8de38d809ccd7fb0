// Package commands holds every command of kissvdb. A command is a struct whose tags declare its arguments to kong, and
// commandLine lists them all. Its method Run takes a [Program], or a [Session] if the command needs only a client. The
// larger commands leave their work to a package of their own, such as server, transfer or deploy.
//
// These files run a command line:
//
//	run.go, exit.go                  from the arguments to the exit code
//	commandline.go                   the list of all commands
//	parser.go, arguments.go          the parser and its help; arguments that it would misread
//	program.go, clientcommand.go     what a command gets from the process; opening a session
//	client.go, unreachable.go        finding the cluster; the advice if no node answers
//	commands.go, input.go            sessions and shared flags; arguments that are JSON, text or standard input
//	explain.go, notes.go             hints for errors, and for empty results
//	temp.go                          temporary directories
//
// These commands run and manage nodes:
//
//	serve.go, showconfig.go          serve, config
//	dev.go, devgreeting.go           dev, and the instructions that it prints
//	devapp.go, devdeploy.go          dev --app: its keys and its provider; its deployments
//	devkey.go                        how commands get the key of dev --app
//	devrecord.go, devrestart.go      how commands and restarted nodes find a running dev
//	health.go, status.go, verify.go  health, status, verify
//	members.go, vacuum.go            cluster, vacuum
//	certs.go                         certs
//	token.go, tokenrules.go          token
//
// These commands read and write data:
//
//	state.go, counter.go             get, put, del, list; add, touch
//	documents.go, docupdate.go       doc; doc insert, doc update
//	vectors.go                       vector
//	search.go, snippet.go            doc search, vector search
//	ask.go, embed.go                 doc ask, embed
//	lock.go, queue.go                lock and queue, which run other programs
//	sql.go, sqltx.go                 sql, for statements and scripts; for transactions and savepoints
//	sqlconn.go, sqllive.go           sql, for the foreign keys of a connection; sql --live
//	shell.go, prompt.go              sql, as an interactive shell
//	watch.go, tx.go                  watch, tx
//	deploy.go, mcp.go, bench.go      deploy, mcp, bench
//
// These commands copy data:
//
//	backup.go, backuplog.go          backup, backup log
//	restore.go, restoreparts.go      restore, restore --into
//	inspect.go, transfer.go          inspect; import, export
//
// These commands describe the program:
//
//	help.go, completion.go           help, completion
//	version.go                       version
package commands

import (
	"context"
	"io"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/child"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
	"github.com/kissvdb/kissvdb/internal/sqltext"
)

// A Session holds the client and the standard streams of a command.
type Session struct {
	*client.Client
	Out    *results.Printer
	Stderr io.Writer
	Stdin  io.Reader

	// Prompt opens the line editor. It is nil if standard input is not a terminal.
	Prompt func() Prompt
	// Interruptible derives a context from ctx that is canceled when the user presses Ctrl-C. Canceling ctx
	// does not cancel the derived context.
	Interruptible func(ctx context.Context) (context.Context, context.CancelFunc)
	// Spawn runs a subprocess, and terminates it when ctx is done. If it fails, the error is
	// an [*child.ExitError].
	Spawn func(ctx context.Context, sub child.Subprocess) error

	tx       *client.SQLTx // the open SQL transaction, or nil
	conn     connection
	rebuilds sqltext.Rebuilds
}

// Reading holds the flags of commands that read.
type Reading struct {
	Local bool `help:"Read what one node has, even if it is older than the last write or most nodes are missing."`
}

// IsLocal reports whether stale data is acceptable. Otherwise reads are linearizable, so that a command
// sees the writes of all earlier commands.
func (r *Reading) IsLocal() bool { return r.Local }

// Condition holds the flags of conditional writes.
type Condition struct {
	IfRevision *uint64 `placeholder:"N" help:"Write only if this is the current revision."`
}

// Expiry holds the flags that set a TTL.
type Expiry struct {
	TTL *time.Duration `name:"ttl" placeholder:"DURATION" help:"Delete it after this time, such as 90s, 12h or 7d."`
}

// Creation holds the flags of writes that may create a key or a document.
type Creation struct {
	Expiry
	Condition
	IfAbsent bool `help:"Write only if it does not exist."`
	KeepTTL  bool `name:"keep-ttl" help:"Keep the expiry. Otherwise, a write without --ttl removes it."`
}

// options converts the flags to client options.
func (c *Creation) options() (options []client.PutOption, err error) {
	switch {
	case c.KeepTTL && c.TTL != nil:
		return nil, usage.Invalid("--ttl, --keep-ttl", "give one of them")
	case c.KeepTTL:
		options = append(options, client.KeepTTL())
	case c.TTL != nil:
		options = append(options, client.TTL(*c.TTL))
	}
	switch {
	case c.IfAbsent && c.IfRevision != nil:
		return nil, usage.Invalid("--if-absent, --if-revision", "give one of them")
	case c.IfAbsent:
		options = append(options, client.IfAbsent())
	case c.IfRevision != nil:
		options = append(options, client.IfRevision(*c.IfRevision))
	}
	return options, nil
}

// revisions converts --if-revision to a precondition, if the flag is set.
func (c *Condition) revisions() []client.Revision {
	if c.IfRevision == nil {
		return nil
	}
	return []client.Revision{client.IfRevision(*c.IfRevision)}
}

// deleteOptions converts --if-revision to an option of a delete, if the flag is set.
func (c *Condition) deleteOptions() (options []client.DeleteOption) {
	for _, revision := range c.revisions() {
		options = append(options, revision)
	}
	return options
}

// deletion is the JSON output of a delete.
type deletion struct {
	Deleted int `json:"deleted"`
}

// millis returns t in Unix milliseconds, or nil if it is zero.
func millis(t time.Time) *int64 {
	if t.IsZero() {
		return nil
	}
	ms := t.UnixMilli()
	return &ms
}

// formatTime formats t for a table.
func (s *Session) formatTime(t time.Time) string {
	if t.IsZero() {
		return s.Out.Absent("-")
	}
	return formatSecond(t)
}

func formatSecond(t time.Time) string { return t.UTC().Format(time.RFC3339) }
