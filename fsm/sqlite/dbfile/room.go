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

// OnDataDisk returns how many of the given bytes of the database and its WAL are on the disk of the data directory.
func (u *Usage) OnDataDisk(bytes int64) int64 {
	if u.HasVolume() {
		return 0
	}
	return bytes
}

// ProbeVolume returns the size and the free space of the database's volume. A database without a volume gets unlimited
// space and no reserve, so that all checks of the result pass.
func (u *Usage) ProbeVolume() space.Volume {
	if !u.HasVolume() {
		return space.Volume{Free: space.Unlimited}
	}
	return u.volume()
}

// MeasureVolume is like ProbeVolume, but also reports what the next checkpoint needs.
func (u *Usage) MeasureVolume() space.Volume { return u.MeasureVolumeWith(u.checkpointDebt) }

// MeasureVolumeWith is like ProbeVolume, but sets Owed to the result of owed, which it calls only if there is a volume.
func (u *Usage) MeasureVolumeWith(owed func() int64) space.Volume {
	var bytes int64
	if u.HasVolume() {
		bytes = owed() // The debt is read first, so that bytes which are being written count twice rather than not at all.
	}
	v := u.ProbeVolume()
	v.Owed = bytes
	return v
}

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
