package commands

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/child"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// Invocation holds the program that "lock" or "queue work" runs, and its arguments. Flags after the
// program's name are passed to the program.
type Invocation struct {
	Command []string `arg:"" passthrough:"partial" help:"The program and its arguments, after --."`
}

// check drops a leading "--" and verifies that the program can be run. This avoids acquiring a lock or
// claiming a job for a program that then fails to start.
func (i *Invocation) check() error {
	if i.Command[0] == "--" {
		i.Command = i.Command[1:]
	}
	if len(i.Command) == 0 {
		return usage.Invalid("<command>", "is missing")
	}
	if _, err := exec.LookPath(i.Command[0]); err != nil {
		return usage.Invalidf("<command>", "cannot run %q: %v", i.Command[0], errors.Unwrap(err))
	}
	return nil
}

// Lock runs a program while it holds a lock.
type Lock struct {
	Name string `arg:"" help:"Name of the lock."`
	Invocation
	TTL  time.Duration  `name:"ttl" default:"15s" placeholder:"DURATION" help:"How long the lock outlives this process if it dies; at least 1s."`
	Wait *time.Duration `placeholder:"DURATION" help:"Give up after this time, with exit code 4; 0s = if the lock is held. Without it, there is no limit."`
}

// Help returns the long text of --help.
func (*Lock) Help() string {
	return "Waits for the lock, runs the program with the fencing token in KISSVDB_FENCING_TOKEN, " +
		"and exits with its status. " +
		"If the lock is lost, the program is terminated and the exit code is 4. Examples:\n\n" +
		"  kissvdb lock migration -- ./migrate up\n  kissvdb lock nightly --wait 0s -- sh -c 'make report'"
}

// Run acquires the lock, runs the program and releases the lock.
func (c *Lock) Run(ctx context.Context, s *Session) error {
	if c.TTL < time.Second {
		return usage.Invalid("--ttl", "must be at least 1s")
	}
	if err := c.check(); err != nil {
		return err
	}
	lock, err := c.acquire(ctx, s)
	if errors.Is(err, context.Canceled) {
		return errors.New("interrupted while waiting for the lock")
	} else if err != nil {
		return err
	}
	if err = ctx.Err(); err == nil {
		err = s.Spawn(lock.Context(), child.Subprocess{
			Args:           c.Command,
			Environ:        []string{fmt.Sprint("KISSVDB_FENCING_TOKEN=", lock.Token())},
			Stdin:          s.Stdin,
			ForwardSignals: true,
		})
	}
	unlocked := lock.Unlock(context.WithoutCancel(ctx))
	if errors.Is(unlocked, client.ErrLockLost) {
		return unlocked
	}
	if unlocked != nil {
		fmt.Fprintf(s.Stderr, "kissvdb: the lock was not released, and expires within %v: %v\n", c.TTL, unlocked)
	}
	return err
}

func (c *Lock) acquire(ctx context.Context, s *Session) (*client.Lock, error) {
	switch {
	case c.Wait == nil:
		return s.Lock(ctx, c.Name, c.TTL)
	case *c.Wait == 0:
		return s.TryLock(ctx, c.Name, c.TTL)
	}
	limited, cancel := context.WithTimeout(ctx, *c.Wait)
	defer cancel()
	lock, err := s.Lock(limited, c.Name, c.TTL)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		// The wait has timed out, which does not tell whether another client holds the lock or the cluster
		// is slow or unavailable. Try once more without waiting, to get an error that says which.
		return s.TryLock(ctx, c.Name, c.TTL)
	}
	return lock, err
}
