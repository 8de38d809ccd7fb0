package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/e2e/check"
)

// report is the result of a run, or the sum of several.
type report struct {
	Outcomes map[check.Outcome]int // the number of writes with each outcome
	Reads    int
	Events   int
	Faults   map[string]int
	Terms    uint64        // the number of Raft terms
	Took     time.Duration // the duration of the run, in real or simulated time
	Gap      time.Duration // longest time without an acknowledged write
	Progress time.Duration // longest time from the end of a fault to a write
	Recovery time.Duration // longest time from the end of a fault until all nodes were ready
	Majority time.Duration // longest time until a bare majority had written through each of its nodes
	Results  []*check.Result
}

// count computes Outcomes, Reads and Gap from ops. Gap ignores the operations that began after stopped, the
// time at which the clients were told to stop.
func (r *report) count(ops []check.Op, stopped time.Duration) {
	r.Outcomes = map[check.Outcome]int{}
	var last time.Duration
	for _, op := range ops {
		if op.Read != nil || op.Transaction != nil && len(op.Transaction.Postings) == 0 {
			r.Reads++
			continue
		}
		r.Outcomes[op.Outcome]++
		if op.Outcome == check.Done && op.Call < stopped {
			if last > 0 {
				r.Gap = max(r.Gap, op.End-last)
			}
			last = op.End
		}
	}
}

// add adds the report of a run that has passed.
func (r *report) add(other *report) {
	if r.Faults == nil {
		*r = *other
		return
	}
	for outcome, n := range other.Outcomes {
		r.Outcomes[outcome] += n
	}
	for name, n := range other.Faults {
		r.Faults[name] += n
	}
	for i, result := range other.Results {
		r.Results[i].Checked += result.Checked
	}
	r.Reads += other.Reads
	r.Events += other.Events
	r.Terms += other.Terms
	r.Took += other.Took
	r.Gap = max(r.Gap, other.Gap)
	r.Progress = max(r.Progress, other.Progress)
	r.Recovery = max(r.Recovery, other.Recovery)
	r.Majority = max(r.Majority, other.Majority)
}

// faults returns the number of all faults.
func (r *report) faults() (n int) {
	for _, count := range r.Faults {
		n += count
	}
	return n
}

// String implements fmt.Stringer.
func (r *report) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "writes   %v\nreads    %d\nevents   %d\nfaults  ", r.Outcomes, r.Reads, r.Events)
	for _, name := range slices.Sorted(maps.Keys(r.Faults)) {
		fmt.Fprintf(&b, " %s %d", name, r.Faults[name])
	}
	fmt.Fprintf(&b, "\nterms    %d\n"+
		"longest  %s without a write, %s from a fault's end to a write, %s until all were ready\n",
		r.Terms, r.Gap.Round(time.Millisecond), r.Progress.Round(time.Millisecond), r.Recovery.Round(time.Millisecond))
	if r.Faults[livenessName] > 0 {
		fmt.Fprintf(&b, "         %s until a bare majority wrote\n", r.Majority.Round(time.Millisecond))
	}
	for _, v := range r.Results {
		fmt.Fprintln(&b, v)
	}
	return b.String()
}
