package idempotency

import "maps"

// index finds the row of a key. A Go map never returns its memory, so the index consists of many
// small ones, each of which is rebuilt when it has shrunk.
type index struct {
	shards [256]shard // by the first byte of the hash
	len    int
}

type shard struct {
	places map[keyHash]place
	peak   int // the most entries that places has had
}

// place is where a row is among those of its principal.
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
	const slack = 8 // entries that are not worth a rebuild
	if len(s.places)+slack < s.peak*3/4 {
		smaller := make(map[keyHash]place, len(s.places))
		maps.Copy(smaller, s.places)
		s.places, s.peak = smaller, len(smaller)
	}
}
