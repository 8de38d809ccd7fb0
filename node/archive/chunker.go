package archive

const (
	// Chunks have about 1 MiB. Their boundaries depend on the 64 bytes before them, so equal content
	// mostly yields equal chunks wherever it lies.
	minChunk     = 512 << 10
	maxChunk     = 2 << 20
	boundaryBits = 19 // on average, one position in 2^19 is a boundary
	windowBytes  = 64
)

// chunker finds content-defined boundaries.
type chunker struct {
	// gear maps each byte value to a random number for the rolling hash. Changing the numbers would move
	// all chunk boundaries.
	gear [256]uint64
}

func newChunker() *chunker {
	c := &chunker{}
	var seed uint64
	for i := range c.gear { // This is the SplitMix64 generator.
		seed += 0x9e3779b97f4a7c15
		z := (seed ^ seed>>30) * 0xbf58476d1ce4e5b9
		z = (z ^ z>>27) * 0x94d049bb133111eb
		c.gear[i] = z ^ z>>31
	}
	return c
}

// hash returns the rolling hash at the end of data.
func (c *chunker) hash(data []byte) (hash uint64) {
	for _, b := range data[max(len(data)-windowBytes, 0):] {
		hash = hash<<1 + c.gear[b]
	}
	return hash
}

// cut returns the size of the first chunk of data.
func (c *chunker) cut(data []byte) (size int, boundary uint64) {
	least := min(minChunk, len(data))
	boundary = c.hash(data[:least])
	// Hash two bytes per iteration. Each iteration has to wait for the hash from the previous iteration, so
	// halving the number of iterations shortens the CPU's dependency chain.
	const below = 1 << (64 - boundaryBits)
	for gear := &c.gear; least+1 < len(data) && boundary >= below; least += 2 {
		first := gear[data[least]]
		if boundary<<1+first < below {
			break
		}
		boundary = boundary<<2 + (first<<1 + gear[data[least+1]])
	}
	for i, b := range data[least:] {
		if boundary < below {
			return least + i, boundary
		}
		boundary = boundary<<1 + c.gear[b]
	}
	return len(data), boundary
}
