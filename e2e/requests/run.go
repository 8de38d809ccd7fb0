package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/e2e/requests/grammar"
)

// tally counts the steps, the requests and the CPU time of one or more runs.
type tally struct {
	Steps, Requests, Accepted int
	CPU                       time.Duration
}

func (t *tally) add(other tally) {
	t.Steps += other.Steps
	t.Requests += other.Requests
	t.Accepted += other.Accepted
	t.CPU += other.CPU
}

func (t tally) String() string {
	return fmt.Sprintf("%d requests, of which %d were accepted, in %.0f s of CPU",
		t.Requests, t.Accepted, t.CPU.Seconds())
}

// An oracle inspects the store before a request is sent, and returns a function that checks the response.
// It returns nil if it cannot predict anything about the request.
type oracle func(r *runner, req *grammar.Request) (verdict, error)

type verdict func(res *response) error

// runner runs steps sequentially. The exceptions are a rush, and a request that waits for the SQL write lock,
// which stays in flight while later steps run.
type runner struct {
	ctx      context.Context
	primary  *primary
	twin     *twin
	session  grammar.Session
	waiting  []*call
	rush     *rush // the rush whose requests are being collected, or nil
	trace    io.Writer
	watchdog watchdog

	steps, requests, accepted atomic.Int64
}

// call is a request in flight.
type call struct {
	done chan struct{}
	res  *response
	err  error
}

// run runs steps on an empty node, up to the first that fails. After a failure the node stays open,
// because closing it may hang.
func run(dir string, steps []grammar.Step, trace io.Writer) (tally, error) {
	r := &runner{trace: trace, watchdog: watchdog{maxCPU: time.Minute, maxWait: time.Minute}}
	r.twin = &twin{dir: filepath.Join(dir, "twin"), progress: r.watchdog.progress}
	var cancel context.CancelFunc
	r.ctx, cancel = context.WithCancel(context.Background())
	defer cancel()
	err := r.watchdog.watch(func() error {
		if err := r.open(filepath.Join(dir, "node")); err != nil {
			return err
		}
		if err := r.runAll(steps); err != nil {
			return err
		}
		cancel()
		r.primary.close()
		return r.twin.close()
	})
	return tally{Steps: int(r.steps.Load()), Requests: int(r.requests.Load()), Accepted: int(r.accepted.Load())}, err
}

func (r *runner) open(dir string) (err error) {
	if r.primary, err = openPrimary(dir); err != nil {
		return err
	}
	if err := r.twin.open(); err != nil {
		return err
	}
	// Computing a checksum serves here to wait for the node's election, and to start the store's clock.
	return r.checksum()
}

func (r *runner) runAll(steps []grammar.Step) error {
	for _, step := range steps {
		r.steps.Add(1)
		if err := r.step(step); err != nil {
			return err
		}
	}
	return r.command("checksum")
}

func (r *runner) step(step grammar.Step) error {
	fmt.Fprintln(r.trace, step)
	if step.Times() == 0 {
		return r.command(string(step))
	}
	for range step.Times() {
		req := r.session.Request(step)
		if r.rush != nil {
			r.rush.requests = append(r.rush.requests, req)
		} else if err := r.request(req); err != nil {
			return err
		}
	}
	return nil
}

func (r *runner) command(command string) error {
	r.watchdog.progress()
	if err := r.endRush(); err != nil {
		return err
	}
	switch command {
	case "rush":
		r.rush = &rush{}
		return nil
	case "checksum":
		return r.checksum()
	case "twin snapshot":
		return r.twin.takeSnapshot(false)
	case "twin restart":
		return r.twin.restart()
	case "twin restore":
		return r.twin.restore()
	case "twin reclaim":
		return r.twin.reclaim(r.ctx)
	case "twin clear":
		r.twin.store.Cache().Clear()
		return nil
	}
	ms, err := strconv.Atoi(strings.TrimPrefix(command, "wait "))
	if err != nil {
		return fmt.Errorf("unknown step: %s", command)
	}
	r.primary.advance(time.Duration(ms) * time.Millisecond)
	return nil
}

// request sends a request, and checks its response and the entries that it has caused.
func (r *runner) request(req *grammar.Request) error {
	r.requests.Add(1)
	r.watchdog.progress()
	r.primary.advance(time.Millisecond)
	if len(r.waiting) > 0 {
		// Advance the clock faster, so that an abandoned transaction times out and releases the write lock.
		r.primary.advance(time.Second)
	}
	verdicts, err := r.consultOracles(req)
	if err != nil {
		return err
	}
	checkPeak, checkTime := watchPeak(req), r.watchQueryTime(req)
	res, err := r.send(req)
	if err == nil {
		err = cmp.Or(checkPeak(), checkTime())
	}
	if err != nil || res == nil {
		return err
	}
	fmt.Fprintln(r.trace, "#", res)
	r.session.Observe(res.Header(), res.Body.Bytes())
	if res.Code == http.StatusOK {
		r.accepted.Add(1)
	}
	for _, check := range verdicts {
		if err := check(res); err != nil {
			return err
		}
	}
	return nil
}

