package text

import "hash/maphash"

// bloomFilter is a set of words with a false positive rate of about 4%. Each word sets three bits in a
// single uint64, so a test costs one CPU cache miss, whereas searching a block for a term costs about ten.
type bloomFilter []uint64

var bloomSeed = maphash.MakeSeed()

func newBloomFilter(words int) bloomFilter { return make(bloomFilter, words/8+1) }

func (f bloomFilter) add(word string) {
	element, bits := f.locate(word)
	*element |= bits
}

func (f bloomFilter) mayContain(word string) bool {
	element, bits := f.locate(word)
	return *element&bits == bits
}

func (f bloomFilter) locate(word string) (element *uint64, bits uint64) {
	hash := maphash.String(bloomSeed, word)
	index := (hash >> 32) * uint64(len(f)) >> 32
	return &f[index], 1<<(hash%64) | 1<<(hash>>6%64) | 1<<(hash>>12%64)
}
