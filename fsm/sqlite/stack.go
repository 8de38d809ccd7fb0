package sqlite

import "github.com/ncruces/go-sqlite3"

const (
	// maxDepth is the maximum depth of an expression. maxShallowDepth replaces it on the engine's small
	// built-in stack.
	maxDepth        = 1000
	maxShallowDepth = 200
)

// useShallowStack switches to the engine's small built-in stack and to maxShallowDepth, until restore is
// called.
func (c *conn) useShallowStack() (restore func()) {
	c.db.Limit(sqlite3.LIMIT_EXPR_DEPTH, maxShallowDepth)
	c.host.SwapStacks()
	return func() {
		c.host.SwapStacks()
		c.db.Limit(sqlite3.LIMIT_EXPR_DEPTH, maxDepth)
	}
}
