package main

// diskTest returns a check that runs a test whose nodes have small disks.
func diskTest(name string) check { return check{pkg: "e2e", name: name, args: "-disk-faults"} }

// majorityMutations keep a majority of the voters from writing, or endanger that majority.
var majorityMutations = []mutation{
	{
		name:   "half-vote",
		breaks: "a crash while a vote is stored grants no vote",
		file:   "replication/consensus/vote.go",
		old:    "s.term = val\n\treturn nil\n",
		new:    "s.term = val\n\treturn s.StableStore.SetUint64(key, val)\n",
		by:     test("replication", "TestHalfStoredVoteIsNotGranted"), says: "has received a vote",
	},
	{
		name:   "demote-needed",
		breaks: "a voter is demoted only if the other voters have a quorum",
		file:   "replication/membership/votes.go",
		old:    "a.releaseVoter(ctx, id, 0)",
		new:    "ctx.Err()",
		by:     test("replication", "TestNeededVoterIsNotDemoted"), says: "on n1",
	},
	{
		name:   "discard-as-voter",
		breaks: "a node deletes its data only after its demotion",
		file:   "replication/membership/join.go",
		old:    "j.request(true)",
		new:    "j.request(false)",
		by:     test("replication", "TestSurrenderPrecedesDiscard"), says: "a voter discards its data",
	},
	{
		name:   "one-handover",
		breaks: "a stalled leader repeats a handover that has failed",
		file:   "replication/election/successor.go",
		old:    "r.votes() && !r.Leaderless",
		new:    "r.votes()",
		by:     test("replication", "TestStalledLeaderRepeatsHandover"), says: "on n2",
	},
	{
		name:   "idle-backlog",
		breaks: "a follower applies its backlog without waiting for the leader",
		file:   "replication/consensus/applyqueue.go",
		old:    "q.hasBacklog.Notify()\n",
		new:    "\n",
		by:     test("replication", "TestBacklogIsAppliedWithoutPauses"), says: "n3 has applied",
	},
	{
		name:   "frozen-copy",
		breaks: "a snapshot from a frozen leader does not delay an election",
		file:   "replication/consensus/install.go",
		old:    "content.contested.Store(true)\n",
		new:    "\n",
		by:     test("replication", "TestLeaderFailsDuringCopy"), says: "writes resumed after",
	},
	{
		name:   "full-backoff",
		breaks: "a voter gets entries soon after it has room again",
		file:   "replication/consensus/backoff.go",
		old:    "quickRetries = 8 ",
		new:    "quickRetries = 99 ",
		by:     test("replication", "TestVoterWithRoomAgainIsNotBackedOff"), says: "writes resumed after",
	},
	{
		name:   "slowed-leader",
		breaks: "a leader whose disk delays writes hands over",
		file:   "node/reserve/handover.go",
		old:    "return before && h.short",
		new:    "return before && false",
		by:     test("node", "TestLeaderThatDelaysWritesHandsOver"), says: "has stayed until|takes over",
	},
	{
		name:   "no-relay",
		breaks: "a stuck follower passes its log on, so that another voter can lead",
		file:   "replication/failover/monitor.go",
		old:    "relays := true",
		new:    "relays := false",
		by:     test("replication", "TestReplayingFollowerPassesOnItsLog"), says: "writes resumed after",
	},
	{
		name:   "no-vacate",
		breaks: "a needed voter deletes its SQL database to make room for a snapshot",
		file:   "node/reserve/catchup.go",
		old:    "r.cfg.Store.Vacate()",
		new:    "ctx.Err()",
		by:     diskTest("TestDiskOfNeededVoter/vacates"), says: "a write through",
	},
	{
		name:   "no-reapply",
		breaks: "a needed voter replays its log to make room for a snapshot",
		file:   "node/reserve/catchup.go",
		old:    "r.cfg.Replica.Reapply(ctx)\n",
		new:    "\n",
		by:     diskTest("TestDiskReplayMakesRoom"), says: "a write through",
	},
}
