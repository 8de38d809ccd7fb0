package main

import (
	"fmt"
	"math"
	"os"
	"slices"
	"time"
)

// calls holds the calls of a measurement, in the order in which they ended.
type calls []call

func (cs calls) count(o outcome) (n int) {
	for _, c := range cs {
		if c.outcome == o {
			n++
		}
	}
	return n
}

// endedIn returns the calls that ended from start until end.
func (cs calls) endedIn(start, end time.Time) calls {
	return slices.DeleteFunc(slices.Clone(cs), func(c call) bool { return c.ended.Before(start) || !c.ended.Before(end) })
}

// sentSince returns the calls that were sent at start or later.
func (cs calls) sentSince(start time.Time) calls {
	return slices.DeleteFunc(slices.Clone(cs), func(c call) bool { return c.sent.Before(start) })
}

// rate returns the successes per second from start until end, counted by the time of the response.
func (cs calls) rate(start, end time.Time) float64 {
	return float64(cs.endedIn(start, end).count(succeeded)) / end.Sub(start).Seconds()
}

// percentile returns the p-th percentile of f, or zero if there are no calls.
func (cs calls) percentile(p int, f func(call) float64) float64 {
	return percentileOf(series(len(cs), func(i int) float64 { return f(cs[i]) }), p)
}

// percentileOf sorts the values and returns their p-th percentile, or zero if there are none.
func percentileOf(values []float64, p int) float64 {
	if len(values) == 0 {
		return 0
	}
	slices.Sort(values)
	return values[(len(values)-1)*p/100]
}

// latency returns the duration of a call in milliseconds. It is infinite unless the call has succeeded.
func latency(c call) float64 {
	if c.outcome != succeeded {
		return math.Inf(1)
	}
	return elapsed(c)
}

// elapsed returns the duration of a call in milliseconds, whatever its outcome.
func elapsed(c call) float64 { return c.ended.Sub(c.sent).Seconds() * 1000 }

// lateness returns the milliseconds by which the generator missed the scheduled time of a call.
func lateness(c call) float64 { return c.late.Seconds() * 1000 }

// firstError returns the error of the first call with the given outcome, or nil.
func (cs calls) firstError(o outcome) error {
	if i := slices.IndexFunc(cs, func(c call) bool { return c.outcome == o }); i >= 0 {
		return cs[i].err
	}
	return nil
}

// printSeconds prints how the calls ended in each second after start, if -v is set.
func (cs calls) printSeconds(title string, start time.Time) {
	if !*verbose || len(cs) == 0 {
		return
	}
	fmt.Fprintf(os.Stderr, "%s\n  second succeeded refused abandoned failed  p50 and longest success in ms\n", title)
	for from := start; !from.After(cs[len(cs)-1].ended); from = from.Add(time.Second) {
		second := cs.endedIn(from, from.Add(time.Second))
		successes := slices.DeleteFunc(slices.Clone(second), func(c call) bool { return c.outcome != succeeded })
		fmt.Fprintf(os.Stderr, "  %6.0f %9d %7d %9d %6d %6.0f %6.0f\n", from.Sub(start).Seconds()+1, len(successes),
			second.count(refused), second.count(abandoned), second.count(failed),
			successes.percentile(50, latency), successes.percentile(100, latency))
	}
	cs.printErrors(title)
}

// printErrors prints the first refusal and the first failure, if -v is set.
func (cs calls) printErrors(title string) {
	for _, o := range []outcome{refused, failed} {
		if err := cs.firstError(o); err != nil && *verbose {
			fmt.Fprintf(os.Stderr, "%s: %d calls ended like this: %v\n", title, cs.count(o), err)
		}
	}
}
