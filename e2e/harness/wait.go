package harness

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
)

// WaitReadyz waits until /readyz of c's node reports the given readiness and contains text.
func WaitReadyz(t testing.TB, c *Client, ready bool, text string) {
	t.Helper()
	clienttest.WaitFor(t, fmt.Sprintf("%s (ready: %t) to say: %s", c.URL, ready, text), func() error {
		if is, report := c.Ready(t.Context()); is != ready || !strings.Contains(report, text) {
			return fmt.Errorf("ready %t: %s", is, report)
		}
		return nil
	})
}

// waitTerm waits until c's node knows a leader, and returns its term.
func waitTerm(t testing.TB, c *Client) (term uint64) {
	t.Helper()
	clienttest.WaitFor(t, c.URL+" to know a leader", func() error {
		v, err := c.Cluster(RequestContext(t))
		if term = v.Term; err == nil && v.Leader == nil {
			return ErrNotYet
		}
		return err
	})
	return term
}

// InOneTerm runs the callback do, and repeats it if c's node saw an election meanwhile. It fails t if the
// first run without an election returns an error. It also fails t if there is an election during every
// attempt: a busy machine causes an occasional election, but constant elections must be caused by the
// callback.
func InOneTerm(t testing.TB, c *Client, do func() error) {
	t.Helper()
	const attempts = 5
	for range attempts {
		before := waitTerm(t, c)
		err := do()
		after := waitTerm(t, c)
		if after == before {
			if err != nil {
				t.Error(err)
			}
			return
		}
		t.Logf("term %d became %d: %v", before, after, err)
	}
	t.Errorf("there was an election in each of %d attempts", attempts)
}

// Concurrently calls fn for all numbers below n, several at a time.
func Concurrently(t *testing.T, n int, fn func(i int) error) {
	t.Helper()
	const workers = 16
	failed := make(chan error, workers)
	for w := range workers {
		go func() {
			for i := w; i < n; i += workers {
				if err := fn(i); err != nil {
					failed <- fmt.Errorf("%d: %w", i, err)
					return
				}
			}
			failed <- nil
		}()
	}
	var errs []error
	for range workers {
		errs = append(errs, <-failed)
	}
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}
