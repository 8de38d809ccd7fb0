package fsm

import (
	"fmt"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// A whole (not incremental) snapshot consists of:
//
//	a block stream: header, keys, idempotency table, collections, SQL database and transactions
//	the event log, in the format of package event
//	the attached files of events, vectors and SQL
//
// In an incremental snapshot, the first block stream is replaced by:
//
//	a block stream: header, and from record.FormatKeptFiles on the dead items of the runs
//	a block stream for each run (a file of keys; see runs.go), attached
//	a block stream: tombstones, idempotency table, collections, SQL database and transactions
//
// The header is one block: offset, time, hash chain of the events, number of checksums,
// index, offset and hash of each, and then the fields that later versions have added.

// These are the versions of the snapshot format. Each version includes the features of the earlier
// versions. A snapshot is written with the oldest version that can represent it, so that an older release
// refuses only the snapshots that it cannot understand.
const (
	versionBase   = 1
	versionFormat = 2 // the header has the newest record format in the log so far
	versionEpoch  = 3 // the header has View.Epoch, the offset after the latest restore of a backup
	// versionRuns adds incremental snapshots, whose header lists the run files that hold the keys. The run
	// files themselves have this version too.
	versionRuns       = 4
	versionSQLPatches = 5 // the files of the SQL database may have patches
	// versionStamp adds two fields to the header: the record.Stamp of the last entry, and the last offset
	// at which the results matched the leader's.
	versionStamp = 6

	newestVersion = versionStamp
)

// version returns the oldest version that can express s.
func (s *snapshot) version() byte {
	switch {
	case s.stores.format >= record.FormatStamps:
		return versionStamp
	case s.stores.sql.Patch:
		return versionSQLPatches
	case len(s.files) > 0:
		return versionRuns
	case s.stores.epoch != 0:
		return versionEpoch
	case s.stores.format != 0:
		return versionFormat
	}
	return versionBase
}

func (s *snapshot) appendHeader(dst []byte) []byte {
	dst = s.stores.appendPosition(dst)
	dst = record.AppendUint(dst, uint64(len(s.checksums)))
	for _, sum := range s.checksums {
		dst = record.AppendUint(dst, sum.Index)
		dst = record.AppendUint(dst, sum.Offset)
		dst = record.AppendBytes(dst, sum.Hash)
	}
	if s.version() >= versionFormat {
		dst = record.AppendUint(dst, s.stores.format)
	}
	if s.version() >= versionEpoch {
		dst = record.AppendUint(dst, s.stores.epoch)
	}
	if s.version() >= versionRuns {
		dst = appendRuns(dst, s.files)
	}
	if s.version() >= versionStamp {
		dst = s.stores.agreement.stamp.Append(dst)
		dst = record.AppendUint(dst, s.stores.agreement.verified)
	}
	return dst
}

func (s *restored) parseHeader(block []byte, version byte) error {
	r := record.NewReader(block)
	s.offset = r.Uint("snapshot offset")
	s.time = r.Time("snapshot time")
	s.chain = r.Uint("snapshot chain")
	for range r.Count("snapshot checksums") {
		s.checksums = append(s.checksums, Checksum{
			Index: r.Uint("checksum index"), Offset: r.Uint("checksum offset"), Hash: string(r.Bytes("checksum")),
		})
		if r.Failed() {
			break
		}
	}
	if version >= versionFormat {
		s.format = r.Uint("snapshot format")
	}
	if version >= versionEpoch {
		s.epoch = r.Uint("snapshot epoch")
	}
	if version >= versionRuns {
		s.runs = readRuns(r)
	}
	if version >= versionStamp {
		s.agreement = agreement{stamp: r.Stamp(), verified: r.Uint("verified offset")}
	}
	if err := r.Done("snapshot header"); err != nil || s.format <= record.Format {
		return err
	}
	return fmt.Errorf("snapshot of record format %d: a newer version wrote it", s.format)
}
