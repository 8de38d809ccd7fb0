package space

import "github.com/kissvdb/kissvdb/internal/fault"

// Volume is a measurement of a file system that holds the SQL database, but not the data directory. It holds neither
// logs nor snapshots, so it may be much smaller than the Reserve, and its levels are fractions of its size.
type Volume struct {
	Free, Total int64
	Owed        int64 // what the next checkpoint adds to the database file
}

const (
	// volumeShare is the ratio of the size of a small Volume to its reserve.
	volumeShare = 8
	// maxVolumeFloor limits the space that even statements which delete data must leave.
	maxVolumeFloor = 4 << 20
)

// Available returns Free minus Owed. It can be negative.
func (v Volume) Available() int64 { return v.Free - v.Owed }

// Reserve returns the available space below which no statement that adds data is accepted.
func (v Volume) Reserve() int64 { return min(v.Total/volumeShare, Reserve) }

// Low reports whether less than the reserve is available.
func (v Volume) Low() bool { return v.Available() < v.Reserve() }

// Near is like Account.Near. It is false for the zero Volume.
func (v Volume) Near() bool { return v.Total > 0 && v.Available() < near }

// Check returns an error unless the given bytes fit. A statement that has been accepted may use half of the reserve.
// If frees is true, it may use nearly all of it.
func (v Volume) Check(bytes int64, frees bool) *fault.Error {
	kept := v.Reserve() / 2
	if frees {
		kept = min(v.Reserve()/volumeShare, maxVolumeFloor)
	}
	if v.Available() >= kept+bytes {
		return nil
	}
	return fault.New(fault.InsufficientStorage,
		"the disk of the SQL database has %d MiB free, %d MiB are needed and %d MiB are kept in reserve: "+
			"drop or empty SQL tables, or use a larger disk", v.Free>>20, (v.Owed+bytes)>>20, kept>>20)
}
