package node

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/fsm/plan"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/admission"
	"github.com/kissvdb/kissvdb/internal/resources"
)

// Expensive writes wait before the log, where they can still be dropped. A node lets only so many of them into the
// log as it can apply in a short time.
const (
	// sqlWindow is the time needed to apply the SQL writes that a node may have in the log. It is short, because an
	// entry has room for only about 10 ms of SQL, and each entry takes a round trip.
	sqlWindow = 30 * time.Millisecond
	// writeWindow is the same for the other expensive writes.
	writeWindow = 200 * time.Millisecond
	// The writes in a window may have the size of windowBatches batches, or minWindowBytes if that is more.
	windowBatches  = 4
	minWindowBytes = 4 << 20
	// A window holds from minWindowWrites to maxWindowWrites writes, whatever their estimated cost. It holds
	// firstWindowWrites until a cost has been measured.
	minWindowWrites   = 2
	maxWindowWrites   = 1024
	firstWindowWrites = 64
	// windowTransactions is the number of transactions that may wait in the log for the SQL write lock. It is
	// fixed, because the request that takes the lock says nothing about how long its transaction holds the lock.
	windowTransactions = 16

	// smallWriteBytes is the size up to which a write of single items needs no admission.
	smallWriteBytes = 16 << 10
)

// gates holds the queues in which expensive requests wait. SQL writes have a queue of their own, so that no other
// request waits behind the SQL write lock.
type gates struct {
	reads       *admission.Cores
	live        *admission.Background
	sql, writes *writeGate
}

// memoryPerReadSlot is the memory that a node needs for each slot. A slot runs a read in each of four classes, and an
// SQL query takes about 2.5 MiB outside of the heap.
const memoryPerReadSlot = 32 << 20

// readSlots returns the number of slots in each class of reads. The classes and the long reads together can occupy all
// of the scheduler's processors. A small container on a large machine gets only the slots that fit into its memory.
func readSlots() int {
	wanted := int64(resources.Processors() - 1)
	affordable := resources.HeapLimit() / memoryPerReadSlot
	return max(int(min(wanted, affordable)), 2)
}

// SQLReaders returns the number of read connections with which a cheap SQL query never waits for the connections of
// expensive queries, streams and live queries. With fewer connections, slow queries also delay the validation of writes.
func SQLReaders() int {
	return admission.MaxRunning(readSlots()) + sqlite.MaxStreams + admission.MaxJobs(resources.Cores())
}

// newGates returns empty queues. batchBytes is replication.Replica.BatchBytes.
func newGates(batchBytes func() int) *gates {
	return &gates{
		reads:  admission.NewCores("their turn to search the data", readSlots()),
		live:   admission.NewBackground(resources.Cores()),
		sql:    newWriteGate("their turn to write to the SQL database", sqlWindow, batchBytes),
		writes: newWriteGate("their turn to write", writeWindow, batchBytes),
	}
}

// QueueStats describes one of the queues in which expensive requests wait.
type QueueStats = admission.Stats

// Queues describes the queues in which expensive requests wait, by the names that the metrics use.
func (n *Node) Queues() map[string]QueueStats {
	return map[string]QueueStats{
		"reads":      n.gates.reads.Stats(),
		"sql_writes": n.gates.sql.Stats(),
		"writes":     n.gates.writes.Stats(),
	}
}

// waitingBytes estimates the memory of the requests that wait in the queues.
func (n *Node) waitingBytes() (bytes uint64) {
	for _, q := range n.Queues() {
		bytes += uint64(q.Waiting) * admission.WaiterBytes
	}
	return bytes
}

// awaitTurn waits until a request may search the data. The search must use the turn as its context, and must end
// it. The wait is not charged to m, which may be nil.
func (n *Node) awaitTurn(ctx context.Context, kind admission.Kind, m Meter) (*admission.Turn, error) {
	if m != nil {
		defer func(began time.Time) { m.Waited(time.Since(began)) }(time.Now())
	}
	return n.gates.reads.Enter(ctx, kind)
}

// writeGate admits writes by their estimated cost. The weight of a write is a duration: the average time that
// recent writes took to apply, or its share of the window's bytes if that is more.
type writeGate struct {
	*admission.Queue
	window     time.Duration
	batchBytes func() int
	average    atomic.Int64 // in nanoseconds
}

func newWriteGate(resource string, window time.Duration, batchBytes func() int) *writeGate {
	g := &writeGate{Queue: admission.NewQueue(resource, int64(window)), window: window, batchBytes: batchBytes}
	g.average.Store(int64(window / firstWindowWrites))
	return g
}

// weight returns the weight of p.
func (g *writeGate) weight(p *proposal) int64 {
	window := int64(g.window)
	windowBytes := int64(max(windowBatches*g.batchBytes(), minWindowBytes))
	weight := max(g.average.Load(), window*int64(len(p.encoded))/windowBytes)
	return min(max(weight, window/maxWindowWrites), window/minWindowWrites)
}

// observe adds the time that a write took to apply to the average. It is called only by the applying goroutine.
func (g *writeGate) observe(took time.Duration) {
	const smoothing = 16
	average := g.average.Load()
	g.average.Store(average + (int64(min(took, g.window))-average)/smoothing)
}

// sqlRole says how a request uses the SQL write lock, which decides its admission.
type sqlRole int

const (
	// needsNoLock is the role of requests that need no admission, because they do not wait for the lock. They
	// include all requests of the transaction that holds the lock, as well as commits and rollbacks.
	needsNoLock sqlRole = iota
	// takesLock is the role of a request with which a transaction takes the lock.
	takesLock
	// runsAlone is the role of SQL outside an open transaction.
	runsAlone
)

// sqlRoleOf returns the role of p, which contains SQL. holder returns the id of the holder of the write lock.
func sqlRoleOf(p *proposal, holder func() uint64) sqlRole {
	switch op := p.operations[0].(type) {
	case *record.SQLBegin:
		if op.Mode == record.SQLImmediate {
			return takesLock
		}
	case *record.SQLStep:
		if op.Op == record.StepExec && op.Transaction != holder() {
			return takesLock
		}
	default:
		return runsAlone
	}
	return needsNoLock
}

// isExpensive reports whether p, which contains no SQL, needs admission. Small writes of single items do not, and
// they include the renewals of locks and claims.
func isExpensive(p *proposal) bool {
	return len(p.encoded) > smallWriteBytes || slices.ContainsFunc(p.operations, costsMoreThanItsSize)
}

// costsMoreThanItsSize reports whether op may examine many items, or rewrite an item that is much larger than op.
// An update that selects a document by its id does not count, because that is how claims are renewed.
func costsMoreThanItsSize(op Operation) bool {
	switch op := op.(type) {
	case *plan.Query:
		_, byID := op.Filter.ID()
		return !byID
	case *record.DocPatch, *record.VectorPatch, *record.VectorUpdate:
		return true
	}
	return false
}
