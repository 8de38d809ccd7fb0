package main

// outdated matches the messages with which e2e/live reports a missed change.
const outdated = "the latest state has not arrived|differs from the query at its offset|has found a missed update"

// missedEntry matches the message with which package sqlite reports a missed change.
const missedEntry = "has missed entry"

// liveMutations break the guarantees of live queries.
var liveMutations = []mutation{
	{
		name:   "live-forgets-written-page",
		breaks: "a live query notices every page that a commit writes",
		file:   "fsm/sqlite/watch/history.go",
		old:    "append(h.written, numbers...)",
		new:    "append(h.written, numbers[:len(numbers)-1]...)",
		by:     test("e2e/live", "TestResults"), says: outdated,
	},
	{
		name:   "live-forgets-read-page",
		breaks: "a live query depends on every page that it has read",
		file:   "fsm/sqlite/watch/watch.go",
		old:    "	pages.RunOptimize()\n",
		new:    "	if pages.GetCardinality() > 2 {\n		pages.Remove(pages.Maximum())\n	}\n",
		by:     test("fsm/sqlite", "TestBasisNoticesEveryChange"), says: missedEntry,
	},
	{
		name:   "live-misses-moved-page",
		breaks: "a live query follows the pages that a vacuum moves",
		file:   "fsm/sqlite/writer.go",
		old:    "func (w *writer) commitChore() error {\n",
		new:    "func (w *writer) commitChore() error {\n	written := w.written\n	written.Pages.Clear()\n	w.written = watch.NewWrites(&watch.Journal{})\n	defer func() { w.written = written }()\n",
		by:     check{pkg: "fsm/sqlite", name: "TestBasisNoticesEveryChange", args: "-basis-seeds 10"}, says: missedEntry,
	},
	{
		name:   "live-misses-removed-page",
		breaks: "a live query follows the end of a long row when a vacuum moves it",
		file:   "fsm/sqlite/trimmer.go",
		old:    "w.noteRemoved(before, after)",
		new:    "w.noteRemoved(min(before, after), after)",
		by:     test("fsm/sqlite", "TestBasisOfAColumnAfterALongValue"), says: missedEntry,
	},
	{
		name:   "live-cached-structure",
		breaks: "a live query depends on the structure of an FTS5 index, even if its connection has that in memory",
		file:   "fsm/sqlite/engine/pagereads.go",
		old:    "h.get32(version)+1",
		new:    "h.get32(version)",
		by:     test("fsm/sqlite", "TestBasisNoticesAnotherFullTextSegment"), says: missedEntry,
	},
	{
		name:   "live-needs-wal",
		breaks: "a live query notices the writes of a node in memory",
		file:   "fsm/sqlite/engine/filehooks.go",
		old:    "		h.Written(pageAt(offset))\n",
		new:    "",
		by:     test("e2e/live", "TestResultsInMemory"), says: outdated,
	},
	{
		name:   "live-misses-install",
		breaks: "a live query notices an installed snapshot",
		file:   "fsm/sqlite/reader.go",
		old:    "	q.journal.Reset()\n",
		new:    "",
		by:     test("e2e/live", "TestResultsThroughFaults"), says: outdated,
	},
	{
		name:   "live-other-user",
		breaks: "users stop sharing a run as soon as its text depends on the user",
		file:   "node/livequery/statement.go",
		old:    "return r.key == s.key && (",
		new:    "return (",
		by:     test("e2e/live", "TestResults"), says: "differs from the query at its offset: {{CALL",
	},
	{
		name:   "live-reuses-old-result",
		breaks: "a live query reuses a result only if its pages have not changed",
		file:   "node/livequery/execute.go",
		old:    " || !r.basis.HoldsFor(x.reader)",
		new:    "",
		by:     test("e2e/live", "TestResults"), says: outdated,
	},
	{
		name:   "live-old-offset",
		breaks: "a live result equals the query at its offset",
		file:   "node/livequery/query.go",
		old:    "	q.state, run.Offset = next, next.offset\n",
		new:    "	q.state, run.Offset = next, q.state.offset\n",
		by:     chaos("kill"), says: serial,
	},
}
