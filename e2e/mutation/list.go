package main

import "slices"

const (
	raft = "github.com/hashicorp/raft"
	wal  = "github.com/hashicorp/raft-wal"
)

// These are fragments of the messages with which e2e/chaos and the suites report violations.
const (
	lost    = "acknowledged writes are in the stream"
	twice   = "unknown ones at most once"
	wanted  = "is older than the client wants|but is read as"
	untrue  = "tell the store as it was at their offset"
	differs = "nodes differ"
	rows    = "rows of SQL are there once"
	serial  = "FAIL  SQL transactions are serializable"
	ended   = "has exited unexpectedly"
	stuck   = "for writes to resume"
	blocked = "for a bare majority to write"
)

// mutations lists all bugs that this command can inject.
var mutations = slices.Concat(consensusMutations, storeMutations, shortageMutations, majorityMutations, liveMutations,
	keyMutations, setMutations, embeddingMutations)
