package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/e2e/check"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

// journal sends the requests of an SQL transaction as the client libraries do. It allows "drafts", which
// are statements that a node executes and answers before they are in the Raft log. It remembers these
// statements, and sends them again if the transaction continues on a node that lacks them.
type journal struct {
	w *worker
	// node is the node that got the last request. It is nil before the first request.
	node     *harness.Client
	position string
	drafts   []draft

	// intercept, if not nil, wraps the first attempt of each request.
	intercept func(attempt func() error) error
}

type draft struct {
	body     object
	position string
}

// errRedone means that journal.redo has resent the earlier statements that a node lacked. It counts as a
// transient error, so the request that the node had refused is retried.
var errRedone = &harness.Failure{Status: http.StatusServiceUnavailable, Message: "the drafts are sent again"}

// send is like worker.send for a route under /v1/sql. It also remembers which statements were answered but
// are not in the log yet (drafts), so that they can be sent again.
func (j *journal) send(ctx context.Context, route string, body object, out any) (uint64, check.Outcome, error) {
	header, first := j.w.keyHeader(out), true
	if j.position != "" {
		header.Set("Kiss-Step", j.position)
	}
	var received http.Header
	offset, outcome, err := retry(ctx, func(ctx context.Context) (offset uint64, err error) {
		if !first || j.node == nil || j.intercept == nil && j.w.random.IntN(8) == 0 {
			j.node = j.w.nextNode()
		}
		c := *j.node
		c.Header, c.Received = header.Clone(), &received
		attempt := func() (err error) {
			offset, err = c.Do(ctx, http.MethodPost, "/v1/sql/"+route, body, out)
			return err
		}
		if first && route == "exec" && j.position != "" {
			c.Header.Set("Kiss-Drafts", "allow")
		}
		if first && j.intercept != nil {
			err = j.intercept(attempt)
		} else {
			err = attempt()
		}
		if first = false; refusedAs(err, "drafts_missing") {
			err = j.redo(ctx, c)
		}
		return offset, err
	})
	if position := received.Get("Kiss-Step"); position != "" {
		missing, _ := strconv.Atoi(received.Get("Kiss-Drafts"))
		j.position, j.drafts = position, append(j.drafts, draft{body, position})
		j.drafts = j.drafts[max(len(j.drafts)-missing, 0):]
	}
	return offset, outcome, err
}

// redo sends the statements that were answered but are not in the log yet (drafts) again, through c. It
// returns errRedone if the caller should retry its request.
func (j *journal) redo(ctx context.Context, c harness.Client) error {
	if len(j.drafts) == 0 {
		return wronglyAccepted("a statement that the log has lost")
	}
	for c.Received = nil; len(j.drafts) > 0; j.drafts = j.drafts[1:] {
		c.Header = http.Header{"Kiss-Step": {j.drafts[0].position}}
		switch _, err := c.Do(ctx, http.MethodPost, "/v1/sql/redo", j.drafts[0].body, nil); {
		case err == nil:
		case transient(err), refusedAs(err, "transaction_ended") && !forked(err):
			return errRedone
		default:
			return err
		}
	}
	return errRedone
}

// forked reports whether err says that an SQL transaction was rolled back because its history has diverged.
// That is, the statements that the Raft log holds for the transaction differ from the statements for which
// the client received responses.
func forked(err error) bool {
	failure, ok := errors.AsType[*harness.Failure](err)
	return ok && strings.Contains(failure.Message, "Kiss-Step")
}

// errAnswerLost simulates the loss of a response.
var errAnswerLost = errors.New("the response is lost")

// interruptDrafts runs an SQL transaction that allows drafts, usually on the node p. A draft is a statement
// that a node answers before the statement is in the Raft log. One request of the transaction is hit by a
// fault: either p is killed before, during or after that request, or only the response is lost.
func interruptDrafts(c *cluster, p *member, r *rand.Rand) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*requestTimeout)
	defer cancel()
	w := c.newWorker(firstFaultClient+int(c.faultClients.Add(1)), r.Uint64(), workload{})
	j := &journal{w: w}
	if r.IntN(4) > 0 {
		w.ledger.turnTo(p)
	}
	const requests = 8 // the number of requests in the transaction below
	left, killed := r.IntN(requests), make(chan error, 1)
	kill := func() { killed <- p.kill() }
	disturb := choose(r, disturbances(kill, time.Duration(r.Int64N(int64(5*time.Millisecond))))...)
	j.intercept = func(attempt func() error) error {
		if left--; left != -1 {
			return attempt()
		}
		return disturb(attempt)
	}
	t := &sqlTransaction{w: w, ctx: ctx, mode: choose(r, "immediate", "immediate", "deferred"), journal: j}
	err := t.run(midwayTimeout, "commit", t.transfer, t.query, t.transfer, t.query)
	select {
	case failed := <-killed:
		return errors.Join(err, failed, p.start())
	default:
		return err
	}
}

// disturbances returns several ways to disrupt a request. Each returned function sends the request by calling
// attempt(). It also kills the node before, during or after the request, or discards the response, or does
// both. No function returns while its call of kill() is still running.
func disturbances(kill func(), delay time.Duration) []func(attempt func() error) error {
	return []func(func() error) error{
		func(attempt func() error) error { kill(); return attempt() },
		func(attempt func() error) error { defer kill(); return attempt() },
		func(attempt func() error) error { _ = attempt(); kill(); return errAnswerLost },
		func(attempt func() error) error { _ = attempt(); return errAnswerLost },
		func(attempt func() error) error {
			done := make(chan error)
			go func() { done <- attempt() }()
			time.Sleep(delay)
			kill()
			return <-done
		},
	}
}
