package integrity

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node/cluster"
)

const (
	// checksumShare throttles checksums: the time between two checksums is at least checksumShare times as long
	// as computing a checksum takes. Even a large store thus uses at most one percent of a core for checksums.
	checksumShare = 100
	// comparePause is the initial pause before the other members are asked again for a checksum that they
	// have not computed yet. It doubles each time.
	comparePause = 100 * time.Millisecond
	// compareRounds is the maximum number of times that the members are asked for one checksum. The last
	// round begins after about a quarter of an hour.
	compareRounds = 14
)

// comparer detects divergence between members by comparing checksums of their data.
type comparer struct {
	*Config

	verified atomic.Uint64 // the newest offset at which a majority had the same data
	differs  atomic.Bool   // the members have different data, and there is no majority
}

// requestChecksums makes all members hash their data at intervals while this node leads. It
// writes nothing if the data has not changed or there are no other members.
func (c *comparer) requestChecksums(ctx context.Context) {
	var last time.Time
	for task.Sleep(ctx, c.Interval) {
		due := time.Since(last) >= checksumShare*c.Store.ChecksumTime() && c.changedSinceChecksum()
		if !due || !c.Members.Leads() || len(c.Members.Poll(ctx)) < 2 {
			continue
		}
		last = time.Now()
		if _, err := c.Checksum(ctx); err != nil && ctx.Err() == nil {
			c.Logger.Info("cannot compute a checksum of the data", "error", err)
		}
	}
}

// changedSinceChecksum reports whether the data has changed since the newest checksum.
func (c *comparer) changedSinceChecksum() bool {
	sums := c.Store.Checksums()
	return len(sums) == 0 || sums[len(sums)-1].Offset != c.Store.Offset()
}

// compare compares each checksum of this node with the other members' checksums, until ctx ends. It halts
// the node if a majority agrees on a different checksum.
func (c *comparer) compare(ctx context.Context) {
	var last uint64
	for {
		sum, err := c.Store.NextChecksum(ctx, last)
		if ctx.Err() != nil || errors.Is(err, fsm.ErrClosed) {
			return
		}
		if err != nil {
			c.OnChecksumError(err)
			continue
		}
		last = sum.Index
		switch c.compareWithVoters(ctx, sum) {
		case sameHash:
			c.differs.Store(false)
			c.verified.Store(sum.Offset)
		case otherHash:
			c.Replica.Halter.Halt(sum.Offset, errors.New("the checksum of its data differs from the majority"))
			return
		case noMajority:
			c.differs.Store(true)
			c.Logger.Error(
				"the members have different data, and there is no majority: compare them with kissvdb verify",
				"offset", sum.Offset, "hash", sum.Hash)
		case unknownHashes:
		}
	}
}

// compareWithVoters compares sum with the voters' hashes at the same log index. It polls the voters until a
// majority agrees on a hash, this node has a newer checksum, or compareRounds polls have been made.
func (c *comparer) compareWithVoters(ctx context.Context, sum fsm.Checksum) comparison {
	pause, result := comparePause, unknownHashes
	for range compareRounds {
		switch v := compareHashes(sum, c.voterHashes(ctx, sum.Index)); v {
		case sameHash, otherHash:
			return v
		case noMajority:
			result = v
		case unknownHashes:
		}
		if !task.Sleep(ctx, pause) {
			return unknownHashes
		}
		pause *= 2
		if c.newerChecksum(sum.Index) {
			break
		}
	}
	return result
}

func (c *comparer) newerChecksum(index uint64) bool {
	sums := c.Store.Checksums()
	return len(sums) > 0 && sums[len(sums)-1].Index > index
}

// voterHashes returns each voter's hash of the data at index, or "" where it is
// unknown. Voters of another version count as unknown, because they may hash
// differently.
func (c *comparer) voterHashes(ctx context.Context, index uint64) (hashes []string) {
	ctx, cancel := c.Members.WithTimeout(ctx)
	defer cancel()
	for _, m := range c.Members.Poll(ctx) {
		if !m.Voter {
			continue
		}
		hash, in := "", cluster.DecodeInfo(m.Info)
		for _, sum := range in.Checksums {
			if sum.Index == index && in.Version == c.Version {
				hash = sum.Hash
			}
		}
		hashes = append(hashes, hash)
	}
	return hashes
}

// comparison is the result of comparing this node's hash with the voters' hashes.
type comparison int

const (
	unknownHashes comparison = iota // the known hashes agree, but are too few for a majority
	sameHash                        // a majority has the same hash
	otherHash                       // a majority has another hash
	noMajority                      // there are differences, and no hash has a majority
)

func compareHashes(own fsm.Checksum, hashes []string) comparison {
	count := map[string]int{}
	for _, hash := range hashes {
		count[hash]++
	}
	delete(count, "")
	for hash, n := range count {
		switch {
		case n <= len(hashes)/2:
		case hash == own.Hash:
			return sameHash
		default:
			return otherHash
		}
	}
	delete(count, own.Hash)
	if len(count) > 0 {
		return noMajority
	}
	return unknownHashes
}