func (r *runner) consultOracles(req *grammar.Request) (verdicts []verdict, err error) {
	if len(r.waiting) > 0 {
		// Skip the predictions while an earlier request waits for the SQL write lock, because that request
		// can change the data at any time.
		return nil, nil
	}
	for _, consult := range []oracle{sortOracle, ruleOracle, sqlOracle, callOracle, fileOracle, gateOracle, fallbackOracle} {
		check, err := consult(r, req)
		if err != nil {
			return nil, err
		}
		if check != nil {
			verdicts = append(verdicts, check)
		}
	}
	return verdicts, nil
}

// send returns the response to a request, or nil if the request waits for the SQL write lock.
func (r *runner) send(req *grammar.Request) (*response, error) {
	queued := func() int {
		stats := r.primary.tap.SQLTransactions().Stats()
		// Without an open transaction, queued requests complete by themselves.
		if stats.Open == 0 {
			return 0
		}
		return stats.Waiting
	}
	before := queued()
	c := &call{done: make(chan struct{})}
	go func() {
		defer close(c.done)
		c.res, c.err = r.primary.serve(r.ctx, req)
	}()
	r.waiting = append(r.waiting, c)
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for ticks := 0; ; ticks++ {
		select {
		case <-c.done:
			return c.res, r.settle()
		case err := <-r.primary.node.Fatal(): // the request may never be answered
			return nil, cmp.Or(r.settle(), failWith("the node stops", err))
		case <-tick.C:
			// Stop waiting if the request is blocked on the SQL write lock. Normally the lock's queue has
			// then grown. A retry of a request that is already queued does not grow the queue, so it counts
			// as blocked after 100 ticks.
			if queued() > before || before > 0 && ticks > 100 {
				return nil, r.settle()
			}
			if ticks > 100 {
				// Poll less often. The watchdog detects a deadlock by the lack of CPU use, and would
				// mistake frequent polling for work.
				tick.Reset(100 * time.Millisecond)
			}
		}
	}
}

// settle applies the node's new log entries to the second state machine (the twin), and checks the
// responses that have arrived.
func (r *runner) settle() error {
	var waiting, ended []*call
	for _, c := range r.waiting {
		select {
		case <-c.done:
			ended = append(ended, c)
		default:
			waiting = append(waiting, c)
		}
	}
	r.waiting = waiting
	entries, err := r.primary.tap.take()
	for i := 0; i < len(entries) && err == nil; i++ {
		err = r.twin.follow(entries[i])
	}
	for i := 0; i < len(ended) && err == nil; i++ {
		err = r.checkResponse(ended[i])
	}
	return err
}

// checkResponse checks the properties that every response must have.
func (r *runner) checkResponse(c *call) error {
	if c.err != nil {
		return c.err
	}
	select {
	case err := <-r.primary.node.Fatal():
		return failWith("the node stops", err)
	default:
	}
	res := c.res
	if res.Code == http.StatusInternalServerError || res.Code == http.StatusGatewayTimeout {
		return fail(fmt.Sprint("status ", res.Code), "%s\n%v", res, r.primary.log.latest.Load())
	}
	isFile := res.Header().Get("Accept-Ranges") != "" // Its uploader has chosen its type.
	if res.Header().Get("Content-Type") == "application/json" && !isFile && !json.Valid(res.Body.Bytes()) {
		return fail("the response is not JSON", "%s", res)
	}
	return nil
}

// checksum checks that the node and the second state machine (the twin) have the same checksum over all
// their data.
func (r *runner) checksum() error {
	sum, err := r.primary.node.Checksum(r.ctx)
	if err := r.settle(); err != nil {
		return err
	}
	if err != nil {
		return fail("the node has no checksum", "%v\n%v", err, r.primary.log.latest.Load())
	}
	return r.twin.compare(r.ctx, sum)
}

// ask sends a request on behalf of an oracle, and decodes the response if its status is 200.
func (r *runner) ask(req *grammar.Request, into any) (ok bool, err error) {
	res, err := r.primary.serve(r.ctx, req)
	if err != nil || res.Code != http.StatusOK {
		return false, err
	}
	return true, decode(res.Body.String(), into)
}

// decode unmarshals JSON text, and keeps numbers as json.Number so that they lose no precision.
func decode(text string, into any) error {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	return decoder.Decode(into)
}
