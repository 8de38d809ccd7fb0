package main

// shortageMutations are the bugs that concern nodes that are behind, or short of disk space or memory.
var shortageMutations = []mutation{
	{
		name:   "never-stale",
		breaks: "a response without Kiss-Stale is at most ten seconds old",
		file:   "replication/stale.go",
		old:    "age > r.cfg.StaleAfter {",
		new:    "age == NeverUpToDate {",
		by:     check{pkg: "e2e/chaos", args: "--simulate --seed 1 --seeds 2 --faults stale"}, says: "older than its Kiss-Stale",
	},
	{
		name:   "no-deletes",
		breaks: "a full disk takes what frees room",
		file:   "node/reserve/reserve.go",
		old:    "		return write.Freeing\n",
		new:    "		return write.Growing\n",
		by:     test("e2e/limits", "TestLowDisk"), says: "delete through",
	},
	{
		name:   "no-eviction",
		breaks: "a slow reader gives way before its WAL takes the reserve of the disk",
		file:   "fsm/sqlite/eviction.go",
		old:    "const evictionAge = time.Second",
		new:    "const evictionAge = time.Hour",
		by:     check{pkg: "e2e/chaos", args: "--simulate --seed 22 --seeds 1 --faults export"},
		says:   "an export to give way|a write beside an export",
	},
	{
		name:   "unsynced-install",
		breaks: "a received snapshot is durable before the data that it replaces is removed",
		file:   "replication/storage/snapshotsink.go",
		old:    "err = k.file.Sync()\n",
		new:    "\n",
		by:     crashes("TestInstall"), says: "found its data damaged",
	},
	{
		name:   "no-masks",
		breaks: "a deleted key does not return from a file that a snapshot had no room to rewrite",
		file:   "fsm/runupdate.go",
		old:    "return markRun\n",
		new:    "return keepRun\n",
		by:     crashes("TestSnapshots"), says: "does not start|is wrong",
	},
	{
		name:   "full-for-leaders",
		breaks: "nodes on full disks serve reads after a restart",
		file:   "replication/consensus/transport.go",
		old:    "return !opens || size > MaxOpeningBytes",
		new:    "return !opens || size >= 0",
		by:     test("e2e/limits", "TestStartOnFullDisks"), says: "a read on n",
	},
	{
		name:   "full-apply-queue",
		breaks: "a follower that replays a long entry still votes and stores entries",
		file:   "replication/consensus/transport.go",
		old:    "t.limitCommit(entries)\n",
		new:    "\n",
		by:     test("replication", "TestReplayingFollowerDoesNotLead"), says: "on n3",
	},
	{
		name:   "stuck-leader",
		breaks: "a leader that cannot apply entries hands over",
		file:   "replication/replica.go",
		old:    "r.tasks.Go(r.handover.Run)\n",
		new:    "\n",
		by:     test("replication", "TestLeaderThatGetsStuckHandsOver"), says: "on n2",
	},
	{
		// The follower waits for its reserve although the snapshot fits, and answers no messages meanwhile. Its cleaner
		// in turn waits for an entry that cannot commit without this follower.
		name:   "install-waits",
		breaks: "a majority writes although one of its nodes needs a snapshot and is short of space",
		file:   "replication/consensus/install.go",
		old:    "if err := t.makeRoom(req); err != nil {",
		new: `prepared := make(chan struct{})
			select {
			case t.installs <- prepared:
			case <-t.ctx.Done():
			}
			err := t.makeRoom(req)
			close(prepared)
			if err != nil {`,
		also: []change{
			{
				file: "node/reserve/catchup.go",
				old:  "err := r.makeRoomForSnapshot(",
				new:  "_ = r.cfg.Disk.MakeRoom(ctx, bytes, installPatience)\nerr := r.makeRoomForSnapshot(",
			},
			{
				file: "node/reserve/cleanup.go",
				old:  "status.AppliedIndex >= status.CommitIndex",
				new:  "status.AppliedIndex >= 0",
			},
		},
		by: simulation, says: blocked,
	},
	{
		name:   "no-memory-limit",
		breaks: "no member's memory is filled",
		file:   "node/host/memory.go",
		old:    "	if !l.above(memoryFull) {\n",
		new:    "	if !l.above(memoryFull) || l.room > 0 {\n",
		by:     test("e2e/limits", "TestLowMemory"), says: "the leader to refuse writes",
	},
}
