package fsm

import "fmt"

// StartEpoch starts a new range of offsets after a backup was restored. offset must be at least as high as
// all offsets and revisions that the original cluster issued after the restore point, so that none is
// reused. The event log restarts after offset, and a stream that resumes at an older offset is told that it
// has missed events. SQL that was open or waiting at the restore point has no effect. StartEpoch must be
// called by the applying goroutine.
func (f *FSM) StartEpoch(offset uint64) error {
	f.writer.lock()
	defer f.writer.unlock()
	if f.failed != nil {
		return f.failed
	}
	if err := f.startStores(); err != nil {
		return err
	}
	if offset <= f.view.Offset {
		return fmt.Errorf("fsm: cannot start an epoch at offset %d: the store is already at %d", offset, f.view.Offset)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.events.StartEpoch(offset); err != nil {
		f.failed = fmt.Errorf("start an epoch: %w", err)
		return f.failed
	}
	if f.failed = f.sql.Reset(f.format); f.failed != nil {
		return f.failed
	}
	f.view.Offset = offset
	f.agreement.stamp.Offset, f.agreement.verified = offset, offset
	f.setEpoch(offset)
	f.notify()
	return nil
}

// setEpoch records the offset at which the store resumed after the latest restore of a backup. It is called
// with mu held.
func (f *FSM) setEpoch(offset uint64) {
	f.view.Epoch, f.change.Epoch = offset, offset
	f.events.SetEpoch(offset)
}
