package main

import (
	"strconv"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/e2e/requests/grammar"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

const (
	// visitorTime is the processor time that docs/PUBLIC.md grants a visitor's query.
	visitorTime = time.Second
	// minQueryTime leaves a query with a very short timeout the time to decode its request and to stop.
	minQueryTime = time.Second
)

// queryTimeLimit returns the processor time that a request may use, or 0 if it is not a single query.
func queryTimeLimit(req *grammar.Request) time.Duration {
	isLive := strings.HasPrefix(req.Path, "/v1/sql/live")
	// A query of a transaction waits for the earlier statements.
	if !isLive && !strings.HasPrefix(req.Path, "/v1/sql/query") || strings.Contains(req.Body, `"transaction":`) {
		return 0
	}
	if req.Bearer == grammar.Visitor {
		return visitorTime
	}
	if isLive {
		return 0 // Each of its statements has a limit of its own.
	}
	if ms, err := strconv.Atoi(req.Header.Get("Kiss-Statement-Timeout")); err == nil {
		return max(time.Duration(ms)*time.Millisecond, minQueryTime)
	}
	if req.Header.Get("Accept") == "application/x-ndjson" {
		return 0 // Each of its rows has a limit of its own.
	}
	return sqlite.QueryTime
}

// watchQueryTime returns a function that checks that a query has ended within 1.5 times its limit of processor time.
func (r *runner) watchQueryTime(req *grammar.Request) (check func() error) {
	if len(r.waiting) > 0 {
		return func() error { return nil } // The twin may apply the waiting requests meanwhile.
	}
	limit, began, cpu := queryTimeLimit(req), time.Now(), cpuTime()
	return func() error {
		// The process's time includes background work, and the elapsed time includes the load of the machine.
		if used := min(cpuTime()-cpu, time.Since(began)); limit > 0 && used > limit*3/2 {
			return fail("a query takes too much processor time", "it has used %v, and its limit is %v", used, limit)
		}
		return nil
	}
}
