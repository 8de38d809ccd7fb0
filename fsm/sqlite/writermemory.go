package sqlite

import "github.com/kissvdb/kissvdb/internal/resources"

// A statement of a few kilobytes can make the engine allocate a gigabyte. While a record is measured (see approval.go), it
// may therefore use only the memory that this node has free. A record that has been approved, or that is older than
// record.FormatScheduled, must run on every node, so it gets the same memory everywhere.

const (
	// writerMemory is the engine's memory limit for the writing connection. Earlier statements
	// retain some of it, and how much differs between nodes. A statement that runs out of
	// memory is therefore retried on a new connection, and refused only if it fails there too.
	writerMemory = 1 << 30
	// writerSpace is the address space of the writing connection. It is larger than writerMemory to allow
	// for fragmentation.
	writerSpace = 2 * writerMemory
	// minMeasuredMemory is the memory that a measured record gets on any node, besides the schema. It suffices for the
	// page cache and the sorter of a CREATE INDEX.
	minMeasuredMemory = 192 << 20
)

// measuredMemory returns the memory that a measured record may use at present, besides the schema. It leaves a quarter of
// the free memory to the other requests.
func measuredMemory() int64 {
	return min(max(resources.FreeHeap()/4*3, minMeasuredMemory), writerSpace)
}

// isMeasured reports whether op runs with the memory that this node has free.
func (op *operation) isMeasured() bool { return op.rules.scheduled && !op.approved }

// limitMemory applies the memory limit for measured records until restore is called.
func (w *writer) limitMemory() (restore func()) {
	c := w.c
	c.host.LimitMemory(w.schemaMemory + w.freeMemory)
	return func() { c.unlessAbandoned(c.host.UnlimitMemory) }
}
