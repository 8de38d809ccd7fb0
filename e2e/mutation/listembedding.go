package main

// embeddingMutations break the guarantees of embedded collections.
var embeddingMutations = []mutation{
	{
		name:   "ask-unchecked",
		breaks: "the document of a hit still has its passage",
		file:   "node/embedding/ask.go",
		old:    "c.passages[h.ID] &&",
		new:    "c.item != nil &&",
		by:     test("node/embedding", "TestRandomChangesAcrossGaps"), says: "is false",
	},
	{
		name:   "ask-outdated-title",
		breaks: "a hit is found by the title that its document has",
		file:   "node/embedding/document.go",
		old:    "digest(document, p.field, p.text, p.title)",
		new:    "digest(document, p.field, p.text)",
		by:     check{pkg: "e2e/chaos", args: "--simulate --seed 1 --seeds 1 --faults kill,pause"}, says: "the answer for the tenant",
	},
	{
		name:   "embed-keeps-deleted",
		breaks: "a document that is deleted during a gap loses its passages",
		file:   "node/embedding/difference.go",
		old:    "s.eachPage(ctx, x.manifestPrefix(), visitDeleted)",
		new:    "ctx.Err()",
		by:     test("node/embedding", "TestRandomChangesAcrossGaps"), says: "want",
	},
	{
		name:   "embed-ready-early",
		breaks: "a status is ready only if the changes are embedded",
		file:   "node/embedding/builder.go",
		old:    "min(b.position, b.queue.done())",
		new:    "b.position",
		by:     check{pkg: "e2e/chaos", args: "--simulate --seed 5 --seeds 5 --faults kill,pause"}, says: "FAIL  once ready",
	},
}
