package sqlite

import (
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/internal/task"
)

// The database may have a volume of its own; see Config.Volume. A lack of space there must affect only SQL, and the
// volume may be too small for a reserve that covers all the requests in flight. While it is tight, the store therefore
// accounts for each write:
//
//   - The leader runs every request in a Lane, whose diskGuard refuses what does not fit.
//   - Apply waits for room for what another node has accepted.
//   - The WAL is kept short.

const (
	// quickBytes is a generous estimate of how much of the database the quick requests of an entry overwrite.
	quickBytes = 16 << 20
	// volumeStep is how many bytes may be written between two measurements of the volume.
	volumeStep = 64 << 10
	// volumePoll is how often apply measures the volume while it waits for room.
	volumePoll = 100 * time.Millisecond
)

// HasVolume reports whether the database is on another file system than the data directory.
func (s *Store) HasVolume() bool { return s.location.volume != nil }

// Volume measures the volume of the database, and returns the zero value unless HasVolume is true. The WAL counts as
// free space, because it gives way to a statement that needs the room. Volume is safe for concurrent use.
func (s *Store) Volume() space.Volume {
	if !s.HasVolume() {
		return space.Volume{}
	}
	v := s.measureVolume()
	if v.Check(0, true) == nil { // Even a statement that is refused needs room for its result.
		v.Free += s.WALBytes()
	}
	return v
}

// AwaitsVolume reports whether apply is waiting for room on the volume. It is safe for concurrent use.
func (s *Store) AwaitsVolume() bool { return s.awaitsVolume.Load() }

func (s *Store) measureVolume() space.Volume {
	owed := s.checkpointDebt()
	v := s.location.volume()
	v.Owed = owed
	return v
}

// volumeIsTight reports whether an entry that adds the given number of pages could reach the reserve of the volume.
// Each new page takes space both in the WAL and in the database file.
func (s *Store) volumeIsTight(pages int64) bool {
	if !s.HasVolume() {
		return false
	}
	v := s.measureVolume()
	return v.Available() < v.Reserve()+quickBytes+2*max(pages, 0)*pageSize
}

// walCrowdsVolume reports whether a WAL with the given number of pages takes space that the volume lacks.
func (s *Store) walCrowdsVolume(pages int64) bool {
	if !s.HasVolume() {
		return false
	}
	v := s.measureVolume()
	return v.Low() && pages*pageSize > v.Reserve()/2
}

// relieveVolume empties a long WAL on a tight volume, if the checkpoint fits once the unused end of the WAL is gone.
// The writer must be free. An error is fatal.
func (s *Store) relieveVolume() error {
	if s.w == nil || !s.volumeIsTight(0) {
		return nil
	}
	if v := s.measureVolume(); s.WALBytes() <= v.Reserve()/2 || v.Available()+s.WALBytes()-s.w.walBytes() < 0 {
		return nil
	}
	return s.fatal(s.emptyWAL())
}

// AwaitVolume is called before an entry with the given schedule. If the leader had room for quick requests and this
// node has none, it waits for the readers of the WAL, which cannot be emptied once the entry has begun. An error is
// fatal.
func (s *Store) AwaitVolume(schedule record.Schedule) error {
	writes := func(t record.Turn) bool { return t.Verdict == record.VerdictKept }
	if !s.HasVolume() || s.w == nil || !s.writerIsFree() || !slices.ContainsFunc(schedule, writes) {
		return nil
	}
	defer s.awaitsVolume.Store(false)
	// Without a WAL, there is nothing left to wait for, so the entry may use the reserve.
	fits := func() bool { return s.measureVolume().Check(0, s.WALBytes() == 0) == nil }
	for !fits() {
		if err := s.emptyWAL(); err != nil || fits() {
			return s.fatal(err)
		}
		s.awaitsVolume.Store(true)
		s.readers.revokePins() // No transaction can end and release its Pin while apply waits here.
		if !task.Sleep(s.waiting, volumePoll) {
			return errStopped
		}
	}
	return nil
}

// spillToVolume writes the pages of the current entry to the WAL if the volume is tight. Unlike the commit, which
// excludes readers, it can wait for room. An error is fatal.
func (s *Store) spillToVolume() error {
	if !s.HasVolume() || !s.volumeIsTight(s.w.growth.pages()) {
		return nil
	}
	defer s.writePatiently()()
	return s.fatal(s.w.spill())
}

// writePatiently makes each write of the writer wait for room on the volume, until end or StopWaiting is called.
func (s *Store) writePatiently() (end func()) {
	host := s.w.c.host
	host.BeforeWrite = func(int) {
		for s.location.volume().Free < 2*volumeStep && task.Sleep(s.waiting, volumePoll) {
			s.awaitsVolume.Store(true)
		}
		s.awaitsVolume.Store(false)
	}
	return func() { host.BeforeWrite = nil }
}

// vacuumPages returns how many pages one step of a vacuum may remove. Each can add four pages to the WAL, and a step
// leaves half of the free space of a volume.
func (loc *location) vacuumPages() int64 {
	if loc.volume == nil {
		return stepPages
	}
	return min(stepPages, loc.volume().Free/2/(4*pageSize))
}

// allowsOnVolume is called before each write, and reports whether the volume, if there is one, has room for it.
func (g *diskGuard) allowsOnVolume(bytes int) bool {
	g.unmeasured += bytes
	if g.w.location.volume == nil || g.unmeasured < volumeStep {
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
	if g.w.location.volume().Check(needed, frees) == nil {
		return
	}
	g.w.trimWAL()
	if f := g.w.location.volume().Check(needed, frees); f != nil {
		g.refused = fault.New(fault.InsufficientStorage, "the statement does not fit: %s", f.Message)
		g.volumeFull = true
	}
}

// mayOverflowVolume reports whether the changed pages in the cache might not fit on the volume. They must then be
// written while the guard can still refuse the step.
func (g *diskGuard) mayOverflowVolume() bool {
	loc := &g.w.location
	return loc.volume != nil && loc.volume().Check(g.w.c.host.Memory()+g.w.checkpointBytes(), false) != nil
}

// checkRoom is like space.Account.Check for the disk that holds the database file.
func (loc *location) checkRoom(bytes int64, frees bool) error {
	if loc.volume == nil {
		return loc.space.Check(bytes, frees)
	}
	if f := loc.volume().Check(bytes, frees); f != nil {
		return f
	}
	return nil
}

// VolumeCapacity returns the size of the largest database that could replace this one on its volume. HasVolume must be
// true. VolumeCapacity is safe for concurrent use.
func (s *Store) VolumeCapacity() int64 {
	v := s.location.volume()
	for _, suffix := range []string{"", "-wal", quarantineSuffix, quarantineSuffix + "-wal"} {
		v.Free += allocatedOnDisk(s.location.path + suffix)
	}
	return v.Free - v.Reserve()/4
}
