package sqlite

import (
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/sqlite/engine"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// A single VM step can do a lot of work, which package engine estimates. This file chooses which of that work is
// charged to a request's quota.

// writtenScanFactor multiplies the VM steps of a statement that reads and writes the same table, as a
// substitute for counting its page reads. Those reads cannot be told apart from reads of free pages,
// whose number differs between nodes. The factor assumes that a scan takes at least three steps per
// page.
const writtenScanFactor = engine.StepsPerPage / 3

// hiddenWorkOf returns which kinds of work within VM steps are counted for s. Page reads are counted only
// if their number is the same on all nodes. It usually is, because the B-trees have the same shape
// everywhere. Page reads are not counted if s uses the schema table, which contains page numbers, or a
// virtual table, which has caches.
func (w *writer) hiddenWorkOf(s *statement) (engine.HiddenWork, error) {
	counts := engine.HiddenWork{Virtual: true, Commands: true}
	if s.schema {
		return counts, nil
	}
	counts.Program, counts.Pages = s.program, true
	for _, table := range slices.Concat(s.readsFrom, s.writes) {
		virtual, err := w.log.isVirtual(table)
		if err != nil {
			return counts, err
		}
		if virtual || strings.HasPrefix(syntax.FoldName(table), "sqlite_") {
			counts.Pages = false
		}
	}
	for _, table := range w.log.mayWrite { // Do not use s.writes, which includes shadow tables on some nodes only.
		counts.ScansWritten = counts.ScansWritten || slices.Contains(s.readsFrom, table)
	}
	return counts, nil
}

// progressCost returns the cost to charge to q for the last progressSteps steps of the outermost statement.
// Individual operators cannot be observed, so it assumes that every step copies the longest value in any
// register.
func (q *quota) progressCost(h *engine.Host) int {
	counts := &h.Meter.Counts
	perStep := 1
	if counts.ScansWritten {
		perStep = writtenScanFactor
	}
	if counts.Program != 0 {
		perStep += q.operands.charge(h.LongestRegister(counts.Program))
	}
	return progressSteps * perStep
}

// rewritesTable reports whether a statement reads whole tables to change the schema or an index.
func (s *statement) rewritesTable() bool {
	word := syntax.FirstWord(s.SQL())
	return word == "REINDEX" || word == "ANALYZE" || len(s.alters) > 0
}

// commandSteps is the flat cost, in VM steps, of an FTS5 command that processes a whole index, such as
// 'optimize'. Charging a flat cost lets the command finish on an index of any size, but still limits how
// often one request can run it.
const commandSteps = maxSteps / 200
