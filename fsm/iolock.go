package fsm

// ioLock is a mutex that may be held during I/O. It is a channel because the clock of a simulation does not
// advance while a goroutine waits for a sync.Mutex.
type ioLock chan struct{}

func newIOLock() ioLock { return make(ioLock, 1) }

func (l ioLock) lock()   { l <- struct{}{} }
func (l ioLock) unlock() { <-l }
