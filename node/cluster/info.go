package cluster

import (
	"encoding/json"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/node/backup"
)

// Warning is a problem that an operator should look at although the node still works. It is the warning or
// the error of a health check.
type Warning struct {
	Check   string `json:"check"`
	Message string `json:"message"`
}

// Info is what a member reports about itself to the others, in JSON.
type Info struct {
	URL     string `json:"url"`
	Offset  uint64 `json:"offset"`
	Version string `json:"version"`
	// Format is the newest record format that the member understands.
	Format uint64 `json:"format,omitempty"`
	// Priority is the member's CLUSTER_PRIORITY setting.
	Priority int `json:"priority,omitempty"`
	// StaleMS is the value of the member's Kiss-Stale header, or zero if the member is not stale.
	StaleMS int64 `json:"stale_ms,omitempty"`
	// DiskLow is true if the member has no disk space for writes that make the store larger.
	DiskLow bool `json:"disk_low,omitempty"`
	// Keyed is true if the member's API requires a key.
	Keyed bool `json:"keyed,omitempty"`
	// Damaged is true if the member has damaged files, and waits to be rebuilt until the other members have
	// a quorum without it.
	Damaged bool `json:"damaged,omitempty"`
	// SQLBusy is true if the member is running SQL in the background.
	SQLBusy bool `json:"sql_busy,omitempty"`
	// Indexing is true if the member is building an index that speeds up updates by filter.
	Indexing bool `json:"indexing,omitempty"`

	// SQLNoRoom is true if the member has no disk space for the SQL that runs in the background.
	SQLNoRoom bool `json:"sql_no_room,omitempty"`
	// SQLAwaitsRoom is true if that SQL is unfinished, and has had to wait for disk space.
	SQLAwaitsRoom bool `json:"sql_awaits_room,omitempty"`
	// SQLDiskLow is true if the member's SQL database has a disk of its own, and that disk is below its reserve.
	SQLDiskLow bool `json:"sql_disk_low,omitempty"`
	// SQLBytes is the disk space that a copy of the SQL database needs. It is zero before version 0.7.
	SQLBytes int64 `json:"sql_bytes,omitempty"`
	// DiskFull is true if the member has no disk space even for writes that free space.
	DiskFull bool `json:"disk_full,omitempty"`
	// DiskFree is the free disk space in bytes, or zero if it is unknown.
	DiskFree uint64 `json:"disk_free,omitempty"`
	// DiskState says whether writes must wait while the member frees disk space.
	DiskState space.State `json:"disk_state,omitempty"`
	// DiskTight is true if DiskState has not been space.Ample throughout the last minute.
	DiskTight bool `json:"disk_tight,omitempty"`
	// DiskNear is true if DiskState could change within a second.
	DiskNear bool `json:"disk_near,omitempty"`
	// DiskReserve is the free disk space below which the member refuses writes. It is zero before version 0.6.
	DiskReserve uint64 `json:"disk_reserve,omitempty"`
	// DiskFootprint is the disk space that a copy of the member's data needs, or zero if it is unknown.
	DiskFootprint int64 `json:"disk_footprint,omitempty"`
	// MemoryLow describes a memory shortage, as a phrase to append to the member's id. It is empty if there
	// is no shortage.
	MemoryLow string `json:"memory_low,omitempty"`
	// DiskUse describes what takes up a nearly full disk, and how to free space.
	DiskUse string `json:"disk_use,omitempty"`

	// Memory is the memory in use, in bytes.
	Memory uint64 `json:"memory,omitempty"`
	// MemoryLimit is the memory limit in bytes, or zero if no limit is known.
	MemoryLimit uint64 `json:"memory_limit,omitempty"`

	MemoryParts map[string]int64 `json:"memory_parts,omitempty"`
	// TableRoom is how many bytes of memory tombstones and idempotency keys may take. Zero means no limit.
	TableRoom uint64 `json:"table_room,omitempty"`
	// DataRoom is by how many bytes of memory the data can grow. Zero means no limit, or a version before 0.9.
	DataRoom int64 `json:"data_room,omitempty"`

	Checksums []fsm.Checksum   `json:"checksums,omitempty"`
	Warnings  []Warning        `json:"warnings,omitempty"`
	URLs      []string         `json:"urls,omitempty"`
	Backup    *backup.Progress `json:"backup,omitempty"` // nil if there is no continuous backup
}

// Encode returns i as JSON.
func (i *Info) Encode() []byte {
	b, _ := json.Marshal(i) // all fields can be encoded
	return b
}

// DecodeInfo decodes the JSON in b. It returns the zero Info if b is invalid.
func DecodeInfo(b []byte) Info {
	var i Info
	if json.Unmarshal(b, &i) != nil {
		return Info{}
	}
	return i
}

func (i *Info) newestChecksum() *fsm.Checksum {
	if len(i.Checksums) == 0 {
		return nil
	}
	return &i.Checksums[len(i.Checksums)-1]
}

func (i *Info) canLead() bool { return !i.DiskLow && !i.Damaged }

// AtEase reports whether the member could lead without delaying writes for its disk, as far as its recent past shows.
func (i *Info) AtEase() bool { return i.canLead() && i.DiskState == space.Ample && !i.DiskTight }
