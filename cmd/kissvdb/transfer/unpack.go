package transfer

import (
	"bytes"
	"compress/bzip2"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/klauspost/compress/zstd"
)

// compressedExtensions follow the extension of the format in the name of a file.
var compressedExtensions = []string{".gz", ".gzip", ".zst", ".zstd", ".bz2"}

// has reports whether the file has a signature at an offset, which counts from the end
// if it is negative.
func (s *source) has(offset int64, signature string) bool {
	if offset < 0 {
		offset += s.size
	}
	found := make([]byte, len(signature))
	n, _ := s.file.ReadAt(found, offset) // an error comes again when the file is read
	return string(found[:n]) == signature
}

// unpack replaces a compressed file by a temporary one with its content.
func (s *source) unpack() (err error) {
	var content io.Reader
	switch {
	case s.has(0, "\x1f\x8b"):
		content, err = gzip.NewReader(s.bytes())
	case s.has(0, "\x28\xb5\x2f\xfd"), s.has(0, "\x50\x2a\x4d\x18"): // a frame, or a skippable one
		var d *zstd.Decoder
		if d, err = zstd.NewReader(s.bytes(), zstd.WithDecoderConcurrency(1)); err == nil {
			defer d.Close()
		}
		content = d
	case s.has(0, "BZh") && s.has(4, "1AY&SY"):
		content = bzip2.NewReader(s.bytes())
	default:
		return nil
	}
	if err == nil {
		err = s.spool(content)
	}
	if err != nil {
		return fmt.Errorf("the compressed file cannot be unpacked: %w", err)
	}
	s.unpacked = true
	return nil
}

// spool copies a stream to a temporary file, which becomes the file of the source.
func (s *source) spool(r io.Reader) error {
	file, err := os.CreateTemp("", "kissvdb-import-")
	if err != nil {
		return err
	}
	s.closers = append(s.closers, func() error { return errors.Join(file.Close(), os.Remove(file.Name())) })
	size, err := io.Copy(file, r)
	s.file, s.size = file, size
	return err
}

// checkReadable returns an error that says how to convert a file of a known binary format.
func (s *source) checkReadable() error {
	const spreadsheet = "save the sheet as CSV in the spreadsheet program, or convert it with: soffice --headless --convert-to csv FILE"
	var what, how string
	switch {
	case s.has(0, "PK\x03\x04") && s.isWorkbook():
		what, how = "a spreadsheet (.xlsx or .ods)", spreadsheet
	case s.has(0, "\xd0\xcf\x11\xe0"):
		what, how = "a spreadsheet of Excel (.xls, or an encrypted .xlsx)", spreadsheet
	case s.has(0, "PAR1") && (s.has(-4, "PAR1") || s.has(4, "\x15") || s.has(4, "\x00")):
		what, how = "Parquet (.parquet)", `convert it to JSON Lines or CSV, for example with: duckdb -c "COPY (FROM read_parquet('FILE')) TO 'rows.jsonl'"`
	case s.has(0, "ARROW1\x00"):
		what, how = "Arrow (.arrow or .feather)", "convert it to JSON Lines or CSV, for example with pandas.read_feather"
	case s.has(0, "PK\x03\x04"):
		what, how = "a ZIP archive, such as .zip or .xlsx", "unpack an archive; convert a spreadsheet to CSV"
	case s.has(257, "ustar\x00"), s.has(257, "ustar  \x00"), s.has(0, "\xfd7zXZ\x00"), s.has(0, "7z\xbc\xaf"), s.has(0, "\x04\x22\x4d\x18"):
		what, how = "a tar, xz, 7z or lz4 archive", "unpack it first"
	default:
		return nil
	}
	return fmt.Errorf("the file is %s, which cannot be imported: %s", what, how)
}

func (s *source) isWorkbook() bool {
	head := s.head()
	return bytes.Contains(head, []byte("xl/")) || bytes.Contains(head, []byte("opendocument.spreadsheet"))
}

func (s *source) head() []byte {
	head := make([]byte, headBytes)
	n, _ := s.file.ReadAt(head, 0) // an error comes again when the file is read
	return head[:n]
}

// format returns the format of the file: the one that its signature shows, the named
// one, or that of its name. A compressed file often has no other extension.
func (s *source) format(named, path string, m model) (format, error) {
	if s.has(0, sqliteMagic) {
		return formatSQLite, checkFormat(formatSQLite, m)
	}
	if s.has(0, npyMagic) {
		return formatNPY, checkFormat(formatNPY, m)
	}
	for _, extension := range compressedExtensions {
		if strings.HasSuffix(strings.ToLower(path), extension) {
			path = path[:len(path)-len(extension)]
		}
	}
	f, err := findFormat(named, path, m)
	if err != nil && named == "" && s.unpacked {
		f, err = findFormat("", "-", m)
		if start := bytes.TrimLeft(s.head(), byteOrderMark+" \t\r\n"); f != formatSQL && bytes.IndexAny(start, "{[") != 0 {
			f = formatCSV
		}
	}
	if err != nil {
		return "", err
	}
	return f, checkFormat(f, m)
}
