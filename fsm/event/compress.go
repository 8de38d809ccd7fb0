package event

import "github.com/klauspost/compress/zstd"

// largeEvent is the average size of a block's events from which the block is compressed only if it has repetitions.
// Large events without any are vectors or encoded files. Huffman coding shrinks them by at most a quarter, and takes a
// fifth of the processor time of their writes.
const largeEvent = 2 << 10

// compressor compresses blocks. It is safe for concurrent use.
type compressor struct {
	small *zstd.Encoder // applies Huffman coding to all blocks
	large *zstd.Encoder // stores a block without repetitions as it is
}

func newCompressor() (c compressor, err error) {
	newEncoder := func(huffmanOnly bool) (*zstd.Encoder, error) {
		return zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithAllLitEntropyCompression(huffmanOnly),
			zstd.WithEncoderConcurrency(1), zstd.WithEncoderCRC(false), zstd.WithWindowSize(blockSize))
	}
	if c.small, err = newEncoder(true); err != nil {
		return c, err
	}
	c.large, err = newEncoder(false)
	return c, err
}

// append appends a zstd frame to dst. It contains the block, which has the given number of events.
func (c compressor) append(dst, block []byte, events uint64) []byte {
	if uint64(len(block)) >= events*largeEvent {
		return c.large.EncodeAll(block, dst)
	}
	return c.small.EncodeAll(block, dst)
}
