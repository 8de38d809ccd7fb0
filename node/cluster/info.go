package cluster

import (
	"encoding/json"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/node/backup"
)

// Warning is something that an operator should look at although the node still works:
// the warning of a check, or the error of a check of this machine.
type Warning struct {
	Check   string `json:"check"`
	Message string `json:"message"`
}

// Info is what a member reports about itself to the others, in JSON.
type Info struct {
	URL      string `json:"url"`
	Offset   uint64 `json:"offset"`
	Version  string `json:"version"`
	Format   uint64 `json:"format,omitempty"`   // the newest record format that it understands
	Priority int    `json:"priority,omitempty"` // CLUSTER_PRIORITY
	DiskLow  bool   `json:"disk_low,omitempty"` // its disk has no space for writes that make the store larger
	Keyed    bool   `json:"keyed,omitempty"`    // its API requires a key
	Damaged  bool   `json:"damaged,omitempty"`  // it has damaged files and waits for a quorum of the others
	SQLBusy  bool   `json:"sql_busy,omitempty"` // it is running SQL in the background
	Indexing bool   `json:"indexing,omitempty"` // it is building an index for updates

	SQLNoRoom bool   `json:"sql_no_room,omitempty"` // its disk has no space for the SQL in the background
	DiskFull  bool   `json:"disk_full,omitempty"`   // its disk has no space even for writes that free space
	DiskFree  uint64 `json:"disk_free,omitempty"`   // bytes; 0 also if unknown
	MemoryLow string `json:"memory_low,omitempty"`  // describes the shortage, to follow the member's id
	DiskUse   string `json:"disk_use,omitempty"`    // says what fills a disk that is nearly full, and what helps

	Memory      uint64 `json:"memory,omitempty"`       // bytes in use
	MemoryLimit uint64 `json:"memory_limit,omitempty"` // bytes; 0 = none is known

	MemoryParts map[string]int64 `json:"memory_parts,omitempty"`
	TableRoom   uint64           `json:"table_room,omitempty"` // bytes for tombstones, idempotency keys; 0 = no limit

	Checksums []fsm.Checksum   `json:"checksums,omitempty"`
	Warnings  []Warning        `json:"warnings,omitempty"`
	URLs      []string         `json:"urls,omitempty"`
	Backup    *backup.Progress `json:"backup,omitempty"` // nil if there is no continuous backup
}

// Encode returns the JSON.
func (i *Info) Encode() []byte {
	b, _ := json.Marshal(i) // all fields can be encoded
	return b
}

// DecodeInfo returns the zero info if b is not one.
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
