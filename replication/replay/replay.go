// Package replay drives a state machine without a cluster.
package replay

import "github.com/kissvdb/kissvdb/replication"

// Replay applies a backup, and then the log after it.
type Replay = replication.Replay

// The offline functions of package replication.
var (
	New             = replication.NewReplay
	Found           = replication.Found
	RewriteSnapshot = replication.RewriteSnapshot
)
