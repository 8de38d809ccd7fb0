package storage

import (
	"encoding/json"
	"io"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/durable"
)

// A snapshot is sent as one stream. So that the receiver can store it in the same files, and
// share them as the sender does, their sizes are sent in a field that raft only uses in its
// version 0: a JSON array. Nodes that ignore it store a single file.

const (
	// minPart is the size from which on a part gets a file of its own.
	minPart = 1 << 20
	// maxLayout is the size limit of a layout.
	maxLayout = 1 << 20
)

// layout returns the sizes of all files.
func (m snapshotMeta) layout() []byte {
	sizes := make([]int64, len(m.Files))
	for i, f := range m.Files {
		sizes[i] = f.Size
	}
	text, _ := json.Marshal(sizes) // numbers have no errors
	return text
}

// parts returns the sizes of the files in which a snapshot is stored, without the last one.
func parts(layout []byte) (cuts []int64) {
	var sizes []int64
	if len(layout) > maxLayout || json.Unmarshal(layout, &sizes) != nil {
		return nil
	}
	var small int64 // bytes that belong to no large file
	for _, size := range sizes {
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

// Expect is called before raft creates a snapshot from the one that another node sends.
func (s *Store) Expect(req *raft.InstallSnapshotRequest) {
	if s.disk == nil {
		return
	}
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	s.disk.expected = req
}

// takeCuts returns the sizes of the next parts if the snapshot of this entry comes from another
// node.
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

// Files is a snapshot as a stream: the content of some files.
type Files interface {
	durable.Linker
	// Size returns the size of all files.
	Size() int64
}

// Unwrap returns a snapshot with the methods of Files, if raft's wrapper hides them.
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
