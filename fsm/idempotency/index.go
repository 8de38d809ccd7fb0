package idempotency

import "maps"

// index maps the hash of a key to the location of its row. A Go map never releases memory, so the index
// consists of many small maps, each of which is rebuilt when it has shrunk.
type index struct {
	shards [256]shard // the shards, indexed by the first byte of the key's hash
	len    int
}

type shard struct {
	places map[keyHash]place
	peak   int // the largest size of the places map since it was allocated
}

// place is the location of a row within its account: a queue, a chunk, and a byte position in the chunk.
type place struct {
	chunk uint32
	at    uint16
	queue queueName
}

func (x *index) get(key keyHash) (place, bool) {
	p, ok := x.shards[key[0]].places[key]
	return p, ok
}

// add adds a key that is not in the index.
func (x *index) add(key keyHash, p place) {
	s := &x.shards[key[0]]
	if s.places == nil {
		s.places = map[keyHash]place{}
	}
	s.places[key] = p
	s.peak = max(s.peak, len(s.places))
	x.len++
}

// remove removes a key that is in the index.
func (x *index) remove(key keyHash) {
	s := &x.shards[key[0]]
	delete(s.places, key)
	x.len--
	const slack = 8 // Saving this few entries is not worth rebuilding the map.
	if len(s.places)+slack < s.peak*3/4 {
		smaller := make(map[keyHash]place, len(s.places))
		maps.Copy(smaller, s.places)
		s.places, s.peak = smaller, len(smaller)
	}
}
