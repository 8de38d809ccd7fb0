package engine

// WrapFunctions wraps SQL functions and the methods of virtual tables in the engine's function table, so that the
// host can count their work, observe their reads and writes, and hide what differs between connections.
func (h *Host) WrapFunctions() {
	wrappers := []func(name string, entry any) any{
		h.metered, h.countingHiddenWork, h.reportingUpdates, h.hidingCounters, h.hidingStatistics, h.checkingRecursion,
		h.portableScores, h.portablePolygons, h.recordingReads, h.recordingSeeks, h.trackingSearches, h.yielding,
	}
	h.StopMeter()
	table := *h.env.X__indirect_function_table()
	for i, entry := range table {
		name := functionName(entry)
		if name == "" {
			continue
		}
		for _, wrap := range wrappers {
			if wrapper := wrap(name, table[i]); wrapper != nil {
				table[i] = wrapper
			}
		}
	}
}

// metered wraps an element of the engine's function table so that the function's work is counted. It returns
// nil if the function needs no wrapper.
func (h *Host) metered(name string, entry any) any {
	switch call := entry.(type) {
	case func(int32, int32, int32):
		if isFunction(name) {
			return h.meteredFunction(name, call)
		}
	case func(int32): // the final step of an aggregate function
		switch name {
		case "_groupConcatValue", "_jsonArrayValue", "_jsonObjectValue":
			return func(ctx int32) {
				call(ctx)
				h.Spend(h.resultOf(ctx) / WrittenPerStep)
			}
		}
	case func(int32, int32, int32) int32:
		switch name {
		case "_jsonEachColumn", "_fts5ColumnMethod":
			return func(cursor, ctx, column int32) int32 {
				rc := call(cursor, ctx, column)
				h.Spend(h.resultOf(ctx) / WrittenPerStep)
				return rc
			}
		}
	case func(int32, int32, int32, int32) int32:
		if name == "_fts5UpdateMethod" {
			return func(tab, n, args, row int32) int32 {
				if _, _, total := h.lengthsOf(n, args); !h.Spend(total / wordsPerStep) {
					return resultInterrupt
				}
				return call(tab, n, args, row)
			}
		}
	case func(int32, int32, int32, int32, int32) int32:
		switch name {
		case "_jsonEachFilter", "_fts5FilterMethod":
			return func(cursor, plan, text, n, args int32) int32 {
				if _, _, total := h.lengthsOf(n, args); !h.Spend(total / BytesPerStep) {
					return resultInterrupt
				}
				return call(cursor, plan, text, n, args)
			}
		}
	}
	return nil
}

func (h *Host) meteredFunction(name string, call func(int32, int32, int32)) any {
	match := name == "_likeFunc" || name == "_re_sql_func"
	// An R*Tree calls length() when a connection first uses it. That call must not be counted, because
	// nodes open their connections at different times and would arrive at different costs.
	connects := name == "_lengthFunc"
	pairs := pairsPerStep(name)
	moves := name == "_groupConcatInverse"
	return func(ctx, n, args int32) {
		if connects && h.Meter.Counts.Virtual && !h.InOutermostStatement() {
			call(ctx, n, args)
			return
		}
		first, second, total := h.lengthsOf(n, args)
		steps := total / BytesPerStep
		switch {
		case match:
			pattern := min(first, h.limits.Pattern)
			steps += second * pattern * pattern / matchesPerStep
		case pairs > 0:
			steps += first * max(0, second-shortPair) / pairs
		case moves:
			steps += h.accumulatedLength(ctx) / MovedPerStep
		}
		if !h.Spend(steps) {
			// Skipping the call yields NULL, which is harmless because the statement has been interrupted.
			return
		}
		outer := h.enterCall()
		call(ctx, n, args)
		h.leaveCall(outer)
		h.Spend(h.resultOf(ctx) / WrittenPerStep)
	}
}

// Spend counts steps. If they exceed the limit, it interrupts the statement and returns false.
func (h *Host) Spend(steps int) bool {
	h.Meter.Steps += steps
	if h.Meter.Steps+h.Meter.HiddenSteps <= h.Meter.limit {
		return true
	}
	h.env.Xsqlite3_interrupt(h.db)
	return false
}

// isFunction reports whether an engine function is an SQL function that reads its
// arguments completely.
func isFunction(name string) bool {
	switch name {
	case "_btreeParseCellPtr", "_btreeParseCellPtrIndex", "_btreeParseCellPtrNoPayload",
		"_pcache1Unpin", "_go_log", "_sqlErrorCallback",
		"_fts5ApiPhraseNextColumn", "_fts5SegIterNext", "_fts5SegIterNext_None", "_fts5SegIterNext_Reverse",
		"_typeofFunc", "_subtypeFunc", "_bytelengthFunc", "_countStep", "_countInverse":
		return false
	}
	return true
}
