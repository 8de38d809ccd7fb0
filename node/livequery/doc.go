// Package livequery decides when the statements of a live query run, and lets connections share their runs. Package
// node provides the snapshots of the database, and admits the work. Decision 53 gives the reasons for the design.
//
// Connections share their work in two ways:
//
//   - A group consists of the connections with equal lists of statements, and shares whole runs. One member runs the
//     list, while the others wait and then take all of its results together with its offset. They need no snapshot of
//     their own, so they can take even a run that later writes have outdated.
//   - A topic belongs to a single statement, whatever else its connections follow, and holds its latest result. Nobody
//     waits for a topic. A connection that runs its list takes that result instead of running the statement, but only
//     if the result also holds for its own snapshot, because all results of a run must have the same offset.
//
// Query.Next thus tries the group first, and Query.Execute then tries the topic of each statement that is due. Groups
// and topics hold only the hashes of results. The bytes are in the cache, and a connection that misses them there runs
// the statement itself.
//
// The files are:
//
//	query.go       Query, the state of one connection
//	statement.go   statements, their keys and their results
//	execute.go     runs the statements on a snapshot, or takes the results of their topics
//	group.go       lets connections with equal lists of statements take each other's runs
//	audit.go       runs a statement once more if only its keys say that its result holds
//	hub.go         Hub, through which the connections of a node find their groups and topics
//	cache.go       keeps encoded results until all connections have taken them
package livequery
