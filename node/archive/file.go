// Package archive stores backups. A file holds a single backup. A repository, which is a directory or an
// S3 bucket, holds many backups that share their unchanged data.
//
//	file.go              the format of a backup file, which GET /v1/backup also returns
//	repository.go        creating a repository; listing and opening its backups
//	verify.go, prune.go  checking and repairing a repository; removing old backups
//	lineage.go           choosing which of a repository's clusters to restore
//	chunks.go            the content of backups, in chunks that are named by their hash
//	splitter.go          splitting content into chunks
//	outline.go           finding the boundaries of the previous backup's chunks again
//	chunker.go, diff.go  the boundaries of new content; deltas between similar chunks
//	addition.go          adding a backup to a repository
//	files.go             skipping the data that the previous backup already holds
//	scrub.go             detecting damaged chunks while a backup is added
//	key.go               encryption of files and repositories
//	log.go               the Raft log between backups
//	store.go, s3.go      storing objects in a directory or a bucket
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

// changesMagic replaces fileMagic in a file that holds only the data that a repository lacks. Such a file
// is not a complete backup.
const changesMagic = "KissVDB changes 1\n"

// maxInfo is the size limit of the JSON-encoded Info, which takes about 70 bytes for each file in the
// backup.
const maxInfo = 64 << 20

// Info describes a backup.
type Info struct {
	Cluster string `json:"cluster"`
	Node    string `json:"node"`
	// Index is the index of the newest log entry in the backup. It is zero if there is no entry, or if an
	// older version wrote the backup.
	Index uint64 `json:"index"`
	// Offset is the offset of the newest change in the backup.
	Offset uint64 `json:"offset"`
	// TimeMS is the store's time at the newest change in the backup, in Unix milliseconds.
	TimeMS int64 `json:"time_ms"`
	// Version is the version of the program that wrote the backup.
	Version string `json:"version"`
	// SQLite is the version of the SQL engine. It is empty in backups from before version 0.5.0.
	SQLite string `json:"sqlite,omitempty"`
	// Format is the record format that the cluster was using. It is zero in backups from before version 0.6.0.
	Format uint64 `json:"format,omitempty"`
	// Continuous is set if the cluster also writes its log to the repository.
	Continuous bool `json:"continuous,omitempty"`
	// Parts holds the size of the content in bytes, as a list of numbers to be summed; see Size. It is empty if
	// the size is unknown.
	Parts []int64 `json:"parts,omitempty"`
	// Files lists the files that make up the content. It is set only in backups that are taken for a
	// repository.
	Files []File `json:"files,omitempty"`
}

// Size returns how much data is in the backup.
func (i *Info) Size() (bytes int64) {
	for _, part := range i.Parts {
		bytes += part
	}
	return bytes
}

// Write writes a backup file to w. After an error, the output is not a valid backup.
func Write(w io.Writer, info Info, content io.Reader) error {
	compressed, err := zstd.NewWriter(w, zstd.WithEncoderLevel(zstd.SpeedFastest))
	if err != nil {
		return err
	}
	if err := write(w, fileMagic, info, compressed, content); err != nil {
		// Leave the zstd frame unterminated, so that readers detect the incomplete backup.
		compressed.Reset(nil)
		return err
	}
	return compressed.Close()
}

// WriteChanges writes a backup that may omit data that a repository already holds. ReadChanges reads it.
// The content is not compressed, because the repository compresses it later.
func WriteChanges(w io.Writer, info Info, content io.Reader) error {
	buffered := bufio.NewWriterSize(w, 4*rawzstd.MaxBlock)
	frame := rawzstd.NewWriter(buffered)
	blocks := bufio.NewWriterSize(frame, rawzstd.MaxBlock)
	if err := write(buffered, changesMagic, info, blocks, content); err != nil {
		return err
	}
	return errors.Join(blocks.Flush(), frame.Close(), buffered.Flush())
}

// write writes the file's header (magic and info) directly to w. It then copies the content to the second
// writer, which encodes it.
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
	// Unpack, if not nil, is called by Save with the content of the first file. It returns equivalent
	// content that deduplicates better against other backups, which Save stores instead.
	Unpack func(io.Reader) (io.ReadCloser, error)
}

// Read starts reading a file from r. Closing the backup does not close r.
func Read(r io.Reader) (*Backup, error) { return readFile(r, fileMagic) }

// ReadChanges starts reading the output of WriteChanges. The result can be added to a repository with Save.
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
	_, _ = buffered.Discard(len(magic)) // This cannot fail, because Peek has buffered the bytes.
	head, err := readLine(buffered, maxInfo)
	b := &Backup{}
	if err == nil {
		err = json.Unmarshal(head, &b.Info)
	}
	if err == nil {
		// Check that content follows, because zstd would accept missing input as empty content.
		_, err = buffered.Peek(1)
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

// Save is like Copy, but writes to the file that t names. The file is replaced atomically and durably.
func Save(t Target, r io.Reader) (info *Info, err error) {
	if old, err := os.Stat(t.Name); err == nil && !old.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a file that can be replaced: use - to write to the standard output", t.Name)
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

// read is like Read, but decrypts the file with k. If k is nil, the file must not be encrypted.
func (k *key) read(r io.Reader) (*Backup, error) {
	buffered := bufio.NewReader(r)
	header, _ := buffered.Peek(len(ageHeader)) // A file shorter than the header counts as unencrypted.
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

// fileReader is a reader whose Close also closes the underlying file.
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
