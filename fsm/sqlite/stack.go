package sqlite

import (
	"syscall"

	"github.com/ncruces/go-sqlite3"
)

// The engine's built-in stack of 64 KiB is too small for SQLite's limits, so each connection allocates a
// larger stack in the engine's heap. Views can nest without limit, so protected guard pages below the stack
// turn an overflow into a fault; see guardEngine. The guard area is large, because a stack frame that does
// not touch all of its memory could skip over a small area.
const (
	stackBytes = 1 << 20
	// stackReserve is extra stack space that is used only while cost limits are lifted. See
	// writer.liftLimits.
	stackReserve = stackBytes
	guardBytes   = 1 << 20
	stackAlign   = 64 << 10 // the largest page size of an operating system
	// stackSpace is the total address space reserved for the stack, most of which is never touched. It
	// includes readable padding before the guard pages. The engine reads past the end of a string when it
	// searches for the terminator, and must not hit a guard page in doing so.
	stackSpace = stackAlign + guardBytes + stackBytes + stackReserve

	// maxDepth is the maximum depth of an expression. maxShallowDepth replaces it on the engine's small
	// built-in stack.
	maxDepth        = 1000
	maxShallowDepth = 200
)

// enlargeStack allocates the larger stack and switches to it. The engine must be idle.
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

// useShallowStack switches to the engine's small built-in stack and to maxShallowDepth, until restore is
// called.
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
