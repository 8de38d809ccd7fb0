package node

import (
	"encoding/json"
	"fmt"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/node/backup"
	"github.com/kissvdb/kissvdb/node/host"
)

// info is what a member reports about itself to the others, in JSON.
type info struct {
	URL     string `json:"url"`
	Offset  uint64 `json:"offset"`
	Version string `json:"version"`
	Format  uint64 `json:"format,omitempty"`   // the newest record format that it understands
	DiskLow bool   `json:"disk_low,omitempty"` // its disk has no space for writes that make the store larger
	Keyed   bool   `json:"keyed,omitempty"`    // its API requires a key
	Damaged bool   `json:"damaged,omitempty"`  // it has damaged files, and waits until the others have a quorum without it
	SQLBusy bool   `json:"sql_busy,omitempty"` // it is running SQL in the background

	DiskFull  bool   `json:"disk_full,omitempty"`  // its disk has no space even for writes that free space
	DiskFree  uint64 `json:"disk_free,omitempty"`  // bytes; 0 also if unknown
	MemoryLow string `json:"memory_low,omitempty"` // describes the shortage, to follow the member's id

	Memory      uint64 `json:"memory,omitempty"`       // bytes in use
	MemoryLimit uint64 `json:"memory_limit,omitempty"` // bytes; 0 = none is known

	Checksums []fsm.Checksum   `json:"checksums,omitempty"`
	Warnings  []Warning        `json:"warnings,omitempty"`
	URLs      []string         `json:"urls,omitempty"`
	Backup    *backup.Progress `json:"backup,omitempty"` // nil if there is no continuous backup
}

func (i *info) encode() []byte {
	b, _ := json.Marshal(i) // all fields can be encoded
	return b
}

// decodeInfo returns the zero info if b is not one.
func decodeInfo(b []byte) info {
	var i info
	if json.Unmarshal(b, &i) != nil {
		return info{}
	}
	return i
}

func (i *info) newestChecksum() *fsm.Checksum {
	if len(i.Checksums) == 0 {
		return nil
	}
	return &i.Checksums[len(i.Checksums)-1]
}

// diskShortage describes the free space of a member, to follow its id.
func (i *info) diskShortage() string {
	return fmt.Sprintf(" has %d MiB free on its disk and keeps %d MiB in reserve", i.DiskFree>>20, host.DiskReserve>>20)
}
