package engine

import (
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/ncruces/go-sqlite3"
)

// SQLite notices an interrupt only between the steps of a statement. A single call of a function or of a virtual table
// can take hours, and so can the compiler. Halt stops all of them alike, by taking the engine's memory away.

// mapping is the address space of the engine's memory, which never moves. It is safe for concurrent use.
type mapping struct {
	halted atomic.Bool

	mu    sync.Mutex
	bytes []byte // nil once the memory is freed
}

func (m *mapping) set(bytes []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.bytes = bytes
}

// Halt makes every further access to the engine's memory fault. It may be called from any goroutine, but only while the
// goroutine that uses the connection recovers from faults; see debug.SetPanicOnFault. Afterwards, only Free may be
// called. To the files and to other connections, that is the same as the crash of a process.
//
// A hook must therefore not pass the engine's memory to code in which Go cannot recover from a fault, such as the vDSO,
// and must release its locks with defer.
func (h *Host) Halt() {
	m := &h.mapping
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.bytes != nil {
		m.halted.Store(true)
		_ = syscall.Mprotect(m.bytes, syscall.PROT_NONE) // After a failure, the caller may try again.
	}
}

// IsHalted reports whether Halt has been called.
func (h *Host) IsHalted() bool { return h.mapping.halted.Load() }

// pollsPerYield is how often the engine asks for an interrupt before it lets other goroutines run.
const pollsPerYield = 16

// yielding replaces the driver's progress handler by a handler that calls h.Yield. It returns nil for other functions.
func (h *Host) yielding(name string, _ any) any {
	if name != "_go_progress_handler" {
		return nil
	}
	db, polls := h.env.DB.(*sqlite3.Conn), 0
	return func(int32) (interrupt int32) {
		switch polls++; {
		case polls%pollsPerYield != 0:
		case h.Yield != nil:
			h.Yield()
		default:
			runtime.Gosched()
		}
		if db.GetInterrupt().Err() != nil {
			return 1
		}
		return 0
	}
}

// CurrentCall returns a number that identifies the running call of an SQL function or the running search of a virtual
// table, or 0 if there is none. It needs h.TracksCalls, and may be called from any goroutine.
func (h *Host) CurrentCall() uint64 { return h.currentCall.Load() }

// enterCall notes the start of a call. Calls can nest, so the result must be passed to leaveCall.
func (h *Host) enterCall() (outer uint64) {
	if !h.TracksCalls {
		return 0
	}
	h.calls++
	return h.currentCall.Swap(h.calls)
}

func (h *Host) leaveCall(outer uint64) {
	if h.TracksCalls {
		h.currentCall.Store(outer)
	}
}

// trackingSearches wraps the methods with which virtual tables find rows, so that CurrentCall notices them. It returns nil
// for other functions.
func (h *Host) trackingSearches(name string, entry any) any {
	switch name {
	case "_fts5FilterMethod", "_fts5VocabFilterMethod", "_rtreeFilter", "_geopolyFilter":
		call := entry.(func(int32, int32, int32, int32, int32) int32)
		return func(cursor, plan, text, n, args int32) int32 {
			outer := h.enterCall()
			rc := call(cursor, plan, text, n, args)
			h.leaveCall(outer)
			return rc
		}
	case "_fts5NextMethod", "_fts5VocabNextMethod", "_rtreeNext", "_jsonEachNext":
		call := entry.(func(int32) int32)
		return func(cursor int32) int32 {
			outer := h.enterCall()
			rc := call(cursor)
			h.leaveCall(outer)
			return rc
		}
	case "_fts5ColumnMethod", "_jsonEachColumn":
		call := entry.(func(int32, int32, int32) int32)
		return func(cursor, ctx, column int32) int32 {
			outer := h.enterCall()
			rc := call(cursor, ctx, column)
			h.leaveCall(outer)
			return rc
		}
	}
	return nil
}
