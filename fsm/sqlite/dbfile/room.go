package dbfile

import (
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/space"
)

const (
	// MaxPinnedPages is how many pages the WAL may grow by while a reader prevents it from restarting.
	MaxPinnedPages = 4 << 30 / PageSize
	// pinMargin is the free disk space, on top of the reserve, that is required to keep old versions of the database
	// readable. The WAL cannot restart while such versions are kept, so it keeps growing.
	pinMargin = 32 << 20
	// minorBytes is the space that a reader may hold even on a short disk, unless the reserve is small too.
	minorBytes = 4 << 20
	// quickBytes is a generous estimate of how much of the database the quick requests of an entry overwrite.
	quickBytes = 16 << 20
)

// HasVolume reports whether the database is on another file system than the data directory.
func (u *Usage) HasVolume() bool { return u.volume != nil }

// OnDataDisk returns how many of the given bytes of the database and its WAL are on the disk of the data directory.
func (u *Usage) OnDataDisk(bytes int64) int64 {
	if u.HasVolume() {
		return 0
	}
	return bytes
}

// MeasureVolumeWith measures the database's volume, and calls owed for its debt. A database without a volume gets
// unlimited space and no reserve, so that all checks of the result pass.
func (u *Usage) MeasureVolumeWith(owed func() int64) space.Volume {
	if !u.HasVolume() {
		return space.Volume{Free: space.Unlimited}
	}
	debt := owed() // The debt is read first, so that bytes which are being written count twice rather than not at all.
	v := u.volume()
	v.Owed = debt
	return v
}

// MeasureVolume is MeasureVolumeWith for the debt of the next checkpoint.
func (u *Usage) MeasureVolume() space.Volume { return u.MeasureVolumeWith(u.checkpointDebt) }

// ProbeVolume is MeasureVolumeWith for no debt.
func (u *Usage) ProbeVolume() space.Volume { return u.MeasureVolumeWith(func() int64 { return 0 }) }

// Volume is like MeasureVolume, but counts the WAL as free space, because it gives way to a statement that needs the room.
func (u *Usage) Volume() space.Volume {
	v := u.MeasureVolume()
	if u.HasVolume() && v.Check(0, true) == nil { // Even a statement that is refused needs room for its result.
		v.Free += u.WALBytes()
	}
	return v
}

// VolumeIsTight reports whether an entry that adds the given number of pages could reach the reserve of the volume.
// Each new page takes space both in the WAL and in the database file.
func (u *Usage) VolumeIsTight(pages int64) bool {
	v := u.MeasureVolume()
	return v.Available() < v.Reserve()+quickBytes+2*max(pages, 0)*PageSize
}

// CheckRoom is like space.Account.Check for the disk that holds the database file.
func (u *Usage) CheckRoom(bytes int64, frees bool) error {
	if !u.HasVolume() {
		return u.Space.Check(bytes, frees)
	}
	if f := u.volume().Check(bytes, frees); f != nil {
		return f
	}
	return nil
}

// VolumeCapacity returns the size of the largest database that could replace this one on its volume.
func (u *Usage) VolumeCapacity() int64 {
	v := u.ProbeVolume()
	for _, suffix := range []string{"", "-wal", quarantineSuffix, quarantineSuffix + "-wal"} {
		v.Free += AllocatedOnDisk(u.loc.Path + suffix)
	}
	return v.Free - v.Reserve()/4
}

// DiskIsShort reports whether the disk that holds the database file is nearly full.
func (u *Usage) DiskIsShort() bool {
	if u.HasVolume() {
		return u.VolumeIsTight(0)
	}
	return u.loc.Path != "" && u.Space.NeedsCleanup()
}

// PinsFillDisk reports whether all Pins should be released to save disk space, because the WAL keeps
// growing while any Pin exists. The result is true if the WAL is too long, or if it leaves so little disk
// space that the node is about to refuse all writes.
func (u *Usage) PinsFillDisk() bool {
	wal, v := u.WALPages()*PageSize, u.MeasureVolume()
	fillsVolume := v.Low() && wal > v.Reserve()/2
	fillsDataDisk := u.OnDataDisk(wal) > RestartPages*PageSize && u.Space.Check(pinMargin, false) != nil
	return wal > MaxPinnedPages*PageSize || fillsVolume || fillsDataDisk
}

// measureDisk measures the disk that holds the database, whichever kind it is.
func (u *Usage) measureDisk() space.Volume {
	if u.HasVolume() || u.loc.Path == "" {
		return u.MeasureVolume()
	}
	u.Space.Refresh()
	return space.Volume{Free: u.Space.Free(), Owed: u.Space.Owed(), Total: space.Unlimited}
}

// crowds reports whether a reader that holds the given bytes leaves too little space above the reserve of v.
func crowds(v space.Volume, held int64) bool {
	return v.Available() < v.Reserve()+min(held, v.Reserve()/2, pinMargin)
}

// ReaderFillsDisk reports whether a long reader must end, so that the WAL and the free pages return their space.
// outdated is true if there was a commit since the reader began, and demanded if a write has just lacked room.
func (u *Usage) ReaderFillsDisk(outdated, demanded bool) bool {
	v, held := u.measureDisk(), u.WALPages()*PageSize
	if held == 0 || v.Free+u.WALBytes()-held < u.checkpointDebt() { // The WAL would stay without the reader.
		return false
	}
	if outdated {
		held += u.UnusedBytes()
	}
	return u.AwaitsVolume.Load() || held > min(minorBytes, v.Reserve()/8) && (demanded || crowds(v, held))
}

// ScratchFillsDisk reports whether writes are about to be refused only because of a query's temporary files.
func (u *Usage) ScratchFillsDisk(held int64) bool { return u.scratchFills(u.measureDisk(), held) }

func (u *Usage) scratchFills(v space.Volume, held int64) bool {
	return held > 0 && crowds(v, held) && (u.AwaitsVolume.Load() || v.Available()+held+u.WALBytes() >= v.Reserve())
}

// CheckScratch returns an error unless a query that holds temporary files on the volume may write more bytes to them.
// The query may use the reserve only if writes are refused anyway.
func (u *Usage) CheckScratch(held, more int64) error {
	if v := u.MeasureVolume(); u.scratchFills(v, held) || u.ProbeVolume().Check(more, true) != nil {
		return fault.New(fault.InsufficientStorage,
			"the disk of the SQL database has %d MiB free and keeps %d MiB for writes, which leaves no room for the "+
				"query's temporary files: add an index that avoids the sort, or use a larger disk",
			v.Free>>20, v.Reserve()>>20)
	}
	return nil
}
