package formats

import (
	"bufio"
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
)

// MaxRecord is the maximum size of one record in a text file, in bytes. It is well above the nodes' default
// limit for a request.
const MaxRecord = 64 << 20

// newJSON returns a reader of JSON objects: one per line, in an array, or concatenated. A
// single object may be a DataFrame; see expandFrame.
func newJSON(text *bufio.Reader, keepIndex bool, notes io.Writer) (in row.Reader, isFrame bool) {
	head, _ := text.Peek(HeadBytes)
	lines := bytes.SplitN(bytes.TrimLeft(head, " \t\r\n"), []byte("\n"), 3)
	array := bytes.HasPrefix(lines[0], []byte("["))
	// Check the second line too, because a JSON Lines file may begin with a malformed line.
	if !array && (isObject(lines[0]) || len(lines) > 1 && isObject(lines[1]) || len(lines) == 1) {
		return expandFrame(&jsonLines{text: text}, keepIndex, notes)
	}
	feed := &lineCounter{Reader: text, line: 1}
	in = &jsonValues{feed: feed, decoder: jsontext.NewDecoder(feed), array: array}
	if array {
		return in, false
	}
	return expandFrame(in, keepIndex, notes)
}

func isObject(line []byte) bool {
	line = bytes.TrimSpace(line)
	return bytes.HasPrefix(line, []byte("{")) && jsontext.Value(line).IsValid()
}

// jsonLines reads one object per line.
type jsonLines struct {
	text *bufio.Reader
	line int
}

func (j *jsonLines) Next() (row.Row, error) {
	for {
		j.line++
		line, err := ReadLine(j.text)
		if err != nil {
			if !errors.Is(err, io.EOF) {
				err = fmt.Errorf("line %d: %w", j.line, err)
			}
			return row.Row{}, err
		}
		if line = bytes.TrimSpace(line); len(line) == 0 {
			continue
		}
		r := row.Row{Line: j.line}
		r.Members, r.Err = row.ParseObject(line)
		r.Err = simplifyJSONError(r.Err)
		return r, nil
	}
}

// ReadLine returns the next line. It is valid until the next call.
func ReadLine(text *bufio.Reader) ([]byte, error) {
	line, err := text.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		long := bytes.Clone(line)
		for errors.Is(err, bufio.ErrBufferFull) {
			if len(long) > MaxRecord {
				return nil, errTooLong
			}
			line, err = text.ReadSlice('\n')
			long = append(long, line...)
		}
		line = long
	}
	if errors.Is(err, io.EOF) && len(line) > 0 {
		err = nil
	}
	return line, err
}

var errTooLong = fmt.Errorf("has a record of more than %d MiB", MaxRecord>>20)

// simplifyJSONError strips the parser's internal details from a syntax error.
func simplifyJSONError(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("is not valid JSON: it ends too early")
	}
	var syntax *jsontext.SyntacticError
	if !errors.As(err, &syntax) {
		return err
	}
	return fmt.Errorf("is not valid JSON: %w (byte %d)", syntax.Err, syntax.ByteOffset+1)
}

// jsonValues reads the objects of an array, or concatenated objects. A syntax error is
// fatal, because the start of the next object cannot be found.
type jsonValues struct {
	feed    *lineCounter
	decoder *jsontext.Decoder
	array   bool
	open    bool
}

func (j *jsonValues) Next() (row.Row, error) {
	if j.array && !j.open {
		if _, err := j.decoder.ReadToken(); err != nil {
			return row.Row{}, j.wrap(err)
		}
		j.open = true
	}
	j.feed.recordBytes = 0
	kind := j.decoder.PeekKind()
	if j.array && kind == ']' {
		// Consume the end of the array and the rest of any objects that enclose it.
		for j.decoder.StackDepth() > 0 {
			j.feed.recordBytes = 0
			if _, err := j.decoder.ReadToken(); err != nil {
				return row.Row{}, j.wrap(err)
			}
		}
		if _, err := j.decoder.ReadToken(); !errors.Is(err, io.EOF) {
			return row.Row{}, fmt.Errorf("line %d: there is more text after the array", j.line())
		}
		return row.Row{}, io.EOF
	}
	r := row.Row{Line: j.line()}
	var err error
	if r.Members, err = row.ReadObject(j.decoder); errors.Is(err, row.ErrNotObject) {
		r.Err, err = err, nil
	}
	if errors.Is(err, io.EOF) && !j.array {
		return row.Row{}, io.EOF
	}
	return r, j.wrap(err)
}

func (j *jsonValues) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("line %d: %w", j.line(), simplifyJSONError(err))
}

// line returns the line of the next value.
func (j *jsonValues) line() int {
	ahead := j.decoder.UnreadBuffer()
	skipped := len(ahead) - len(bytes.TrimLeft(ahead, ", \t\r\n"))
	return j.feed.line - bytes.Count(ahead[skipped:], []byte("\n"))
}

// lineCounter counts the lines read and limits the size of a record, since an unclosed
// quote would otherwise read the whole file into memory.
type lineCounter struct {
	io.Reader
	line        int
	recordBytes int
}

// Read implements io.Reader.
func (c *lineCounter) Read(p []byte) (int, error) {
	if c.recordBytes > MaxRecord {
		return 0, errTooLong
	}
	n, err := c.Reader.Read(p)
	c.recordBytes += n
	c.line += bytes.Count(p[:n], []byte("\n"))
	return n, err
}
