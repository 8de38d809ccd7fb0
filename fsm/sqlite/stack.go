package sqlite

import (
	"syscall"

	"github.com/ncruces/go-sqlite3"
)

// The engine's own stack has 64 KiB, which is too small for SQLite's limits. Each connection gets a larger
// one in the engine's heap. Views nest without a limit, so pages below it that fault stop an overflow; see
// guardEngine. They are many, because a frame need not touch its memory.
const (
	stackBytes = 1 << 20
	// stackReserve lies above the stack, and only approved records use it.
	stackReserve = stackBytes
	guardBytes   = 1 << 20
	stackAlign   = 64 << 10 // the largest page size
	// stackSpace is the address space, of which a connection uses little. It begins with padding, because
	// the search for the end of a string reads beyond it.
	stackSpace = stackAlign + guardBytes + stackBytes + stackReserve

	// maxDepth is the maximum depth of an expression, and maxShallowDepth that on the engine's own stack.
	maxDepth        = 1000
	maxShallowDepth = 200
)

// formatDeepStack is the format from which records run on the larger stack.
const formatDeepStack = 8

// enlargeStack moves the stack of an idle engine.
func (h *host) enlargeStack() error {
	at := uint32(h.env.Xmemalign(stackAlign, stackSpace))
	if at == 0 {
		return sqlite3.NOMEM
	}
	if err := syscall.Mprotect(h.env.Buf[at+stackAlign:][:guardBytes], syscall.PROT_NONE); err != nil {
		return err
	}
	h.otherStack = int32(at + stackSpace - stackReserve)
	h.swapStacks()
	return nil
}

func (h *host) swapStacks() {
	pointer := h.env.X__stack_pointer()
	*pointer, h.otherStack = h.otherStack, *pointer
}

// useShallowStack returns to the engine's own stack and its limit, until restore is called.
func (c *conn) useShallowStack() (restore func()) {
	c.db.Limit(sqlite3.LIMIT_EXPR_DEPTH, maxShallowDepth)
	c.host.swapStacks()
	return func() {
		c.host.swapStacks()
		c.db.Limit(sqlite3.LIMIT_EXPR_DEPTH, maxDepth)
	}
}

// memory returns how many bytes the engine of a connection holds.
func (c *conn) memory() int64 { return int64(len(c.host.env.Buf)) - stackSpace }
