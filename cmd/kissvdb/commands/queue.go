package commands

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/child"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// PushJob adds a job to a queue.
type PushJob struct {
	Queue   string        `arg:"" help:"Name of the queue, which is a collection of documents."`
	Payload string        `arg:"" help:"JSON, or a text that needs no quotes. With -, the standard input."`
	Delay   time.Duration `placeholder:"DURATION" help:"How long until the job is due."`
	Text    bool          `help:"Write the payload as a text, even if it looks like JSON."`
}

// Help returns the long text of --help.
func (*PushJob) Help() string {
	return "Prints the id of the job. Example:\n\n  kissvdb queue push mails '{\"to\":\"ann\"}' --delay 10m"
}

// Run pushes the job.
func (c *PushJob) Run(ctx context.Context, s *Session) error {
	payload, err := s.value("<payload>", c.Payload, c.Text)
	if err != nil {
		return err
	}
	id, err := s.Queue(c.Queue).Push(ctx, payload, c.Delay)
	if err != nil {
		return err
	}
	return s.Out.Note(map[string]string{"id": id}, "%s", id)
}

// WorkQueue runs a program for each job of a queue.
type WorkQueue struct {
	Queue string `arg:"" help:"Name of the queue."`
	Invocation
	Timeout     time.Duration `default:"30s" placeholder:"DURATION" help:"How long until a job is due again if this process dies; at least 1s."`
	MaxAttempts int64         `min:"0" max:"1000000000" default:"0" help:"After how many attempts a job becomes a dead letter; 0 = never."`
	Limit       int64         `min:"0" max:"1000000000" default:"0" help:"End after so many runs of the program; 0 = never."`
	Text        bool          `help:"Pass a payload that is a text as it is, without the quotes of JSON."`
}

// Help returns the long text of --help.
func (*WorkQueue) Help() string {
	return "Runs the program for one job at a time, with the payload on its standard input, " +
		"and KISSVDB_JOB_ID and KISSVDB_JOB_ATTEMPTS in its environment. " +
		"Exit status 0 acknowledges the job; after any other, it is retried with a growing delay. Example:\n\n" +
		"  kissvdb queue work mails --max-attempts 5 -- ./send-mail"
}

// Run processes jobs until ctx is done or the limit is reached. A job that has already started is allowed
// to finish.
func (c *WorkQueue) Run(ctx context.Context, s *Session) error {
	if c.Timeout < time.Second {
		return usage.Invalid("--timeout", "must be at least 1s")
	}
	if err := c.check(); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	left := c.Limit
	warn := func(err error) { fmt.Fprintf(s.Stderr, "kissvdb: %v\n", err) }
	queue := s.Queue(c.Queue, client.MaxAttempts(int(c.MaxAttempts)), client.OnWarning(warn))
	err := queue.Work(ctx, c.Timeout, func(ctx context.Context, job *client.Job) error {
		err := c.handle(ctx, s, job)
		if err != nil {
			fmt.Fprintf(s.Stderr, "kissvdb: job %q, attempt %d: %v\n", job.ID, job.Attempts, err)
		}
		if left--; left == 0 {
			stop()
		}
		return err
	})
	if err == context.Canceled { //nolint:errorlint // a wrapped Canceled means that a write failed
		return nil
	}
	return err
}

// handle runs the program for job. The program is terminated only if this worker loses its claim on the
// job, not if ctx ends for another reason.
func (c *WorkQueue) handle(ctx context.Context, s *Session, job *client.Job) error {
	claimed, lose := context.WithCancel(context.WithoutCancel(ctx))
	defer lose()
	defer context.AfterFunc(ctx, func() {
		if errors.Is(context.Cause(ctx), client.ErrClaimLost) {
			lose()
		}
	})()
	input := string(job.Payload)
	if c.Text && bytes.HasPrefix(job.Payload, []byte(`"`)) {
		if err := job.Decode(&input); err != nil {
			return err
		}
	}
	err := s.Spawn(claimed, child.Subprocess{
		Args: c.Command, Stdin: strings.NewReader(strings.TrimSuffix(input, "\n") + "\n"),
		Environ: []string{"KISSVDB_JOB_ID=" + job.ID, fmt.Sprint("KISSVDB_JOB_ATTEMPTS=", job.Attempts)},
	})
	if claimed.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}
