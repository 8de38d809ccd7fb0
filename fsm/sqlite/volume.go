package sqlite

import (
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// The database may have a volume of its own; see Config.Volume. A lack of space there must affect only SQL, and the
// volume may be too small for a reserve that covers all the requests in flight. While it is tight, the store therefore
// accounts for each write:
//
//   - The leader runs every request in a Lane, whose diskGuard refuses what does not fit.
//   - Before an entry, apply waits for room for what another node has accepted.
//   - The WAL is kept short.

const (
	// volumeStep is how many bytes may be written between two measurements of the volume.
	volumeStep = 64 << 10
	// roomPoll is how often apply measures a disk while it waits for room.
	roomPoll = 100 * time.Millisecond
)

// relieveVolume empties a long WAL on a tight volume, if the checkpoint fits once the unused end of the WAL is gone.
// No write lacks room yet, so it does not ask readers to give way. The writer must be free. An error is fatal.
func (s *Store) relieveVolume() error {
	if s.w == nil || !s.Usage.VolumeIsTight(0) {
		return nil
	}
	v, wal := s.Usage.MeasureVolume(), s.Usage.WALBytes()
	if wal <= v.Reserve()/2 || v.Available()+wal-s.w.walBytes() < 0 {
		return nil
	}
	s.WAL.mu.Lock()
	defer s.WAL.mu.Unlock()
	return s.fatal(s.WAL.truncate(s.w))
}

// AwaitVolume is called before an entry with the given schedule. If the leader had room for quick requests and this
// node has none, it waits for the readers of the WAL, which cannot be emptied once the entry has begun. An error
// other than ErrInterrupted is fatal.
func (s *Store) AwaitVolume(schedule record.Schedule) error {
	writes := func(r record.ScheduledRequest) bool { return r.Verdict == record.VerdictKept }
	if s.w == nil || !s.writerIsFree() || !slices.ContainsFunc(schedule, writes) {
		return nil
	}
	defer s.Usage.AwaitsVolume.Store(false)
	// Without a WAL, there is nothing left to wait for, so the entry may use the reserve.
	fits := func() bool {
		v := s.Usage.MeasureVolume()
		return v.Check(0, false) == nil || s.Usage.WALBytes() == 0 && v.Check(0, true) == nil
	}
	for !fits() {
		if err := s.WAL.empty(s.w); err != nil || fits() {
			return s.fatal(err)
		}
		s.Usage.AwaitsVolume.Store(true)
		s.Queries.revokePins() // No transaction can end and release its Pin while apply waits here.
		if err := s.waits.sleep(roomPoll); err != nil {
			return err
		}
	}
	return nil
}

// vacuumPages returns how many pages one step of a vacuum may remove. Each can add four pages to the WAL, and a step
// leaves half of the free space of a volume.
func (w *writer) vacuumPages() int64 {
	return min(stepPages, w.usage.ProbeVolume().Free/2/(4*pageSize))
}

// allowsOnVolume is called before each write, and reports whether the volume, if there is one, has room for it.
func (g *diskGuard) allowsOnVolume(bytes int) bool {
	g.unmeasured += bytes
	if !g.w.usage.HasVolume() || g.unmeasured < volumeStep {
		return true
	}
	g.unmeasured = 0
	g.checkVolume()
	return !g.volumeFull
}

// checkVolume records a refusal unless the volume has room for the next writes, and for the checkpoint.
func (g *diskGuard) checkVolume() {
	if g.refused != nil {
		return
	}
	g.noteWAL()
	frees := g.lane.approved || g.step.Op != record.StepExec || record.FreesSpace(g.step.Exec)
	needed := volumeStep + g.w.checkpointBytes()
	if g.w.usage.ProbeVolume().Check(needed, frees) == nil {
		return
	}
	g.w.trimWAL()
	if f := g.w.usage.ProbeVolume().Check(needed, frees); f != nil {
		g.refused = fault.New(fault.InsufficientStorage, "the statement does not fit: %s", f.Message)
		g.volumeFull = true
	}
}

// mayOverflowVolume reports whether the changed pages in the cache might not fit on the volume. They must then be
// written while the guard can still refuse the step.
func (g *diskGuard) mayOverflowVolume() bool {
	return g.w.usage.MeasureVolumeWith(g.w.checkpointBytes).Check(g.w.c.host.Memory(), false) != nil
}
