// Package commands contains the commands with which people and scripts read and write the
// data of a cluster. A command is a struct whose tags declare its arguments, for kong.
//
//	keys.go                 get, put, del, list
//	documents.go            doc
//	vectors.go, search.go   vector
//	sql.go                  sql, for statements and scripts
//	shell.go, prompt.go     sql, for a person at a terminal
//	watch.go, tx.go         the stream, and transactions
//	members.go              cluster
//	input.go                arguments that are JSON, text or standard input
//	explain.go              errors for people
package commands

import (
	"context"
	"io"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
)

// Session is what a command works with.
type Session struct {
	*client.Client
	Out    *results.Printer
	Stderr io.Writer
	Stdin  io.Reader

	// Prompt reads lines from a person; nil = the standard input is no terminal.
	Prompt func() Prompt
	// Interruptible returns a context that ends when that person presses Ctrl-C, and not
	// with ctx.
	Interruptible func(ctx context.Context) (context.Context, context.CancelFunc)
}

// ArgumentError is an invalid argument or flag.
type ArgumentError struct{ Argument, Reason string }

// Error implements error.
func (e *ArgumentError) Error() string { return e.Argument + ": " + e.Reason }

// Reading are the flags of commands that read.
type Reading struct {
	Local bool `help:"Read what one node has, even if it is older than the last write or most nodes are missing."`
}

// IsLocal reports whether data may be old. Otherwise, a command reads what all earlier ones
// have written, on any node.
func (r *Reading) IsLocal() bool { return r.Local }

// Condition are flags of writes that depend on what is there.
type Condition struct {
	IfRevision *uint64 `placeholder:"N" help:"Write only if this is the current revision."`
}

// Expiry are flags of writes that create something.
type Expiry struct {
	TTL *time.Duration `name:"ttl" placeholder:"DURATION" help:"Delete it after this time, such as 90s or 12h."`
}

// Creation are the flags of writes that may create a key or a document.
type Creation struct {
	Expiry
	Condition
	IfAbsent bool `help:"Write only if it does not exist."`
	KeepTTL  bool `name:"keep-ttl" help:"Keep the expiry. Otherwise, a write without --ttl removes it."`
}

// options returns the options for the client.
func (c *Creation) options() (options []client.PutOption, err error) {
	switch {
	case c.KeepTTL && c.TTL != nil:
		return nil, &ArgumentError{"--ttl, --keep-ttl", "give one of them"}
	case c.KeepTTL:
		options = append(options, client.KeepTTL())
	case c.TTL != nil:
		options = append(options, client.TTL(*c.TTL))
	}
	switch {
	case c.IfAbsent && c.IfRevision != nil:
		return nil, &ArgumentError{"--if-absent, --if-revision", "give one of them"}
	case c.IfAbsent:
		options = append(options, client.IfAbsent())
	case c.IfRevision != nil:
		options = append(options, client.IfRevision(*c.IfRevision))
	}
	return options, nil
}

// revisions returns the condition for the client.
func (c *Condition) revisions() []client.Revision {
	if c.IfRevision == nil {
		return nil
	}
	return []client.Revision{client.IfRevision(*c.IfRevision)}
}

// deleteOptions returns the condition for a delete.
func (c *Condition) deleteOptions() (options []client.DeleteOption) {
	for _, revision := range c.revisions() {
		options = append(options, revision)
	}
	return options
}

// deletion describes a delete to programs.
type deletion struct {
	Deleted int `json:"deleted"`
}

// millis returns a time in JSON; nil = never.
func millis(t time.Time) *int64 {
	if t.IsZero() {
		return nil
	}
	ms := t.UnixMilli()
	return &ms
}

// moment returns a time for people.
func moment(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.UTC().Format(time.RFC3339)
}
