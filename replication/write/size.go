package write

import (
	"time"

	"github.com/kissvdb/kissvdb/replication/consensus"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// Only one entry is in flight at a time, so the entry size determines the throughput. On a high-latency link, an
// entry holds about as many bytes as the cluster can transfer and apply in one round trip. On a short link, it holds
// what the cluster commits in quickEntryTime. On a low-bandwidth link, the size stays at peer.MinWindow.

const (
	// maxBatchBytes limits an entry and a forwarded batch, unless a single record is larger.
	maxBatchBytes = 4 << 20
	// memoryShare limits the entries that raft reads for one lagging member to 1/memoryShare of the memory
	// limit.
	memoryShare = 8
	// logShare limits one entry to 1/logShare of the log's size limit.
	logShare = 16

	// entryTrips is the target time for committing an entry of the maximum size, counted in round trips.
	entryTrips = 2

	// Whatever the round trip is, entries grow to quickEntryBytes as long as they are committed within quickEntryTime.
	quickEntryBytes = 1 << 20
	quickEntryTime  = 30 * time.Millisecond

	// largeBytes is the size above which the duration of an entry or a batch depends on its size.
	largeBytes = peer.MinWindow / 2
)

// sizeLimit returns the size in bytes up to which entries and forwarded batches may grow on this node.
func (w *Writer) sizeLimit() int {
	limit := min(maxBatchBytes, w.cfg.LogBytes/logShare)
	if memory := w.cfg.MemoryLimit(); memory > 0 {
		limit = min(limit, memory/memoryShare/consensus.ReadEntries)
	}
	return int(limit)
}

// BatchBytes returns the current size limit for entries or for forwarded batches, whichever is larger.
func (w *Writer) BatchBytes() int { return max(w.entryBytes(), w.batchSize.Bytes()) }

// entryBytes returns the current size limit for entries.
func (w *Writer) entryBytes() int { return max(w.entrySize.Bytes(), w.quickSize.Bytes()) }

// sizeEntries adapts the size limit for entries after the given proposals were committed as one entry. "took" is
// the duration of the commit. If the entry was large, sizeEntries returns the round-trip time to a majority of the
// voters. Otherwise it returns 0.
func (w *Writer) sizeEntries(taken []*proposal, took time.Duration) (roundTrip time.Duration) {
	if bytes := sizeOf(taken); bytes > largeBytes {
		roundTrip, _ = w.cfg.Raft.VoterRoundTrips()
		w.entrySize.Adapt(bytes, took, entryTrips*roundTrip, w.sizeLimit())
		w.quickSize.Adapt(bytes, took, quickEntryTime, min(quickEntryBytes, w.sizeLimit()))
	}
	return roundTrip
}

// sizeBatches adapts the size limit for forwarded batches after the leader has answered a batch of the
// given size. The target time allows for the trip to the leader, the wait for the entry in flight, and the
// commit of the batch's own entry.
func (w *Writer) sizeBatches(leader peer.Member, bytes int, took time.Duration) {
	if bytes > largeBytes {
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
