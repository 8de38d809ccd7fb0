package formats

import (
	"bytes"
	"cmp"
	"compress/bzip2"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/klauspost/compress/zstd"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// compressedExtensions may follow the format's extension in a file name.
var compressedExtensions = []string{".gz", ".gzip", ".zst", ".zstd", ".bz2"}

// hasMagic reports whether the file has a signature at offset. A negative offset counts
// from the end.
func (s *Input) hasMagic(offset int64, signature string) bool {
	if offset < 0 {
		offset += s.Size
	}
	found := make([]byte, len(signature))
	n, _ := s.file.ReadAt(found, offset) // a read error recurs later, when the file is parsed
	return string(found[:n]) == signature
}

// unpack replaces a compressed file with a decompressed temporary copy.
func (s *Input) unpack() (err error) {
	var content io.Reader
	switch {
	case s.hasMagic(0, "\x1f\x8b"):
		content, err = gzip.NewReader(s.bytes())
	// A zstd file begins with either a data frame or a skippable frame.
	case s.hasMagic(0, "\x28\xb5\x2f\xfd"), s.hasMagic(0, "\x50\x2a\x4d\x18"):
		var d *zstd.Decoder
		if d, err = zstd.NewReader(s.bytes(), zstd.WithDecoderConcurrency(1)); err == nil {
			defer d.Close()
		}
		content = d
	case s.hasMagic(0, "BZh") && s.hasMagic(4, "1AY&SY"):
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
func (s *Input) spool(r io.Reader) error {
	file, err := os.CreateTemp("", "kissvdb-import-")
	if err != nil {
		return err
	}
	s.OnClose(func() error { return errors.Join(file.Close(), os.Remove(file.Name())) })
	size, err := io.Copy(file, r)
	s.file, s.Size = file, size
	return err
}

// checkReadable recognizes unsupported binary formats, and returns an error that explains
// how to convert the file.
func (s *Input) checkReadable() error {
	const spreadsheet = "save the sheet as CSV in the spreadsheet program, " +
		"or convert it with: soffice --headless --convert-to csv FILE"
	var what, how string
	switch {
	case s.hasMagic(0, "PK\x03\x04") && s.isWorkbook():
		what, how = "a spreadsheet (.xlsx or .ods)", spreadsheet
	case s.hasMagic(0, "\xd0\xcf\x11\xe0"):
		what, how = "a spreadsheet of Excel (.xls, or an encrypted .xlsx)", spreadsheet
	case s.hasMagic(0, "PAR1") && (s.hasMagic(-4, "PAR1") || s.hasMagic(4, "\x15") || s.hasMagic(4, "\x00")):
		what = "Parquet (.parquet)"
		how = `convert it to JSON Lines or CSV, for example with: ` +
			`duckdb -c "COPY (FROM read_parquet('FILE')) TO 'rows.jsonl'"`
	case s.hasMagic(0, "PGDMP"):
		what, how = "an archive of pg_dump", ExportTables
	case s.hasMagic(0, "ARROW1\x00"):
		what = "Arrow (.arrow or .feather)"
		how = "convert it to JSON Lines or CSV, for example with pandas.read_feather"
	case s.hasMagic(0, "PK\x03\x04"):
		what, how = "a ZIP archive, such as .zip or .xlsx", "unpack an archive; convert a spreadsheet to CSV"
	case s.hasMagic(257, "ustar\x00"), s.hasMagic(257, "ustar  \x00"),
		s.hasMagic(0, "\xfd7zXZ\x00"), s.hasMagic(0, "7z\xbc\xaf"), s.hasMagic(0, "\x04\x22\x4d\x18"):
		what, how = "a tar, xz, 7z or lz4 archive", "unpack it first"
	default:
		return nil
	}
	return fmt.Errorf("the file is %s, which cannot be imported: %s", what, how)
}

func (s *Input) isWorkbook() bool {
	head := s.head()
	return bytes.Contains(head, []byte("xl/")) || bytes.Contains(head, []byte("opendocument.spreadsheet"))
}

func (s *Input) head() []byte {
	head := make([]byte, HeadBytes)
	n, _ := s.file.ReadAt(head, 0) // a read error recurs later, when the file is parsed
	return head[:n]
}

// detectFormat determines the file's format. It tries the file's signature, then the format that the user named
// with --format, and then the file name extension. For a compressed file without a known extension, it
// guesses from the content.
func (s *Input) detectFormat(named string) (Format, error) {
	path, kind := s.path, s.target.Kind
	if s.hasMagic(0, sqliteMagic) {
		return SQLite, checkFormat(SQLite, kind)
	}
	if s.hasMagic(0, npyMagic) {
		return NPY, checkFormat(NPY, kind)
	}
	for _, extension := range compressedExtensions {
		if strings.HasSuffix(strings.ToLower(path), extension) {
			path = path[:len(path)-len(extension)]
		}
	}
	// ".geojson" is not in the extensions map because Export cannot write GeoJSON.
	if strings.EqualFold(filepath.Ext(path), ".geojson") {
		named = cmp.Or(named, string(JSON))
	}
	f, err := findFormat(named, path, kind)
	if err != nil && named == "" && s.unpacked {
		f, err = findFormat("", "-", kind)
		start := bytes.TrimLeft(s.head(), ByteOrderMark+" \t\r\n")
		if f != SQL && bytes.IndexAny(start, "{[") != 0 {
			f = CSV
		}
	}
	isText := kind == KindDocuments && named == "" && IsTextFileID(filepath.Base(path))
	if option, ok := errors.AsType[*usage.Error](err); ok && isText {
		option.Reason += "; to store a text as one document, import its folder"
	}
	if err != nil {
		return "", err
	}
	return f, checkFormat(f, kind)
}

// sqliteMagic is the signature of a SQLite file.
const sqliteMagic = "SQLite format 3\x00"

// ExportTables tells the user how to bring the tables of another database system.
const ExportTables = "export each table as CSV with a header, and import that into sql/TABLE, " +
	"with --dialect postgres if it comes from PostgreSQL; for MySQL, use SELECT ... INTO OUTFILE and --dialect mysql"
