package engine

import (
	"syscall"

	"github.com/ncruces/go-sqlite3"
)

// The engine's built-in stack of 64 KiB is too small for SQLite's limits, so each connection allocates a
// larger stack in the engine's heap. Views can nest without limit, so protected guard pages below the stack
// turn an overflow into a fault, which the caller recovers from. The guard area is large, because a stack
// frame that does not touch all of its memory could skip over a small area.
const (
	stackBytes = 1 << 20
	// stackReserve is extra stack space that is used only while cost limits are lifted. See UseStackReserve.
	stackReserve = stackBytes
	guardBytes   = 1 << 20
	stackAlign   = 64 << 10 // the largest page size of an operating system
	// StackSpace is the total address space reserved for the stack, most of which is never touched. It
	// includes readable padding before the guard pages. The engine reads past the end of a string when it
	// searches for the terminator, and must not hit a guard page in doing so.
	StackSpace = stackAlign + guardBytes + stackBytes + stackReserve
)

// EnlargeStack allocates the larger stack and switches to it. The engine must be idle.
func (h *Host) EnlargeStack() error {
	at := uint32(h.env.Xmemalign(stackAlign, StackSpace))
	if at == 0 {
		return sqlite3.NOMEM
	}
	if err := syscall.Mprotect(h.env.Buf[at+stackAlign:][:guardBytes], syscall.PROT_NONE); err != nil {
		return err
	}
	h.otherStack = int32(at + StackSpace - stackReserve)
	h.SwapStacks()
	return nil
}

// SwapStacks switches between the larger stack and the engine's built-in stack. The engine must be idle.
func (h *Host) SwapStacks() {
	pointer := h.env.X__stack_pointer()
	*pointer, h.otherStack = h.otherStack, *pointer
}

// UseStackReserve doubles the larger stack until restore is called. The engine must be idle at both times, and restore
// may be called after Free.
func (h *Host) UseStackReserve() (restore func()) {
	pointer := h.env.X__stack_pointer()
	*pointer += stackReserve
	return func() { *pointer -= stackReserve }
}
