package limits

import (
	"io/fs"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/internal/durable"
)

// onXFS is like onExt4 for XFS.
func onXFS(c *diskCluster, p *harness.Process, size int) {
	const script = `truncate -s "$2"M "$0" && mkfs.xfs -q "$0" && mount -o loop "$0" "$1" && rm "$0"`
	c.mountImage(p, size, script)
}

// TestDiskOnXFS checks that files to which a node appends take little more space than their size. Left to itself, XFS
// reserves as much again after their ends.
func TestDiskOnXFS(t *testing.T) {
	if !*diskFaults {
		t.Skip("needs -disk-faults")
	}
	c := newDiskCluster(t, 1, 4096, onXFS)
	p := c.Nodes()[0]
	p.SetEnv("RAFT_LOG_MAX_BYTES=33554432")
	c.start()
	rows, vectors := bulkRows("rows"), bulkVectors("vectors")
	c.load(rows, 264) // Snapshots do not append patches to the copy of a smaller database.
	for round := 1; round <= 4; round++ {
		c.overwrite(rows, bulkBatch)
		c.turnLogOver()
		c.load(vectors, 6*round)
	}
	// Errors are ignored, because the node may remove files meanwhile.
	_ = filepath.Walk(p.Dir, func(path string, info fs.FileInfo, _ error) error {
		// The WAL gives its space back when the disk runs short; see TestDiskOnXFSFitsStatement.
		if info == nil || strings.HasSuffix(path, "-wal") {
			return nil
		}
		if allocated, _ := durable.Allocated(info); allocated > info.Size()+2<<20 {
			t.Errorf("%s has %d MiB and takes %d MiB", path, info.Size()>>20, allocated>>20)
		}
		return nil
	})
}

// TestDiskOnXFSFitsStatement checks that the space which XFS reserves after the WAL does not count against the
// statement that writes the WAL.
func TestDiskOnXFSFitsStatement(t *testing.T) {
	if !*diskFaults {
		t.Skip("needs -disk-faults")
	}
	c := newDiskCluster(t, 1, 1000, onXFS)
	c.start()
	c.write(bulkRows("rows").create...)
	c.write(insertMiB("rows", 290))
}

// insertMiB returns one statement that adds the given amount of data to a table of bulkRows.
func insertMiB(table string, mib int) bulkRequest {
	return bulkSQL(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?)
		INSERT INTO `+table+`(b) SELECT zeroblob(16300) FROM n`, mib<<20/bulkItemBytes)
}
