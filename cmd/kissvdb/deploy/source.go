package deploy

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// A source is an SQL file. Its text has no byte order mark, and its lines end with LF, so that neither its effect nor
// its checksum depends on the system on which it was checked out.
type source struct {
	path  string
	name  string // the path within its folder, with slashes, which identifies a migration in the history
	text  string
	lines []int // the offset of each line
	// foreign is true for a migration that follows the conventions of another tool.
	foreign bool
	// listed is true if Drizzle's journal lists the file.
	listed bool
	// stray says why that tool would not run the file. It is empty for all other files.
	stray string
}

func readSource(dir, name string) (*source, error) {
	content, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		return nil, err
	}
	return newSource(dir, name, string(content))
}

func newSource(dir, name, content string) (*source, error) {
	path := filepath.Join(dir, name)
	if !utf8.ValidString(name) {
		return nil, fmt.Errorf("the name of the file %q is not UTF-8", path)
	}
	lineEnd := "\r\n"
	if !strings.Contains(content, "\n") {
		lineEnd = "\r"
	}
	content = strings.TrimPrefix(content, "\ufeff")
	s := &source{path: path, name: name, text: strings.ReplaceAll(content, lineEnd, "\n")}
	offset := 0
	for line := range strings.Lines(s.text) {
		s.lines = append(s.lines, offset)
		if !utf8.ValidString(line) || strings.Contains(line, "\x00") {
			return nil, s.at(offset).errorf("the file is not UTF-8 text: save it as UTF-8")
		}
		offset += len(line)
	}
	// SQLite accepts a comment without an end, which would silently hide the rest of the file.
	for offset, comment := range syntax.Comments(s.text) {
		if body, ok := strings.CutPrefix(comment, "/*"); ok && !strings.HasSuffix(body, "*/") {
			return nil, s.at(offset).errorf("the comment has no closing */")
		}
	}
	return s, nil
}

func (s *source) checksum() string { return fmt.Sprintf("%x", sha256.Sum256([]byte(s.text))) }

// at returns the position of an offset in the text.
func (s *source) at(offset int) position {
	line, _ := slices.BinarySearch(s.lines, offset+1)
	return position{s.path, line}
}

// whole returns the position that stands for the whole file.
func (s *source) whole() position { return position{origin: s.path} }

// beginsLine reports whether only space precedes an offset in its line.
func (s *source) beginsLine(offset int) bool {
	start := s.lines[s.at(offset).line-1]
	return strings.Trim(s.text[start:offset], " \t\f\ufeff") == ""
}

// A span is a range of offsets in a text.
type span struct{ start, end int }

// spans lists ranges in ascending order.
type spans []span

func statementSpans(script string) (all spans) {
	for offset, sql := range syntax.Statements(script) {
		all = append(all, span{offset, offset + len(sql)})
	}
	return all
}

// locate returns the number of spans that begin before an offset, and whether the offset is outside all spans.
func (all spans) locate(offset int) (preceding int, between bool) {
	preceding, _ = slices.BinarySearchFunc(all, offset, func(s span, offset int) int { return s.start - offset })
	return preceding, preceding == 0 || all[preceding-1].end <= offset
}

// A position tells the user where to look for the cause of an error.
type position struct {
	origin string // a file or a table
	line   int    // counted from 1, or 0 for the whole origin
}

// String returns the position as compilers write it.
func (p position) String() string {
	if p.line == 0 {
		return p.origin
	}
	return fmt.Sprintf("%s:%d", p.origin, p.line)
}

func (p position) wrap(err error) error { return &positionError{p, err} }

func (p position) errorf(format string, args ...any) error {
	return p.wrap(fmt.Errorf(format, args...))
}

type positionError struct {
	at    position
	cause error
}

// Error implements error.
func (e *positionError) Error() string { return fmt.Sprintf("%s: %v", e.at, e.cause) }

// Unwrap returns the cause.
func (e *positionError) Unwrap() error { return e.cause }
