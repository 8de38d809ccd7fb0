package sqlite

import (
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/resources"
)

// A statement of a few kilobytes can make the engine allocate a gigabyte. While a record is measured (see approval.go), it
// may therefore use only the memory that this node has free. A record that has been approved, or that is older than
// record.FormatSQLMemory, gets the same memory on every node.

const (
	// writerMemory is the engine's memory limit for the writing connection. Earlier statements
	// retain some of it, and how much differs between nodes. A statement that runs out of
	// memory is therefore retried on a new connection, and refused only if it fails there too.
	writerMemory = 1 << 30
	// writerSpace is the address space of the writing connection. It is larger than writerMemory to allow
	// for fragmentation.
	writerSpace = 2 * writerMemory
	// minMeasuredMemory is the memory that a measured record gets on any node, besides the schema. It suffices for the
	// page cache and five sorters.
	minMeasuredMemory = 192 << 20
	// writerCache is the size of the writing connection's page cache.
	writerCache = 64 << 20
)

// sorterMemory returns the size at which a sorter of the writing connection continues in a temporary file. A statement
// has a sorter for each GROUP BY, ORDER BY and window.
func sorterMemory(rules rules) int32 {
	if !rules.savesMemory {
		return writerCache
	}
	return writerCache / 4
}

// measuredMemory returns the memory that a measured record may use at present, besides the schema. It leaves half of the
// free memory to the other requests.
func measuredMemory() int64 {
	return min(max(resources.FreeHeap()/2, minMeasuredMemory), writerSpace)
}

// isMeasured reports whether op runs with the memory that this node has free.
func (op *operation) isMeasured() bool { return op.rules.savesMemory && !op.approved }

// limitMemory applies the memory limit for measured records until restore is called.
func (w *writer) limitMemory() (restore func()) {
	c := w.c
	c.host.LimitMemory(w.schemaMemory + w.freeMemory)
	return func() { c.unlessAbandoned(c.host.UnlimitMemory) }
}

// limitQueryMemory is like limitMemory for a query on the writing connection. Only this node runs the query, so it gets
// the limit and the sorters of the newest format.
func (w *writer) limitQueryMemory() (restore func()) {
	c := w.c
	c.host.SetSorterMemory(sorterMemory(rulesOf(record.Format)))
	restoreLimit := w.limitMemory()
	return func() {
		restoreLimit()
		c.unlessAbandoned(func() { c.host.SetSorterMemory(sorterMemory(w.rules)) })
	}
}
