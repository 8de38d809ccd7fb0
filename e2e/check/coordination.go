package check

import (
	"encoding/json"
	"strconv"
	"strings"
)

// The names that counters, the lock and the queue use.
const (
	// CounterPrefix is the prefix of the keys that hold counters. Only Add operations change these keys.
	CounterPrefix = "count"
	// Fenced is the key to which clients write a Fence value. Each such write is conditional on the client
	// still holding the lock.
	Fenced = "fenced"
	// Queue is the collection of jobs.
	Queue = "jobs"
	// Pushed is the key to which the transaction that pushes a job writes a Receipt.
	Pushed = "pushed"
	// Acked is the key to which the transaction that acknowledges a job writes a Receipt.
	Acked = "acked"

	jobPrefix, lockPrefix = "doc:" + Queue + ":", "doc:locks:"
)

// computed reports whether the values of the named item are chosen by the store or by a client library, and
// therefore appear in no Write.
func computed(name string) bool {
	return strings.HasPrefix(name, CounterPrefix) ||
		strings.HasPrefix(name, jobPrefix) ||
		strings.HasPrefix(name, lockPrefix)
}

// Add is an addition to a counter. Amounts are unique within a history.
type Add struct {
	Name string
	By   int64
	Sum  int64 // the counter's new value, according to the response
}

// Fence is the value that a client writes while it holds the lock.
type Fence struct {
	Token  uint64 `json:"token"`
	Holder string `json:"holder"` // a unique id for each acquisition of the lock
	Write  int    `json:"write"`  // a sequence number that makes the value unique
}

// Receipt is the value that a client writes in the transaction that pushes or acknowledges a job.
type Receipt struct {
	Payload string `json:"payload"` // the job's payload, which is unique
	Write   string `json:"write"`   // an id that makes the value unique
}

// Coordination checks the counters, the lock and the queue. It must be used together with Check, which
// verifies that each Fence and Receipt value in the stream agrees with the response that its client got.
func Coordination(ops []Op, stream []Event) []*Result {
	return []*Result{counted(ops, stream), fenced(stream), settled(stream)}
}

// counted checks that each counter is the sum of all its acknowledged additions and a subset of the
// additions whose outcome is unknown.
func counted(ops []Op, stream []Event) *Result {
	v := &Result{Name: "a counter is the sum of its answered additions"}
	type step struct {
		offset uint64
		sum    int64
	}
	// steps groups the events by the counter that they changed and the amount that they added. sums holds the
	// current value of each counter.
	steps, sums := map[Add][]step{}, map[string]int64{}
	for i := range stream {
		if e := &stream[i]; strings.HasPrefix(e.Data.Key, CounterPrefix) {
			// A malformed value is reported below, as an amount that no client added.
			sum, _ := strconv.ParseInt(string(e.Data.Value), 10, 64)
			add := Add{Name: e.Data.Key, By: sum - sums[e.Data.Key]}
			steps[add] = append(steps[add], step{e.Offset, sum})
			sums[add.Name] = sum
		}
	}
	for i := range ops {
		op := &ops[i]
		if op.Add == nil {
			continue
		}
		v.Checked++
		add := Add{Name: op.Add.Name, By: op.Add.By}
		found := steps[add]
		delete(steps, add)
		switch {
		case op.Outcome == Refused:
			v.violated("%v has no condition", op)
		case len(found) > 1, len(found) == 1 && op.Outcome == Never, len(found) == 0 && op.Outcome == Done:
			v.violated("%v is counted %d times", op, len(found))
		case op.Outcome == Done && found[0] != step{op.Offset, op.Add.Sum}:
			v.violated("%v has made %d at offset %d", op, found[0].sum, found[0].offset)
		}
	}
	for add, found := range steps {
		v.violated("offset %d: nobody added %d to %s", found[0].offset, add.By, add.Name)
	}
	return v
}

// fenced checks that the writes of two lock holders never interleave: the fencing tokens never decrease,
// and each token belongs to one holder.
//
// A restore can undo the release of the lock, so that several holders from before the restore can write
// again. The order among these holders is not checked, but their writes must precede the writes of all
// holders that requested the lock after the restore.
func fenced(stream []Event) *Result {
	v := &Result{Name: "the fencing tokens of accepted writes never fall"}
	var highest uint64
	holders := map[uint64]string{}
	for i := range stream {
		var f Fence
		e := &stream[i]
		if e.Data.Key != Fenced || json.Unmarshal(e.Data.Value, &f) != nil {
			continue
		}
		v.Checked++
		if max(f.Token, e.epoch) < highest {
			v.violated("offset %d: token %d is accepted after %d", e.Offset, f.Token, highest)
		}
		if other, known := holders[f.Token]; known && other != f.Holder {
			v.violated("offset %d: %s and %s have the token %d", e.Offset, other, f.Holder, f.Token)
		}
		highest, holders[f.Token] = max(highest, f.Token), f.Holder
	}
	return v
}

// settled checks that each job that was pushed has been acknowledged once, or is still in the
// queue.
func settled(stream []Event) *Result {
	v := &Result{Name: "every job is acknowledged once"}
	// places counts, for each job's payload, the acknowledgments plus the copies that are still in the queue.
	store, places := Store{}, map[string]int{}
	var pushed []string
	payload := func(value string) string {
		// A job also has a payload field, so it can be decoded as a Receipt.
		var r Receipt
		_ = json.Unmarshal([]byte(value), &r)
		return r.Payload
	}
	for i := range stream {
		switch name := store.Apply(&stream[i]); name {
		case Pushed:
			pushed = append(pushed, payload(store[name].Value))
		case Acked:
			places[payload(store[name].Value)]++
		}
	}
	for name, item := range store {
		if strings.HasPrefix(name, jobPrefix) {
			places[payload(item.Value)]++
		}
	}
	for _, job := range pushed {
		if v.Checked++; places[job] != 1 {
			v.violated("job %s is acknowledged or queued %d times", job, places[job])
		}
		delete(places, job)
	}
	for job := range places {
		v.violated("nobody pushed job %s", job)
	}
	return v
}
