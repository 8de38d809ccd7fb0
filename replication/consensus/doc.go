// Package consensus runs hashicorp/raft. All code that changes raft's behavior by injecting or modifying its
// messages, or by wrapping its stores, is in this package.
//
//	raft.go        starting and stopping raft, and appending entries
//	snapshot.go    taking snapshots
//	leadership.go  tracking the leader, and committing the first entry of a term
//	roster.go      the configuration, and where its members are reached
//	campaign.go    starting elections early, and passing on a log
//	vote.go        storing votes
//	commit.go      propagating the commit index sooner than raft would
//	applyqueue.go  keeping a follower responsive while it is slow to apply entries
//	transport.go   filtering and adjusting raft's messages
//	backoff.go     trying again after a member was down or had no room
//	install.go     receiving snapshots
//	newcomer.go    sending a snapshot instead of the log to a member that is empty
//	sendahead.go   sending an entry while the leader is still writing it
//	followers.go   the replication progress of each follower
//	catchup.go     the size of the messages to a member that is behind
//	pieces.go      sending a large entry in pieces
//	progress.go    reporting snapshot transfers, overdue entries and round-trip times
//	errors.go      which errors mean that nothing was written
//	logger.go      raft's log lines
//
// # Updating raft
//
// The code relies on these properties of raft v1.7.3, which its API does not promise. Check each
// in the source of the new version. The tests are in this package or in the packages that use it.
//
//  1. Without a heartbeat handler, all messages go through the main loop, one at a time and in
//     order (transport.SetHeartbeatHandler; TestHeartbeatsGoThroughTheMainLoop). A heartbeat has
//     neither entries nor indexes (isHeartbeat).
//  2. An AppendEntries without entries checks that the follower's log has the entry PrevLogEntry, and advances the
//     commit index (commit.go, transport.hasEntry; TestFollowerLearnsCommitAtOnce). If PrevLogEntry is 0, the check
//     is skipped (transport.skipApplied; TestEntriesBeforeTheLog).
//  3. A follower limits the leader's commit index to the last entry in its own log, not to the last entry in the
//     message (clampCommit; TestOldSuffixIsNotCommitted).
//  4. A leader stores entries before it sends them, and takes a follower's progress from args.Entries after the
//     call, so the transport may shorten or extend them (sendahead.go, catchup.go;
//     TestEntryIsSentWhileTheLeaderWrites). Pipelining is disabled, because it can block after a follower has
//     rejected entries.
//  5. After failed calls to a follower, the leader backs off for up to 10 s (transport.waitReachable;
//     TestPeerThatWasDownIsNotBackedOff). Any success ends the backoff. A follower's progress is used only to commit
//     entries and to choose what to send (backoff.go; TestVoterWithRoomAgainIsNotBackedOff).
//  6. TimeoutNow makes a follower a candidate without a pre-vote, but a candidate ignores it. A
//     RequestVote with LeadershipTransfer and an empty log raises the term and is refused
//     (campaign.go; TestCrashedLeadersAreReplaced, TestLoserOfAnElectionTakesOver).
//  7. A RequestVote without an ID is decided by comparing the logs, without checking that the candidate is a member
//     (transport.filterIncoming; TestNewVoterIsElected). A vote is stored as the bytes of EncodePeer
//     (TestVoteNamesTheNode).
//  8. Every snapshot that a leader sends is installed, and read on the main loop without a deadline
//     (install.go; TestOlderSnapshot, TestStalledInstallIsCutOff). Afterwards raft empties the log
//     but keeps its last index (storage.Log.Installed; TestInstallOverOtherEntries).
//  9. After startup, raft calls SnapshotStore.List only to send a snapshot, and never from its main loop
//     (wholeSnapshots; TestOthersGetWholeSnapshots). Raft sends SnapshotMeta.Peers without interpreting the field
//     (storage/layout.go).
//  10. No-op entries do not reach the state machine, but configuration entries do (Leadership.openTerm).
//  11. Only the errors in Definite mean that nothing was written (TestDefiniteErrors). A future may
//     never complete after a shutdown (core.await).
//  12. The term is stored under the key "CurrentTerm" (replay.Found). Log lines (logger.go) and the errors
//     of snapshots (snapshotDeferred, explainNoRoom; TestSnapshotDuringChangeOfMembers) are recognized by their texts.
//  13. A vote counts only after "CurrentTerm", "LastVoteTerm" and "LastVoteCand" were stored, in this order. A
//     candidate keeps running if it cannot store its own vote (vote.go; TestUnconfirmedSoleVoterIsNotElected,
//     TestHalfStoredVoteIsNotGranted).
//  14. The network transport calls SetDeadline once before each request, and reads the reply on the same
//     goroutine (peer.progressConn; TestLargeRecordOnThinLinks).
//  15. A leader that has a snapshot reads the entries before it only in order to send them, and sends the snapshot if
//     an entry is missing (newcomer.go; TestNewcomerSkipsTheLog in e2e/cluster).
//  16. The main loop blocks once 128 batches of at most MaxAppendEntries committed entries wait for the state machine
//     (applyqueue.go; TestReplayingFollowerDoesNotLead).
//  17. Raft deletes entries to compact the log, to resolve a conflict, or to empty the log. Only a compaction spares
//     the last entry (raftLog.DeleteRange; TestSnapshotDuringCopyKeepsTheEntries).
//  18. Raft closes the sink of a received snapshot, queues its restore behind the committed entries, and passes on no
//     further entry until the restore has ended (supersedingSnapshots; TestSnapshotEndsWaitingEntry).
//  19. A message with an unknown protocol version is refused with ErrUnsupportedProtocol, and has no effect (pieces.go;
//     TestPieces).
package consensus
