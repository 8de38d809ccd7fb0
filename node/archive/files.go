package archive

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
)

// File describes one of the node's files within a backup. A file with an ID is only ever appended to, so
// backups can share its content. The part that the previous backup already holds is not read again.
type File struct {
	ID   string `json:"id,omitempty"`
	Size int64  `json:"size"`
	Sum  uint32 `json:"crc32c"`         // the CRC-32C of the whole file
	From int64  `json:"from,omitempty"` // how many leading bytes are omitted
}

// StoredFile is a file in a repository.
type StoredFile struct {
	File
	Chunks int `json:"chunks"`
	// Last is the offset in the file of its last chunk, which is replaced when the file grows. LastSum is
	// the CRC-32C of the bytes before Last.
	Last    int64  `json:"last"`
	LastSum uint32 `json:"last_crc32c"`
}

// Stored lists the files that a repository already holds. The next backup may omit their stored content.
type Stored []StoredFile

// Omitted returns a function that tells how many leading bytes of a file the next backup can omit because they are
// already stored. id, size and sum are the file's id, current size and CRC-32C.
func (s Stored) Omitted() func(id string, size int64, sum uint32) int64 {
	byID := make(map[string]*StoredFile, len(s))
	for i := range s {
		byID[s[i].ID] = &s[i]
	}
	return func(id string, size int64, sum uint32) int64 {
		switch f := byID[id]; {
		case f == nil || id == "":
			return 0
		case f.Size == size && f.Sum == sum:
			return size
		case f.Size < size:
			return f.Last
		}
		return 0
	}
}

// Largest returns the n largest files of s, in any order.
func (s Stored) Largest(n int) Stored {
	if len(s) <= n {
		return s
	}
	return slices.SortedFunc(slices.Values(s), func(a, b StoredFile) int { return cmp.Compare(b.Size, a.Size) })[:n]
}

// errPrefixChanged means that the beginning of a file differs from what the previous backup stored.
var errPrefixChanged = errors.New("its content has changed")

// oldFile is a file in the last backup.
type oldFile struct {
	StoredFile
	first int // the index of its first chunk in addition.previous
}

// oldFiles returns the files of the previous backup that a new backup can reuse, by ID. A file can be reused if it
// has an ID and all its chunks still exist.
func (a *addition) oldFiles(last *Entry) map[string]oldFile {
	files, next := map[string]oldFile{}, 0
	for _, f := range last.Files {
		first := next
		if next += f.Chunks; f.Chunks < 0 || next > len(last.Chunks) {
			return nil // The backup's description is malformed.
		}
		missing := func(sum string) bool { _, ok := a.known[a.id(sum)]; return !ok }
		if chunks := last.Chunks[first:next]; f.ID != "" && !slices.ContainsFunc(chunks, missing) {
			files[f.ID] = oldFile{f, first}
		}
	}
	return files
}

// newFile is a file that is being added.
type newFile struct {
	StoredFile
	rest io.LimitedReader // the content that the previous backup does not provide
	at   int64            // the number of bytes covered by chunks so far
	sum  uint32           // the CRC-32C of the bytes covered so far
}

// beginFile starts adding f, whose content is read from r. For the first f.From bytes, which r omits, it
// reuses the chunks of the previous backup.
func (l *chunkList) beginFile(f File, r io.Reader) (*newFile, error) {
	n := &newFile{StoredFile: StoredFile{File: f}, rest: io.LimitedReader{R: r, N: f.Size - f.From}}
	n.File.From = 0
	if f.From == 0 {
		return n, nil
	}
	old, ok := l.files[f.ID]
	if !ok || f.From != old.Size && f.From != old.Last {
		return nil, fmt.Errorf("%d bytes of file %q were left out: %w", f.From, f.ID, errPrefixChanged)
	}
	n.Chunks, n.Last, n.LastSum = old.Chunks, old.Last, old.LastSum
	n.at, n.sum = old.Size, old.Sum
	if f.From == old.Last {
		n.Chunks--
		n.at, n.sum = old.Last, old.LastSum
	}
	for _, chunk := range l.previous[old.first:][:n.Chunks] {
		l.add(&chunk.sum, chunk.boundary, chunk.size)
	}
	l.splitter.outline.skipTo(old.first + n.Chunks)
	l.size += f.From
	return n, nil
}

// add updates the file's size, checksum and chunk count with the next chunk.
func (n *newFile) add(chunk []byte) {
	n.Chunks, n.Last, n.LastSum = n.Chunks+1, n.at, n.sum
	n.at, n.sum = n.at+int64(len(chunk)), crc32.Update(n.sum, castagnoli, chunk)
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// end is called after the file's last chunk. It checks that the file was read completely and, if the file has an
// ID, that its size and checksum are as expected.
func (n *newFile) end() error {
	if n.rest.N > 0 {
		return io.ErrUnexpectedEOF
	}
	if n.ID != "" && (n.at != n.Size || n.sum != n.Sum) {
		return fmt.Errorf("file %s: %w", n.ID, errPrefixChanged)
	}
	return nil
}
