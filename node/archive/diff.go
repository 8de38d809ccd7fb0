package archive

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// A chunk with only a few in-place changes, as in the pages of a database, is stored as a diff against the
// old chunk. The diff is diffMagic followed by this zstd-compressed data:
//
//	the size of the new chunk
//	repeated: the number of unchanged blocks, the number of changed blocks, and the changed blocks
//
// All numbers are varints. The last block may be shorter.
const (
	diffMagic = "KDIF"
	diffBlock = 64
)

// diff returns the delta from old to data, or nil if the delta would exceed a quarter of the size of data.
func diff(old, data []byte) []byte {
	out := binary.AppendUvarint(nil, uint64(len(data)))
	for at := 0; at < len(data); {
		same := equalBlocks(old, data, at, true)
		other := equalBlocks(old, data, at+same, false)
		out = binary.AppendUvarint(out, uint64(blocks(same)))
		out = binary.AppendUvarint(out, uint64(blocks(other)))
		out = append(out, data[at+same:at+same+other]...)
		at += same + other
		if len(out) > len(data)/4 {
			return nil
		}
	}
	return out
}

func blocks(size int) int { return (size + diffBlock - 1) / diffBlock }

// equalBlocks compares old[from:] with data[from:] block by block, and returns the number of bytes before the
// first block that differs. If the parameter equal is false, it returns the number of bytes before the first
// identical block instead.
func equalBlocks(old, data []byte, from int, equal bool) int {
	at := from
	for at < len(data) {
		end := min(at+diffBlock, len(data))
		if equal != (end <= len(old) && bytes.Equal(old[at:end], data[at:end])) {
			break
		}
		at = end
	}
	return at - from
}

// patch returns the result of applying diff to old. It may use the memory of buf.
func patch(old, diff, buf []byte) ([]byte, error) {
	size, n := binary.Uvarint(diff)
	if n <= 0 || size > maxChunk {
		return nil, errDamaged
	}
	diff = diff[n:]
	data := slices.Grow(buf[:0], int(size))
	// take appends the given number of blocks to data. Their source is either the old chunk or the diff. It
	// returns false if the source is too short.
	take := func(from []byte, blocks uint64) bool {
		n := min(min(blocks, maxChunk)*diffBlock, size-uint64(len(data)))
		if uint64(len(from)) < n {
			return false
		}
		data = append(data, from[:n]...)
		return true
	}
	for len(diff) > 0 {
		same, n := binary.Uvarint(diff)
		other, m := binary.Uvarint(diff[max(n, 0):])
		if n <= 0 || m <= 0 || !take(old[min(len(data), len(old)):], same) {
			return nil, errDamaged
		}
		diff = diff[n+m:]
		before := len(data)
		if !take(diff, other) {
			return nil, errDamaged
		}
		diff = diff[len(data)-before:]
	}
	return data, nil
}
