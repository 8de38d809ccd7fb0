package machine

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/failpoint"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// RequireWhole forces all snapshots to be whole until release is called. A whole snapshot is meant for other
// nodes; see StateMachine.Snapshot. RequireWhole may be called from any goroutine.
func (m *Machine) RequireWhole() (release func()) {
	m.whole.Add(1)
	return func() { m.whole.Add(-1) }
}

// Snapshot implements raft.FSM.
func (m *Machine) Snapshot() (raft.FSMSnapshot, error) {
	if m.failed || m.skipped {
		return nil, ErrFailed
	}
	_, whole := m.sm.SnapshotCost()
	whole = whole || m.whole.Load() > 0
	persist, release, err := m.sm.Snapshot(whole)
	if err != nil {
		return nil, err
	}
	header := snapshotHeader{cluster: m.cluster, at: m.Applied.Position(), sessions: m.Sessions.Freeze()}
	return &frozen{
		header: header, whole: whole, persist: persist, release: release,
		end: m.Backlog.begin(), failpoint: m.cfg.Failpoint,
	}, nil
}

// WriteSnapshot writes a snapshot of the current state to s without involving raft. The index, term and
// configuration of the snapshot are taken from meta.
func (m *Machine) WriteSnapshot(s raft.SnapshotStore, meta *raft.SnapshotMeta) (id string, err error) {
	frozen, err := m.Snapshot()
	if err != nil {
		return "", err
	}
	defer frozen.Release()
	sink, err := s.Create(meta.Version, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, nil)
	if err != nil {
		return "", err
	}
	return sink.ID(), frozen.Persist(sink)
}

// Restore implements raft.FSM. Raft calls it at startup, and when the leader installs a snapshot on this
// node. It refuses a snapshot that is older than the applied state.
func (m *Machine) Restore(rc io.ReadCloser) error {
	m.busySince.Store(new(time.Now()))
	defer m.busySince.Store(nil)
	m.restoreErr = m.restore(rc)
	if m.restoreErr == nil {
		m.cfg.Failpoint.Pass(failpoint.Point{Name: failpoint.AfterRestore, Index: m.Applied.Index()})
	}
	return m.restoreErr
}

// RestoreError returns the error of the last Restore, which raft only logs.
func (m *Machine) RestoreError() error { return m.restoreErr }

func (m *Machine) restore(rc io.ReadCloser) error {
	defer rc.Close()
	content := storage.Unwrap(rc)
	// The header has no checksum of its own, so verify the file that contains it.
	if files, ok := content.(storage.Files); ok {
		if err := files.VerifyFirst(); err != nil {
			return err
		}
	}
	h, err := readSnapshotHeader(content)
	if err != nil {
		return err
	}
	m.cfg.Failpoint.Pass(failpoint.Point{Name: failpoint.BeforeRestore, Index: h.at.Index})
	if applied := m.Applied.Index(); h.at.Index < applied {
		return fmt.Errorf("the snapshot is of entry %d, and entry %d is applied", h.at.Index, applied)
	}
	if m.cfg.FirstIndex > h.at.Index+1 {
		return fmt.Errorf("%w: the log begins at entry %d, the snapshot is of %d",
			storage.ErrDamaged, m.cfg.FirstIndex, h.at.Index)
	}
	if m.cluster.Known() && m.cluster != h.cluster {
		return fmt.Errorf("the snapshot belongs to cluster %s, but this node to cluster %s", h.cluster, m.cluster)
	}
	if m.cfg.BeforeRestore != nil {
		m.cfg.BeforeRestore()
	}
	if err := m.sm.Restore(content); err != nil {
		return err
	}
	if m.cluster != h.cluster {
		if err := m.adopt(h.cluster); err != nil {
			return err
		}
	}
	m.Sessions.Restore(h.sessions)
	m.Backlog.restored()
	m.skipped = false
	if m.cfg.OnRestore != nil {
		err = m.cfg.OnRestore(h.at.Index)
	}
	m.Applied.advance(h.at)
	return err
}

// frozen is a point-in-time state that is waiting to be written. It implements raft.FSMSnapshot.
type frozen struct {
	header  snapshotHeader
	whole   bool
	persist func(w io.Writer, attach func(f *os.File, size int64) error) error
	release func()
	end     func(written bool)
	written bool

	failpoint failpoint.Hook
}

// attacher is implemented by the snapshot sinks of package storage.
type attacher interface {
	Attach(f *os.File, size int64) error
	Private()
	Index() uint64
}

// Persist implements raft.FSMSnapshot. It runs concurrently with ApplyBatch.
func (f *frozen) Persist(sink raft.SnapshotSink) error {
	a, ok := sink.(attacher)
	if !ok { // An in-memory node discards the snapshot, which raft takes only to truncate its log.
		f.written = true
		return sink.Close()
	}
	if !f.whole {
		a.Private()
	}
	err := f.failpoint.Try(failpoint.Point{Name: failpoint.BeforePersist, Index: a.Index()})
	if a.Index() != f.header.at.Index { // A mismatch would make a restart replay from the wrong entry.
		err = fmt.Errorf("the snapshot of entry %d has the state of entry %d", a.Index(), f.header.at.Index)
	}
	if err == nil {
		err = f.header.write(sink)
	}
	if err == nil {
		err = f.persist(sink, a.Attach)
	}
	if err != nil {
		return errors.Join(err, sink.Cancel())
	}
	err = sink.Close()
	f.written = err == nil
	return err
}

// Release implements raft.FSMSnapshot. It is called after Persist, or instead of it.
func (f *frozen) Release() {
	f.end(f.written)
	f.release()
}
