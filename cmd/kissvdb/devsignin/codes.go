package devsignin

import (
	"crypto/rand"
	"slices"
	"sync"
	"time"
)

const (
	codeLifetime = 10 * time.Minute
	// maxCodes limits the codes that await their exchange. A further code replaces the oldest.
	maxCodes = 256
)

// A grant is a sign-in whose code has not been exchanged for tokens.
type grant struct {
	user                          user
	redirectURI, challenge, nonce string

	code    string
	expires time.Time
}

// codes holds grants. It is safe for concurrent use.
type codes struct {
	mu     sync.Mutex
	grants []grant // the oldest first
}

// add stores a grant, and returns its code.
func (c *codes) add(g grant) string {
	g.code, g.expires = rand.Text(), time.Now().Add(codeLifetime)
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.grants) == maxCodes {
		c.grants = slices.Delete(c.grants, 0, 1)
	}
	c.grants = append(c.grants, g)
	return g.code
}

// take removes the grant with the given code, and reports whether it was valid.
func (c *codes) take(code string) (grant, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.IndexFunc(c.grants, func(g grant) bool { return g.code == code })
	if i < 0 {
		return grant{}, false
	}
	g := c.grants[i]
	c.grants = slices.Delete(c.grants, i, i+1)
	return g, time.Now().Before(g.expires)
}
