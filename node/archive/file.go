// Package archive stores backups: one in a file, or many in a directory, where they share
// what did not change between them.
//
//	file.go         the format of a file, which is also what GET /v1/backup returns
//	repository.go   many backups in one place: add, list, open; verify.go, prune.go
//	lineage.go      which of several clusters in one place is restored
//	chunks.go       their content, in chunks that are named by their hash; chunker.go, diff.go
//	addition.go     how a backup is added; files.go: without what did not change
//	scrub.go        how it replaces damaged chunks
//	key.go          encryption of files and repositories
//	log.go          the log between them
//	store.go, s3.go where objects are stored: a directory, or a bucket
package archive

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/klauspost/compress/zstd"

	"github.com/kissvdb/kissvdb/internal/durable"
	"github.com/kissvdb/kissvdb/internal/rawzstd"
)

// A file begins with a line that identifies it and a line of JSON that describes the
// backup. Then follows the content, compressed by zstd. Its end has a checksum, so an
// incomplete or changed file is detected.
const fileMagic = "KissVDB backup 1\n"

// changesMagic starts a file of the same format with the data that a repository lacks. It is not a backup by itself.
const changesMagic = "KissVDB changes 1\n"

// maxInfo is the size limit of the description. It has about 70 bytes for each file.
const maxInfo = 64 << 20

// Info describes a backup.
type Info struct {
	Cluster string `json:"cluster"`
	Node    string `json:"node"`
	Index   uint64 `json:"index"`   // of the newest log entry in it; 0 = none, or a backup of an older version
	Offset  uint64 `json:"offset"`  // of the newest change in it
	TimeMS  int64  `json:"time_ms"` // the store's time then, Unix ms
	Version string `json:"version"` // of the program
	// SQLite is the version of the SQL engine. It is empty in backups from before version 0.5.0.
	SQLite string `json:"sqlite,omitempty"`
	// Continuous is set if the cluster also writes its log to the repository.
	Continuous bool `json:"continuous,omitempty"`
	// Parts are the sizes of the pieces of the content, if they are known.
	Parts []int64 `json:"parts,omitempty"`
	// Files are the pieces of the content, if it is for a repository.
	Files []File `json:"files,omitempty"`
}

// Size returns how much data is in the backup.
func (i *Info) Size() (bytes int64) {
	for _, part := range i.Parts {
		bytes += part
	}
	return bytes
}

// Write writes a file. After an error, what was written is not a backup.
func Write(w io.Writer, info Info, content io.Reader) error {
	compressed, err := zstd.NewWriter(w, zstd.WithEncoderLevel(zstd.SpeedFastest))
	if err != nil {
		return err
	}
	if err := write(w, fileMagic, info, compressed, content); err != nil {
		compressed.Reset(nil) // leaves the frame unterminated
		return err
	}
	return compressed.Close()
}

// WriteChanges writes a backup that may omit what a repository holds, for ReadChanges. It
// does not compress it, because the reader does.
func WriteChanges(w io.Writer, info Info, content io.Reader) error {
	buffered := bufio.NewWriterSize(w, 4*rawzstd.MaxBlock)
	frame := rawzstd.NewWriter(buffered)
	blocks := bufio.NewWriterSize(frame, rawzstd.MaxBlock)
	if err := write(buffered, changesMagic, info, blocks, content); err != nil {
		return err
	}
	return errors.Join(blocks.Flush(), frame.Close(), buffered.Flush())
}

// write writes the beginning of a file to w, and the content to packed.
func write(w io.Writer, magic string, info Info, compressed io.Writer, content io.Reader) error {
	head, err := json.Marshal(info)
	if err == nil {
		_, err = fmt.Fprintf(w, "%s%s\n", magic, head)
	}
	if err == nil {
		_, err = io.Copy(compressed, content)
	}
	return err
}

// Backup is an open backup. Reading it returns the content; the last read fails if the
// backup is incomplete or was changed.
type Backup struct {
	Info
	io.ReadCloser
	// Unpack is called by Save with the first of the files. What it returns is stored, and is
	// equivalent, but deduplicates better against other backups. nil = nothing is
	Unpack func(io.Reader) (io.ReadCloser, error)
}

