package dbfile

import "github.com/kissvdb/kissvdb/internal/space"

const (
	// MaxPinnedPages is how many pages the WAL may grow by while a reader prevents it from restarting.
	MaxPinnedPages = 4 << 30 / PageSize
	// pinMargin is the free disk space, on top of the reserve, that is required to keep old versions of the database
	// readable. The WAL cannot restart while such versions are kept, so it keeps growing.
	pinMargin = 32 << 20
	// quickBytes is a generous estimate of how much of the database the quick requests of an entry overwrite.
	quickBytes = 16 << 20
)

// HasVolume reports whether the database is on another file system than the data directory.
func (u *Usage) HasVolume() bool { return u.volume != nil }

// Volume measures the volume of the database, and returns the zero value unless HasVolume is true. The WAL counts as
// free space, because it gives way to a statement that needs the room.
func (u *Usage) Volume() space.Volume {
	if !u.HasVolume() {
		return space.Volume{}
	}
	v := u.MeasureVolume()
	if v.Check(0, true) == nil { // Even a statement that is refused needs room for its result.
		v.Free += u.WALBytes()
	}
	return v
}

// ProbeVolume returns the size and the free space of the volume. HasVolume must be true.
func (u *Usage) ProbeVolume() space.Volume { return u.volume() }

// MeasureVolume is like ProbeVolume, but also reports what the next checkpoint needs.
func (u *Usage) MeasureVolume() space.Volume {
	owed := u.checkpointDebt()
	v := u.volume()
	v.Owed = owed
	return v
}

// VolumeIsTight reports whether an entry that adds the given number of pages could reach the reserve of the volume.
// Each new page takes space both in the WAL and in the database file.
func (u *Usage) VolumeIsTight(pages int64) bool {
	if !u.HasVolume() {
		return false
	}
	v := u.MeasureVolume()
	return v.Available() < v.Reserve()+quickBytes+2*max(pages, 0)*PageSize
}

// walCrowdsVolume reports whether a WAL with the given number of pages takes space that the volume lacks.
func (u *Usage) walCrowdsVolume(pages int64) bool {
	if !u.HasVolume() {
		return false
	}
	v := u.MeasureVolume()
	return v.Low() && pages*PageSize > v.Reserve()/2
}

// CheckRoom is like space.Account.Check for the disk that holds the database file.
func (u *Usage) CheckRoom(bytes int64, frees bool) error {
	if u.volume == nil {
		return u.Space.Check(bytes, frees)
	}
	if f := u.volume().Check(bytes, frees); f != nil {
		return f
	}
	return nil
}

// VolumeCapacity returns the size of the largest database that could replace this one on its volume. HasVolume must be
// true.
func (u *Usage) VolumeCapacity() int64 {
	v := u.volume()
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
	pages := u.WALPages()
	if u.HasVolume() {
		return pages > MaxPinnedPages || u.walCrowdsVolume(pages)
	}
	return pages > MaxPinnedPages || pages > RestartPages && u.Space.Check(pinMargin, false) != nil
}
