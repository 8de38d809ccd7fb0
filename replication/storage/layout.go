package storage

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/durable"
)

// A snapshot is sent as a single stream. The sender also transmits the snapshot's layout, a JSON array of
// its file sizes, so that the receiver can split the stream into the same files and hard-link them as the
// sender does. The layout travels in the Peers field, which raft uses only for snapshot version 0. Nodes
// that ignore the layout store a single file. A negative element, which older releases skip, is the number of bytes in
// holes, and tells the receiver that the snapshot needs less disk space than its size.

const (
	// minPart is the minimum size of a file that the receiver stores separately. Adjacent smaller files are
	// merged.
	minPart = 1 << 20
	// maxLayout limits the size of the JSON array of file sizes, in bytes.
	maxLayout = 1 << 20
)

// layout returns the sizes of the snapshot's files and of their holes as a JSON array.
func (m snapshotMeta) layout(holes int64) []byte {
	var sizes []int64
	for _, f := range m.Files {
		sizes = append(sizes, f.Size)
	}
	if holes > 0 {
		sizes = append(sizes, -holes)
	}
	text, _ := json.Marshal(sizes) // Encoding integers cannot fail.
	return text
}

// parseLayout returns the elements of a layout, or nil if it is invalid.
func parseLayout(layout []byte) (sizes []int64) {
	if len(layout) > maxLayout || json.Unmarshal(layout, &sizes) != nil {
		return nil
	}
	return sizes
}

// holes returns how many bytes of the large files of m take no disk space.
func (s *Snapshots) holes(m snapshotMeta) (bytes int64) {
	for _, f := range m.Files {
		if f.Size < minPart {
			continue
		}
		if info, err := os.Stat(filepath.Join(s.dir, m.ID, f.Name)); err == nil {
			allocated, _ := durable.Allocated(info)
			bytes += max(f.Size-allocated, 0)
		}
	}
	return bytes
}

// DiskSize returns the disk space that the snapshot in req takes on its sender.
func DiskSize(req *raft.InstallSnapshotRequest) int64 {
	sizes := parseLayout(req.Peers)
	if len(sizes) == 0 {
		return req.Size
	}
	return max(req.Size+min(sizes[len(sizes)-1], 0), 0)
}

// parts returns the sizes of the files into which a received snapshot with the given layout is split. Any
// remaining bytes go into a final file, which is not listed.
func parts(layout []byte) (cuts []int64) {
	var small int64 // the total size of the small files since the last large file
	for _, size := range parseLayout(layout) {
		if size < minPart {
			small += max(size, 0)
			continue
		}
		if small > 0 {
			cuts = append(cuts, small)
		}
		cuts = append(cuts, size)
		small = 0
	}
	return cuts
}

// Expect remembers req, so that the incoming snapshot is split into the same files as on its sender. It
// must be called before raft creates that snapshot.
func (s *Store) Expect(req *raft.InstallSnapshotRequest) {
	if s.disk == nil {
		return
	}
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	s.disk.expected = req
}

// takeCuts returns the file sizes for the snapshot with the given index and term if Expect has announced
// that snapshot, and nil otherwise.
func (s *Snapshots) takeCuts(index, term uint64) []int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	req := s.expected
	if req == nil || req.LastLogIndex != index || req.LastLogTerm != term {
		return nil
	}
	s.expected = nil
	return parts(req.Peers)
}

// Files is implemented by snapshot readers whose content is a sequence of files that can be hard-linked.
type Files interface {
	durable.Linker
	// Size returns the total size of the files.
	Size() int64
	// VerifyFirst verifies the checksum of the first file, and must be called before the first read. Reading alone
	// verifies a file only at its end, which a restore may never reach.
	VerifyFirst() error
}

// Unwrap restores access to the Files methods of a snapshot reader, which raft hides by wrapping the reader. If r
// wraps a reader that implements Files, the result reads from r and also implements Files. Otherwise Unwrap returns
// r.
func Unwrap(r io.Reader) io.Reader {
	wrapper, ok := r.(raft.ReadCloserWrapper)
	if !ok {
		return r
	}
	files, ok := wrapper.WrappedReadCloser().(Files)
	if !ok {
		return r
	}
	return struct {
		io.Reader
		Files
	}{r, files}
}
