package archive

import (
	"bufio"
	"errors"
	"io"
	"slices"
)

const (
	// Chunks have about 1 MiB. Their borders depend on the 64 bytes before them, so what is
	// inserted somewhere changes only the chunk that it is in.
	minChunk    = 512 << 10
	maxChunk    = 2 << 20
	borderBits  = 19 // a border follows once in 2^19 bytes, on average
	borderBytes = 64
)

// cutter splits streams into chunks.
type cutter struct {
	r    *bufio.Reader
	gear [256]uint64 // a random number for each byte; other ones would cut elsewhere
}

// newCutter returns a cutter. Reset its reader before each stream.
func newCutter() *cutter {
	c := &cutter{r: bufio.NewReaderSize(nil, 4*maxChunk)}
	var seed uint64
	for i := range c.gear { // splitmix64
		seed += 0x9e3779b97f4a7c15
		z := (seed ^ seed>>30) * 0xbf58476d1ce4e5b9
		z = (z ^ z>>27) * 0x94d049bb133111eb
		c.gear[i] = z ^ z>>31
	}
	return c
}

// next puts the next chunk into buf if there is room, and returns it with a hash of the bytes
// before its end. It returns io.EOF after the last one.
func (c *cutter) next(buf []byte) (data []byte, border uint64, err error) {
	ahead, err := c.r.Peek(maxChunk)
	if err != nil && (!errors.Is(err, io.EOF) || len(ahead) == 0) {
		return nil, 0, err
	}
	size, border := c.cut(ahead)
	data = slices.Grow(buf[:0], size)[:size]
	_, err = io.ReadFull(c.r, data)
	return data, border, err
}

// cut returns how long the chunk is with which data begins.
func (c *cutter) cut(data []byte) (size int, border uint64) {
	least := min(minChunk, len(data))
	for _, b := range data[max(least-borderBytes, 0):least] {
		border = border<<1 + c.gear[b]
	}
	// Two bytes in one step, since each step has to wait for the one before it.
	const below = 1 << (64 - borderBits)
	for gear := &c.gear; least+1 < len(data) && border >= below; least += 2 {
		first := gear[data[least]]
		if border<<1+first < below {
			break
		}
		border = border<<2 + (first<<1 + gear[data[least+1]])
	}
	for i, b := range data[least:] {
		if border < below {
			return least + i, border
		}
		border = border<<1 + c.gear[b]
	}
	return len(data), border
}
