package formats

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	unicodetext "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
	"golang.org/x/text/transform"
)

// An Input is an input file that can be read repeatedly, as bytes or decoded to UTF-8.
type Input struct {
	Format    Format
	Size      int64       // the size of the content in bytes
	BytesRead int64       // bytes consumed by the latest reader
	Origin    fs.FileInfo // describes the original file; nil for standard input or a pipe
	Unit      string      // what the positions of the rows count: "line" or "row"

	path    string
	options Options
	target  Target
	notes   io.Writer

	file     *os.File // the input file, or a temporary copy of its contents
	unpacked bool
	closers  []func() error    // run in reverse order by Close
	charset  encoding.Encoding // the text encoding, or nil for UTF-8
	exact    bool              // whether to avoid the guesses that could change or drop a cell
	binary   bool              // whether cells may hold any bytes, so that their reader has to check the encoding
}

func (s *Input) open(path string, stdin io.Reader) error {
	if path == "-" {
		return s.spool(stdin)
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	s.OnClose(file.Close)
	info, err := file.Stat()
	if err != nil {
		return err
	}
	if info.IsDir() {
		return fmt.Errorf("%s is a directory: import its files one at a time", path)
	}
	if !info.Mode().IsRegular() {
		return s.spool(file)
	}
	s.file, s.Size, s.Origin = file, info.Size(), info
	return nil
}

// Name returns the name of a regular file that has the content.
func (s *Input) Name() string { return s.file.Name() }

// OnClose adds a function for Close to call.
func (s *Input) OnClose(closer func() error) { s.closers = append(s.closers, closer) }

// Close closes the file, and removes its temporary copies.
func (s *Input) Close() {
	for _, closer := range slices.Backward(s.closers) {
		// Errors are ignored because the files were only read or are temporary.
		_ = closer()
	}
}

// bytes returns a reader of the raw file.
func (s *Input) bytes() io.Reader {
	s.BytesRead = 0
	return &counter{io.NewSectionReader(s.file, 0, s.Size), &s.BytesRead}
}

type counter struct {
	io.Reader
	n *int64
}

// Read implements io.Reader.
func (c *counter) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	*c.n += int64(n)
	return n, err
}

// Text returns a reader of the file in UTF-8, without a byte order mark and the skipped lines.
func (s *Input) Text() *bufio.Reader {
	r := s.bytes()
	if s.charset != nil {
		r = transform.NewReader(r, s.charset.NewDecoder())
	}
	text := bufio.NewReaderSize(r, HeadBytes)
	if start, err := text.Peek(len(ByteOrderMark)); err == nil && string(start) == ByteOrderMark {
		_, _ = text.Discard(len(ByteOrderMark)) // cannot fail, because Peek has buffered these bytes
	}
	if head, _ := text.Peek(HeadBytes); s.endsLinesWithCR(head) {
		text = bufio.NewReaderSize(&crToLF{text}, HeadBytes)
	}
	discardLines(text, s.options.SkipLines)
	return text
}

// endsLinesWithCR reports whether head, the start of the file, has the line endings of classic Mac OS.
func (s *Input) endsLinesWithCR(head []byte) bool {
	first, _, _ := bytes.Cut(head, []byte("\n"))
	before, _, found := bytes.Cut(first, []byte("\r"))
	quoted := bytes.Count(before, []byte(`"`))%2 == 1
	if !found || s.binary || s.exact && quoted {
		return false
	}
	return bytes.Count(head, []byte("\r")) > bytes.Count(head, []byte("\n")) && !bytes.Contains(head, []byte("\r\n"))
}

// discardLines skips up to n lines. It stops at an error, which the next read returns again.
func discardLines(text *bufio.Reader, n int) {
	for n > 0 {
		_, err := text.ReadSlice('\n')
		if err == nil {
			n--
		} else if !errors.Is(err, bufio.ErrBufferFull) {
			return
		}
	}
}

const (
	// ByteOrderMark may precede a text, and is not part of it.
	ByteOrderMark = "\uFEFF"
	// HeadBytes is the size of the sample from which a file's format is detected.
	HeadBytes = 64 << 10
)

// crToLF replaces carriage returns with line feeds.
type crToLF struct{ io.Reader }

// Read implements io.Reader.
func (m *crToLF) Read(p []byte) (int, error) {
	n, err := m.Reader.Read(p)
	for i, b := range p[:n] {
		if b == '\r' {
			p[i] = '\n'
		}
	}
	return n, err
}

// ErrNotUTF8 is the error for text whose encoding is not known.
var ErrNotUTF8 = errors.New("the text is not UTF-8: --encoding names its encoding")

