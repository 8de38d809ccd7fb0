package text

import "hash/maphash"

// bloomFilter is a set of words that may report about 4 % of the others as present. A word has
// three bits of one element, so a test costs one cache miss, and a search for a term about ten.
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
