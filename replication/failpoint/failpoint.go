// Package failpoint names the steps of replication that a test can observe, delay or fail.
// In production the Hook is nil, and a step costs one comparison.
package failpoint

import "github.com/hashicorp/raft"

// Name identifies a step.
type Name string

// At these steps no lock is held, so a Hook may block.
const (
	BeforePropose Name = "before-propose" // this node has found that it leads, and is about to give raft an entry
	BeforeReceive Name = "before-receive" // a message other than a snapshot is about to reach raft; an error refuses it
	BeforeAppend  Name = "before-append"  // Entries are about to be stored in the log
	AfterAppend   Name = "after-append"   // Entries are stored and synced; raft does not know yet
	BeforeRead    Name = "before-read"    // the entry at Index is about to be read
	BeforeApply   Name = "before-apply"   // Entries are about to be applied
	BeforePersist Name = "before-persist" // the snapshot at Index is about to be written; an error fails it
	BeforeRestore Name = "before-restore" // the snapshot at Index is about to replace the state
	AfterRestore  Name = "after-restore"  // the snapshot at Index has replaced the state
)

// At these steps a Hook must not block.
const (
	BeforeWrite   Name = "before-write"   // the log segment at Path is about to be written to
	BeforeSync    Name = "before-sync"    // the log segment at Path is about to be synced; an error fails the sync
	AfterSync     Name = "after-sync"     // the file at Path is synced
	AfterTruncate Name = "after-truncate" // entries were deleted from the log
	StableWrite   Name = "stable-write"   // Key is in one of the stable store's two files; an error fails the write
	BeforeLink    Name = "before-link"    // a file of a snapshot is about to get a hard link; an error fails that
	BeforeCommit  Name = "before-commit"  // a snapshot is complete but not visible yet; an error discards it
	VoteRequested Name = "vote-requested" // this node asks Peer for its vote in Term
	VoteGranted   Name = "vote-granted"   // Peer has voted for this node in Term
)

// Point is one execution of a step. The comment of its Name says which fields are set.
type Point struct {
	Name    Name
	Entries []*raft.Log // must not be modified
	Index   uint64
	Term    uint64
	Path    string
	Peer    string
	Key     string
}

// Hook is called at each step, on the goroutine that executes it. Its error is ignored unless
// the comment of the step's Name says otherwise.
type Hook func(Point) error

// Try calls the hook, if there is one, at a step that it can fail.
func (h Hook) Try(p Point) error {
	if h == nil {
		return nil
	}
	return h(p)
}

// Pass calls the hook, if there is one, at a step that cannot fail.
func (h Hook) Pass(p Point) { _ = h.Try(p) }