// setEncoding sets the named encoding, or detects it if name is empty. Unless s.exact is set, text that is not
// Unicode may be read as Windows-1252, which is reported to notes.
func (s *Input) setEncoding(name string, notes io.Writer) (err error) {
	if name != "" {
		s.charset, err = FindEncoding(name)
		return err
	}
	// MySQL escapes NUL bytes, so they tell UTF-16 from bytes that only begin like it.
	if s.binary && !bytes.Contains(s.head(), []byte{0}) {
		return nil
	}
	r := bufio.NewReaderSize(s.bytes(), HeadBytes)
	start, err := r.Peek(4)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if s.charset = WideEncoding(start); s.charset != nil || s.binary {
		return nil
	}
	if s.options.SkipLines > 0 {
		r = s.Text()
	}
	line, sample, err := firstNotUTF8(r)
	if err != nil || sample == nil {
		return err
	}
	if s.exact || !looksWindows1252(sample) {
		return fmt.Errorf("line %d: %w", s.options.SkipLines+line, ErrNotUTF8)
	}
	s.charset = charmap.Windows1252
	fmt.Fprintln(notes, "The text is read as Windows-1252. If letters are wrong, name its encoding with --encoding.")
	return nil
}

// WideEncoding detects UTF-16 and UTF-32 from a byte order mark or a leading ASCII
// character. It returns nil for other text.
func WideEncoding(start []byte) encoding.Encoding {
	// is reports whether start begins with the bytes in pattern, where -1 matches any nonzero byte.
	is := func(pattern ...int) bool {
		for i, want := range pattern {
			if i >= len(start) || want >= 0 && int(start[i]) != want || want < 0 && start[i] == 0 {
				return false
			}
		}
		return true
	}
	switch {
	case is(0xff, 0xfe, 0, 0), is(-1, 0, 0, 0):
		return utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM)
	case is(0, 0, 0xfe, 0xff), is(0, 0, 0, -1):
		return utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM)
	case is(0xff, 0xfe), is(-1, 0):
		return unicodetext.UTF16(unicodetext.LittleEndian, unicodetext.IgnoreBOM)
	case is(0xfe, 0xff), is(0, -1):
		return unicodetext.UTF16(unicodetext.BigEndian, unicodetext.IgnoreBOM)
	}
	return nil
}

// firstNotUTF8 returns the number of the first line that is not UTF-8, and the text
// around it. sample is nil if all lines are valid.
func firstNotUTF8(r io.Reader) (line int, sample []byte, err error) {
	line = 1
	buffer := make([]byte, HeadBytes)
	kept := 0 // bytes of a character that continues in the next read
	for {
		n, err := io.ReadFull(r, buffer[kept:])
		part := buffer[:kept+n]
		end := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
		if err != nil && !end {
			return 0, nil, err
		}
		whole := part
		if !end {
			whole = part[:lastStart(part)]
		}
		if !utf8.Valid(whole) {
			wrong := 0
			for r, n := utf8.DecodeRune(whole); r != utf8.RuneError || n > 1; r, n = utf8.DecodeRune(whole[wrong:]) {
				wrong += n
			}
			return line + bytes.Count(whole[:wrong], []byte("\n")), whole, nil
		}
		if end {
			return 0, nil, nil
		}
		line += bytes.Count(whole, []byte("\n"))
		kept = copy(buffer, part[len(whole):])
	}
}

// lastStart returns the index at which the last character of text starts.
func lastStart(text []byte) int {
	for i := len(text) - 1; i >= max(0, len(text)-utf8.UTFMax); i-- {
		if utf8.RuneStart(text[i]) {
			return i
		}
	}
	return len(text)
}

// looksWindows1252 reports whether text, which is not valid UTF-8, is plausible as Windows-1252. Text in
// other encodings, when decoded as Windows-1252, tends to have runs of non-ASCII letters or symbols inside
// words. Text with many valid UTF-8 sequences is assumed to be damaged UTF-8.
func looksWindows1252(text []byte) bool {
	high, runs, signs, valid := 0, 0, 0, 0
	letter := func(i int) bool {
		return i >= 0 && i < len(text) && unicode.IsLetter(charmap.Windows1252.DecodeByte(text[i]))
	}
	for i, b := range text {
		if b < utf8.RuneSelf {
			continue
		}
		high++
		if _, n := utf8.DecodeRune(text[i:]); n > 1 {
			valid++
		}
		switch r := charmap.Windows1252.DecodeByte(b); {
		case letter(i):
			if i > 0 && text[i-1] >= utf8.RuneSelf && letter(i-1) {
				runs++
			}
		case unicode.IsControl(r),
			letter(i-1) && (letter(i+1) || i+1 < len(text) && text[i+1] >= utf8.RuneSelf) && r != '’' && r != '·':
			signs++
		}
	}
	return 2*(runs+signs) <= high+1 && 5*signs <= high && 4*valid <= high
}
