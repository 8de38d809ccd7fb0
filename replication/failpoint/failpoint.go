// Package failpoint names the steps of replication that a test can observe, delay or fail.
// In production the Hook is nil, and a step costs one comparison.
package failpoint

import "github.com/hashicorp/raft"

// Name identifies a step.
type Name string

// At these steps no lock is held, so a Hook may block.
const (
	// BeforePropose is reached when the leader is about to pass an entry to raft.
	BeforePropose Name = "before-propose"
	// BeforeReceive is reached before an incoming message other than a snapshot is passed to raft. If the
	// Hook returns an error, the message is refused.
	BeforeReceive Name = "before-receive"
	// BeforeAppend is reached before Point.Entries are stored in the log.
	BeforeAppend Name = "before-append"
	// AfterAppend is reached when Point.Entries are stored and synced, but before raft learns of it.
	AfterAppend Name = "after-append"
	// BeforeRead is reached before the log entry at Point.Index is read.
	BeforeRead Name = "before-read"
	// BeforeApply is reached before Point.Entries are applied.
	BeforeApply Name = "before-apply"
	// BeforePersist is reached before the snapshot at Point.Index is written. If the Hook returns an error,
	// the snapshot fails.
	BeforePersist Name = "before-persist"
	// BeforeRestore is reached before the snapshot at Point.Index replaces the state.
	BeforeRestore Name = "before-restore"
	// AfterRestore is reached after the snapshot at Point.Index has replaced the state.
	AfterRestore Name = "after-restore"
)

// At these steps a Hook must not block.
const (
	// BeforeWrite is reached before a write to the log segment at Point.Path.
	BeforeWrite Name = "before-write"
	// BeforeSync is reached before the log segment at Point.Path is synced. If the Hook returns an error,
	// the sync fails.
	BeforeSync Name = "before-sync"
	// AfterSync is reached after the file at Point.Path was synced.
	AfterSync Name = "after-sync"
	// AfterTruncate is reached after a range of entries that ends at Point.Index was deleted from the log.
	AfterTruncate Name = "after-truncate"
	// StableWrite is reached when Point.Key is written to the first of the stable store's two files, but
	// not yet to the second. If the Hook returns an error, the write fails.
	StableWrite Name = "stable-write"
	// BeforeLink is reached before a snapshot file is hard-linked. If the Hook returns an error, linking
	// fails.
	BeforeLink Name = "before-link"
	// BeforeCommit is reached when a snapshot is complete but not yet visible. If the Hook returns an
	// error, the snapshot is discarded.
	BeforeCommit Name = "before-commit"
	// VoteRequested is reached when this node asks Point.Peer for its vote in Point.Term.
	VoteRequested Name = "vote-requested"
	// VoteGranted is reached when Point.Peer has voted for this node in Point.Term.
	VoteGranted Name = "vote-granted"
)

// Point describes one execution of a step. The comment on each Name constant says which other fields are set.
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

// Try calls the hook, unless it is nil, and returns its error. It is used at steps that a test may fail.
func (h Hook) Try(p Point) error {
	if h == nil {
		return nil
	}
	return h(p)
}

// Pass calls the hook, if there is one, at a step that cannot fail.
func (h Hook) Pass(p Point) { _ = h.Try(p) }
