package host

import (
	"cmp"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/internal/durable"
)

// diskPart is a group of files, with what an operator can do about their size.
type diskPart struct {
	name, advice string
	paths        []string
	bytes        int64
}

const (
	// namedParts is how many parts Explain lists.
	namedParts = 4
	// minAdvisedBytes is the size below which freeing a part would hardly help.
	minAdvisedBytes = 32 << 20
)

// Explain names what takes the most space on the disk, and says how to free it. sqlPath is the file of the SQL
// database, and vacuumFits says whether deleting vectors can free space. Explain reads all directories of the node.
func (d *Disk) Explain(sqlPath string, vacuumFits bool) string {
	in := func(name string) string { return filepath.Join(d.dir, name) }
	vectorAdvice := "drop vector collections"
	if vacuumFits {
		vectorAdvice = "delete vectors or drop their collections"
	}
	halted, _ := filepath.Glob(in("halted-*"))
	database, wal := []string{sqlPath, sqlPath + ".snapshot"}, []string{sqlPath + "-wal"}
	sqlName := "the SQL database and its copy"
	if d.sqlDir != "" {
		database, wal = []string{d.SQLCopyDir()}, nil
		sqlName = "the copy of the SQL database"
	}
	// A file with several hard links is counted only in the first part that contains it.
	parts := []diskPart{
		{name: sqlName, paths: database, advice: "drop or empty SQL tables"},
		{name: "the WAL of SQL", paths: wal, advice: "end long SQL transactions and queries"},
		{name: "vectors", paths: []string{in("vectors")}, advice: vectorAdvice},
		{name: "the stream history", paths: []string{in("events")}, advice: "lower or unset WAL_RETENTION_SEGMENTS"},
		{
			name: "snapshots", paths: []string{in("state"), in("raft/snapshots")},
			advice: "delete data such as keys and documents",
		},
		{name: "the Raft log", paths: []string{in("raft")}, advice: "delete data or lower RAFT_LOG_MAX_BYTES"},
		{name: "the data from before a rebuild", paths: halted, advice: "move the directories halted-* elsewhere"},
	}
	used := int64(d.total.Load()) - d.Free() - withheldSpace(d.dir)
	other := diskPart{name: "other files", advice: "remove other files", bytes: used}
	seen := map[uint64]bool{}
	other.bytes -= allocatedUnder(in(spareFile), seen)
	for i := range parts {
		for _, path := range parts[i].paths {
			parts[i].bytes += allocatedUnder(path, seen)
		}
		other.bytes -= parts[i].bytes
	}
	parts = append(parts, other)
	slices.SortStableFunc(parts, func(a, b diskPart) int { return cmp.Compare(b.bytes, a.bytes) })
	var sizes, advice []string
	for i, p := range parts[:namedParts] {
		if i == 0 || p.bytes >= 1<<20 {
			sizes = append(sizes, fmt.Sprintf("%d MiB for %s", p.bytes>>20, p.name))
		}
		if i == 0 || p.bytes >= minAdvisedBytes {
			advice = append(advice, p.advice)
		}
	}
	return fmt.Sprintf("it uses %s: %s", strings.Join(sizes, ", "), strings.Join(advice[:min(2, len(advice))], ", "))
}

// StoreBytes returns the disk space of the node's stores, log and snapshots. sqlPath is the file of the SQL database,
// which does not count if it is on another file system.
func (d *Disk) StoreBytes(sqlPath string) (bytes int64) {
	seen := map[uint64]bool{}
	for _, name := range StoreDirs() {
		if dir := filepath.Join(d.dir, name); dir != d.sqlDir {
			bytes += allocatedUnder(dir, seen)
		}
	}
	if d.sqlDir != "" {
		return bytes
	}
	return bytes + allocatedUnder(sqlPath, seen)
}

// allocatedUnder returns the disk space of the files under path whose inodes are not in seen, and adds
// these inodes to seen. It skips files that it cannot read.
func allocatedUnder(path string, seen map[uint64]bool) (total int64) {
	_ = filepath.Walk(path, func(_ string, info fs.FileInfo, _ error) error {
		if info == nil {
			return nil
		}
		if bytes, inode := durable.Allocated(info); inode == 0 || !seen[inode] {
			seen[inode] = true
			total += bytes
		}
		return nil
	})
	return total
}
