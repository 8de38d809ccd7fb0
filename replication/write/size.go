package write

import (
	"time"

	"github.com/kissvdb/kissvdb/replication/consensus"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// One entry is in flight at a time, so its size decides the throughput of a long link. An entry gets about the
// bytes that the cluster can transfer and apply in one round trip. On a local or thin link, that is peer.MinWindow.

const (
	// maxBatchBytes limits an entry and a forwarded batch, unless a single record is larger.
	maxBatchBytes = 4 << 20
	// memoryShare is the part of the memory that the entries for one lagging member may take.
	memoryShare = 8
	// logShare is the least number of entries that fit the limit of the log.
	logShare = 16

	// entryTrips is the number of round trips that a full entry should take.
	entryTrips = 2
)

// sizeLimit returns the most bytes to which a window may grow on this node.
func (w *Writer) sizeLimit() int {
	limit := min(maxBatchBytes, w.cfg.LogBytes/logShare)
	if memory := w.cfg.MemoryLimit(); memory > 0 {
		limit = min(limit, memory/memoryShare/consensus.ReadEntries)
	}
	return int(limit)
}

// sizeEntries adapts the size of entries after one was committed. If the entry was large, it returns the round trip
// to a majority, and otherwise 0.
func (w *Writer) sizeEntries(taken []*proposal, took time.Duration) (roundTrip time.Duration) {
	if bytes := sizeOf(taken); bytes > peer.MinWindow/2 {
		roundTrip, _ = w.cfg.Raft.VoterRoundTrips()
		w.entrySize.Adapt(bytes, took, entryTrips*roundTrip, w.sizeLimit())
	}
	return roundTrip
}

// sizeBatches adapts the size of forwarded batches after the leader has answered one. A batch travels to the leader,
// waits for the current entry, and then for its own.
func (w *Writer) sizeBatches(leader peer.Member, bytes int, took time.Duration) {
	if bytes > peer.MinWindow/2 {
		majority, _ := w.cfg.Raft.VoterRoundTrips()
		target := entryTrips * (w.cfg.Port.RoundTrip(leader.ID) + majority*3/2)
		w.batchSize.Adapt(bytes, took, target, w.sizeLimit())
	}
}

func sizeOf(proposals []*proposal) (bytes int) {
	for _, p := range proposals {
		bytes += p.bytes
	}
	return bytes
}
