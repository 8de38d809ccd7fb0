package archive

import (
	"bytes"
	"math/bits"
	"slices"
)

// A changed chunk is cheap to store only if it covers the same data as a chunk of the previous backup, which becomes
// its base. Content-defined boundaries do not ensure that. A small change can add or remove a boundary, which also
// moves the next boundaries because of minChunk, and a cut at maxChunk moves with every insertion before it. A backup
// therefore cuts where the previous backup has cut, and leaves only new content to chunker.cut.

const (
	// minKept is the size to which a chunk may shrink before it loses its boundary.
	minKept = minChunk / 2
	// lookahead is how far a boundary is searched for. It covers two chunks, because the first may have lost its end.
	lookahead = 2 * maxChunk
	// minValues is how many different byte values a boundary needs to identify a position.
	minValues = 8
	// noChunk stands for the index of a chunk that does not exist.
	noChunk = -1
)

// oldChunk is a chunk of the previous backup.
type oldChunk struct {
	sum      string // the SHA-256
	boundary uint64 // the rolling hash at the end
	size     int    // zero if the backup has not recorded it
}

// oldChunks returns the chunks of e, or nil if e does not describe their boundaries.
func oldChunks(e *Entry) []oldChunk {
	if len(e.Borders) != len(e.Chunks) {
		return nil
	}
	chunks := make([]oldChunk, len(e.Chunks))
	for i, sum := range e.Chunks {
		chunks[i] = oldChunk{sum: sum, boundary: e.Borders[i]}
		if len(e.Sizes) == len(e.Chunks) && e.Sizes[i] > 0 && e.Sizes[i] <= maxChunk {
			chunks[i].size = e.Sizes[i]
		}
	}
	return chunks
}

// An outline finds the boundaries of the previous backup's chunks in the content of a new backup.
type outline struct {
	chunker *chunker
	chunks  []oldChunk
	ends    map[uint64]int // maps a boundary to the index of the chunk that ends there
	filter  []uint64       // has a bit for each key of ends, which spares most lookups

	next     int  // the index of the chunk that is expected next
	aligned  bool // true if the last cut was at a boundary of the previous backup
	searched int  // how many bytes after the last cut are known to hold no boundary
}

func newOutline(c *chunker, chunks []oldChunk) *outline {
	o := &outline{chunker: c, chunks: chunks, ends: make(map[uint64]int, len(chunks))}
	o.filter = make([]uint64, 4<<bits.Len(uint(len(chunks))))
	for i, chunk := range chunks {
		o.ends[chunk.boundary] = i
		word, bit := filterBit(chunk.boundary, len(o.filter))
		o.filter[word] |= bit
	}
	return o
}

// filterBit returns the place of a hash in a filter whose number of words is a power of two. It avoids the low bits of
// the hash, which depend on few bytes, and the high bits, which are zero at a content-defined boundary.
func filterBit(hash uint64, words int) (word int, bit uint64) {
	return int(hash>>24) & (words - 1), 1 << (hash >> 18 & 63)
}

// cut returns the size of the next chunk, the rolling hash at its end, and the SHA-256 of the old chunk that it
// probably resembles, or "". data holds the next lookahead bytes, or the rest of the file.
func (o *outline) cut(data []byte) (size int, boundary uint64, similar string) {
	size, index := o.choose(data)
	boundary = o.chunker.hash(data[:size])
	if index >= 0 && index < len(o.chunks) {
		similar = o.chunks[index].sum
	}
	o.next = index + 1
	o.aligned = similar != "" && o.chunks[index].boundary == boundary
	o.searched = max(o.searched-size, 0)
	return size, boundary, similar
}

// skipTo notes that the new backup has reused the old chunks before the given index without reading them.
func (o *outline) skipTo(index int) { o.next, o.aligned = index, true }

// choose returns the size of the next chunk, and the index of the old chunk that it probably resembles. The index may
// be out of range.
func (o *outline) choose(data []byte) (size, index int) {
	var expected oldChunk
	if o.next < len(o.chunks) {
		expected = o.chunks[o.next]
	}
	hasSize := expected.size >= minKept
	if hasSize && expected.size <= len(data) && o.chunker.hash(data[:expected.size]) == expected.boundary {
		return expected.size, o.next
	}
	end, found := o.search(data)
	if found != noChunk {
		start := 0
		if oldSize := o.chunks[found].size; oldSize > 0 {
			start = end - oldSize
		}
		if start < minKept {
			return min(end, maxChunk), found
		}
		if start <= maxChunk { // The chunk before the found chunk has lost its end.
			return start, found - 1
		}
	}
	if o.aligned && hasSize {
		return min(expected.size, len(data)), o.next
	}
	size, boundary := o.chunker.cut(data[:min(len(data), maxChunk)])
	if index := o.identify(data, size, boundary); index != noChunk {
		return size, index
	}
	return size, o.next
}

// search returns the first position in data, from minKept on, at which an old chunk ends, and the index of that chunk.
// If there is no such position, the index is noChunk.
func (o *outline) search(data []byte) (end, index int) {
	end = max(minKept, o.searched)
	if len(o.ends) == 0 || end > len(data) {
		return 0, noChunk
	}
	gear, filter := &o.chunker.gear, o.filter
	for hash := o.chunker.hash(data[:end]); ; end++ {
		if word, bit := filterBit(hash, len(filter)); filter[word]&bit != 0 {
			if index = o.identify(data, end, hash); index != noChunk {
				break
			}
		}
		if end == len(data) {
			index = noChunk
			break
		}
		hash = hash<<1 + gear[data[end]]
	}
	o.searched = end
	return end, index
}

// identify returns the index of the old chunk that ends at the position end in data, where the rolling hash has the
// given value, or noChunk. It forgets a boundary whose bytes are common, such as the padding of a page, because these
// bytes identify no position.
func (o *outline) identify(data []byte, end int, hash uint64) int {
	index, ok := o.ends[hash]
	if !ok {
		return noChunk
	}
	if !isDistinctive(data, end) {
		delete(o.ends, hash)
		return noChunk
	}
	return index
}

// isDistinctive reports whether the bytes before the position end in data are unlikely to occur elsewhere.
func isDistinctive(data []byte, end int) bool {
	window := data[max(end-windowBytes, 0):end]
	values := slices.Compact(slices.Sorted(slices.Values(window)))
	nearby := data[max(end-minKept, 0):min(end+minKept, len(data))]
	return len(values) >= minValues && bytes.Count(nearby, window) == 1
}
