package access

import (
	"strings"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/internal/resources"
)

const (
	// The cache of tokens takes at most one in cacheShare bytes of the heap's limit, up to maxCacheBytes.
	cacheShare    = 16
	maxCacheBytes = 256 << 20
	// cacheSamples is the number of cached tokens that each addition checks for expiry. In the long run, one in
	// that many cached tokens has expired.
	cacheSamples = 4
)

// tokenCache holds verified tokens by their text. It is safe for concurrent use.
//
// A full cache evicts arbitrary tokens. Unlike evicting the least recently used token, that lets lookups share the
// lock, and keeps most lookups successful when slightly more users take turns than fit.
type tokenCache struct {
	mu     sync.RWMutex
	tokens map[string]*Token
	bytes  int64
	limit  int64
}

func newTokenCache() *tokenCache {
	c := &tokenCache{tokens: map[string]*Token{}}
	c.setLimit(maxCacheBytes)
	return c
}

func (c *tokenCache) setLimit(bytes int64) {
	bytes = min(bytes, resources.HeapLimit()/cacheShare, maxCacheBytes)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.limit = bytes
	c.evict()
}

func (c *tokenCache) size() int64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.bytes
}

// get returns the token with the given text, or nil if it is not cached or no longer valid.
func (c *tokenCache) get(text string) *Token {
	c.mu.RLock()
	t := c.tokens[text]
	c.mu.RUnlock()
	if t == nil || !t.ValidAt(time.Now()) {
		return nil
	}
	return t
}

func (c *tokenCache) add(text string, t *Token) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.remove(text)
	c.bytes += footprint(text, t)
	c.evict()
	c.tokens[strings.Clone(text)] = t // The text may be a part of a much longer URL.
}

// evict removes the invalid tokens of a random sample, and as many other tokens as the limit requires.
func (c *tokenCache) evict() {
	now, sampled := time.Now(), 0
	for text, t := range c.tokens {
		if c.bytes > c.limit || !t.ValidAt(now) {
			c.remove(text)
		}
		sampled++
		if sampled >= cacheSamples && c.bytes <= c.limit {
			return
		}
	}
}

func (c *tokenCache) remove(text string) {
	if t := c.tokens[text]; t != nil {
		c.bytes -= footprint(text, t)
		delete(c.tokens, text)
	}
}

// footprint estimates the memory of a cached token in bytes. TestFootprint compares it with the heap.
func footprint(text string, t *Token) int64 {
	const (
		perToken      = 768
		perPattern    = 256
		perStatement  = 512
		perParam      = 128
		perRule       = 512
		perFilterByte = 20
	)
	n := perToken + 2*len(text) + perPattern*(len(t.read)+len(t.write)) + perStatement*len(t.statements)
	if t.set != nil {
		n += perParam * len(t.set.params)
	}
	for _, r := range t.rules {
		n += perRule + perFilterByte*r.readableBytes
	}
	return int64(n)
}
