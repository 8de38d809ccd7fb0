// Package consensus runs hashicorp/raft. Everything that steers raft from the inside, by making
// or changing its messages or by wrapping its stores, is in this package.
//
//	raft.go        starting and stopping raft, and appending entries
//	snapshot.go    taking snapshots
//	leadership.go  tracking the leader, and committing the first entry of a term
//	roster.go      the configuration, and where its members are reached
//	campaign.go    starting elections early, and keeping unconfirmed nodes from voting
//	commit.go      propagating the commit index sooner than raft would
//	transport.go   filtering and adjusting raft's messages
//	install.go     receiving snapshots
//	sendahead.go   sending an entry while the leader is still writing it
//	followers.go   the replication progress of each follower
//	catchup.go     the size of the messages to a member that is behind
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
//  2. An AppendEntries without entries compares the previous entry and advances the commit index
//     (commit.go, transport.hasEntry; TestFollowerLearnsCommitAtOnce). With PrevLogEntry 0 nothing
//     is compared (transport.skipApplied; TestEntriesBeforeTheLog).
//  3. A follower commits up to the end of its own log, not of the message (clampCommit;
//     TestOldSuffixIsNotCommitted).
//  4. A leader stores entries before it sends them, and takes a follower's progress from
//     args.Entries after the call, so the transport may shorten or extend them (sendahead.go, catchup.go;
//     TestEntryIsSentWhileTheLeaderWrites). Pipelining is off: it can block after a refusal.
//  5. Failed calls to a follower back off for up to 10 s (transport.waitReachable;
//     TestPeerThatWasDownIsNotBackedOff).
//  6. TimeoutNow makes a follower a candidate without a pre-vote, but a candidate ignores it. A
//     RequestVote with LeadershipTransfer and an empty log raises the term and is refused
//     (campaign.go; TestCrashedLeadersAreReplaced, TestLoserOfAnElectionTakesOver).
//  7. A RequestVote without an ID is decided by the logs alone (transport.filterIncoming;
//     TestNewVoterIsElected). A vote is stored as the bytes of EncodePeer (TestVoteNamesTheNode).
//  8. Every snapshot that a leader sends is installed, and read on the main loop without a deadline
//     (install.go; TestOlderSnapshot, TestStalledInstallIsCutOff). Afterwards raft empties the log
//     but keeps its last index (storage.Log.Installed; TestInstallOverOtherEntries).
//  9. Once it runs, raft lists snapshots only to send one, and not on its main loop (wholeSnapshots;
//     TestOthersGetWholeSnapshots). It sends SnapshotMeta.Peers unread (storage/layout.go).
//  10. No-op entries do not reach the state machine, configurations do (Leadership.openTerm).
//  11. Only the errors in Definite mean that nothing was written (TestDefiniteErrors). A future may
//     never complete after a shutdown (core.await).
//  12. The term is stored under the key "CurrentTerm" (replay.Found). Log lines (logger.go) and one
//     error (snapshotDeferred; TestSnapshotDuringChangeOfMembers) are recognized by their texts.
//  13. A candidate counts its own vote only after it has stored "LastVoteTerm", and survives an
//     error there (voteGate; TestUnconfirmedSoleVoterIsNotElected).
//  14. The network transport calls SetDeadline once before each request, and reads the reply on the same
//     goroutine (peer.progressConn; TestLargeRecordOnThinLinks).
package consensus