// Read starts reading a file from r. Closing the backup does not close r.
func Read(r io.Reader) (*Backup, error) { return readFile(r, fileMagic) }

// ReadChanges starts reading what WriteChanges has written, for Save.
func ReadChanges(r io.Reader) (*Backup, error) { return readFile(r, changesMagic) }

func readFile(r io.Reader, magic string) (*Backup, error) {
	buffered := bufio.NewReaderSize(r, 1<<20)
	found, err := buffered.Peek(len(magic))
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if string(found) != magic {
		return nil, errors.New("this is not a backup of this version of KissVDB")
	}
	_, _ = buffered.Discard(len(magic)) // it is in the buffer
	head, err := readLine(buffered, maxInfo)
	b := &Backup{}
	if err == nil {
		err = json.Unmarshal(head, &b.Info)
	}
	if err == nil {
		_, err = buffered.Peek(1) // zstd would accept missing input as empty content
	}
	if err != nil {
		return nil, fmt.Errorf("the beginning of the backup is damaged: %w", err)
	}
	content, err := zstd.NewReader(buffered)
	if err != nil {
		return nil, err
	}
	b.ReadCloser = content.IOReadCloser()
	return b, nil
}

// readLine returns the next line, which must not be longer than limit.
func readLine(r *bufio.Reader, limit int) (line []byte, err error) {
	for {
		part, err := r.ReadSlice('\n')
		line = append(line, part...)
		if !errors.Is(err, bufio.ErrBufferFull) || len(line) > limit {
			return line, err
		}
	}
}

// Copy copies a file from r to w, and encrypts it if the target has a key. It returns an
// error if the backup is incomplete or was changed.
func Copy(t Target, w io.Writer, r io.Reader) (*Info, error) {
	k, err := t.key()
	if err != nil {
		return nil, err
	}
	encrypted, err := k.encrypt(w)
	if err != nil {
		return nil, err
	}
	b, err := Read(io.TeeReader(r, encrypted))
	if err == nil {
		err = b.Verify()
	}
	if err != nil {
		return nil, err
	}
	return &b.Info, encrypted.Close()
}

// Save is Copy to the file that the target names. The file is replaced atomically and
// durably.
func Save(t Target, r io.Reader) (info *Info, err error) {
	if old, err := os.Stat(t.Name); err == nil && !old.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a file that can be replaced: - is the standard output", t.Name)
	}
	err = durable.Write(t.Name, func(w io.Writer) (err error) {
		info, err = Copy(t, w, r)
		return err
	})
	return info, err
}

// OpenFile opens the backup in a file.
func OpenFile(t Target) (*Backup, error) {
	k, err := t.key()
	if err != nil {
		return nil, err
	}
	f := io.NopCloser(t.Stream)
	if t.Stream == nil {
		if f, err = os.Open(t.Name); err != nil {
			return nil, err
		}
	}
	b, err := k.read(f)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", t.Name, err), f.Close())
	}
	b.ReadCloser = &fileReader{b.ReadCloser, f}
	return b, nil
}

// read is Read for a file that is encrypted if there is a key.
func (k *key) read(r io.Reader) (*Backup, error) {
	buffered := bufio.NewReader(r)
	header, _ := buffered.Peek(len(ageHeader)) // it may be shorter
	switch isEncrypted := string(header) == ageHeader; {
	case isEncrypted && k == nil:
		return nil, errors.New("it is encrypted: --key-file (BACKUP_KEY_FILE) is required")
	case !isEncrypted && k != nil:
		return nil, errors.New("it is not encrypted: leave out --key-file (BACKUP_KEY_FILE)")
	case !isEncrypted:
		return Read(buffered)
	}
	plain, err := k.decrypt(buffered)
	if err != nil {
		return nil, err
	}
	return Read(plain)
}

// fileReader closes a file with its reader.
type fileReader struct {
	io.ReadCloser
	file io.Closer
}

// Close implements io.Closer.
func (b *fileReader) Close() error { return errors.Join(b.ReadCloser.Close(), b.file.Close()) }

// Verify reads a backup to its end and closes it.
func (b *Backup) Verify() error {
	_, err := io.Copy(io.Discard, b)
	if err = errors.Join(err, b.Close()); err != nil {
		return fmt.Errorf("the backup is damaged or incomplete: %w", err)
	}
	return nil
}
