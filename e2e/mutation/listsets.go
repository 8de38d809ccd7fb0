package main

// setMutations break the guarantees of statement sets and their gates.
var setMutations = []mutation{
	{
		name:   "call-unguarded",
		breaks: "a call runs the text that it has at its place in the log",
		file:   "node/sqlcallwrite.go",
		old:    "-9223372036854775807-1)<0",
		new:    "-1)<0",
		by:     simulation, says: "nobody wrote row of a replaced text",
	},
	{
		name:   "call-skips-used-key",
		breaks: "a retried call runs at most once, even if its text has changed",
		file:   "node/sqlcallwrite.go",
		old:    "if !ok || !refusedByGuard(&res) {",
		new:    "if !ok || res.Replayed {",
		by:     simulation, says: "is there 2 times|is there 3 times",
	},
	{
		name:   "gate-before-read",
		breaks: "a gate and its read have the same offset",
		file:   "node/gate.go",
		old:    "reader, offset, err := s.readerBeside(ctx, fn)",
		new:    "defer n.view(ctx, fn); reader, offset, err := s.reader(ctx)",
		by:     test("e2e/sqlite", "TestGatesAgainstRules"), says: "the gate differs from the rule",
	},
}
