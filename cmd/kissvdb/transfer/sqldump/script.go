package sqldump

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

var (
	vacuum = regexp.MustCompile(`(?i)^VACUUM(\s+main)?$`)
	// displayCommand matches the commands of the sqlite3 shell that do not change the database and can be
	// ignored.
	displayCommand = regexp.MustCompile(`^\.(bail|changes|databases|echo|eqp|explain|headers?|indexes|mode|` +
		`nullvalue|print|schema|separator|show|stats|tables|timeout|timer|width)\b`)
	exitCommand = regexp.MustCompile(`^\.(exit|quit)\b`)
)

// verbOf returns the kind of the statement sql. An invalid statement is treated as a write, so that it
// reaches SQLite and is refused there.
func verbOf(sql string) syntax.Verb {
	c, err := syntax.Classify(sql)
	if err != nil {
		return syntax.VerbWrite
	}
	return c.Verb
}

// hasNoEffect reports whether a statement leaves the data unchanged.
func hasNoEffect(sql string) bool {
	switch syntax.FirstWord(sql) {
	case "SELECT", "VALUES", "EXPLAIN", "WITH":
		return verbOf(sql) != syntax.VerbWrite
	}
	return vacuum.MatchString(sql)
}

// isDumpWrapper reports whether sql is one of the statements that wrap a dump: BEGIN, COMMIT or PRAGMA
// foreign_keys. The import skips them because it manages its own transactions.
func isDumpWrapper(sql string) bool {
	switch verbOf(sql) {
	case syntax.VerbBegin, syntax.VerbCommit, syntax.VerbForeignKeys, syntax.VerbSetForeignKeys:
		return true
	}
	return false
}

// scriptReader splits a script into statements.
type scriptReader struct {
	text  *bufio.Reader
	line  int
	ready []row.Row
	ended bool
}

func newScriptReader(src *formats.Input) *scriptReader {
	return &scriptReader{text: src.Text(), line: 1}
}

func (s *scriptReader) Next() (row.Row, error) {
	for len(s.ready) == 0 {
		if s.ended {
			return row.Row{}, io.EOF
		}
		if err := s.split(); err != nil {
			return row.Row{}, err
		}
	}
	r := s.ready[0]
	s.ready = s.ready[1:]
	return r, nil
}

// sentinel detects whether a chunk of a script ends in the middle of a statement. It is appended to the
// chunk, and parses as a statement of its own only if the chunk ends between two statements.
const sentinel = "SELECT 'the part ends here'"

// split reads the next chunk of complete statements.
func (s *scriptReader) split() error {
	var part []byte
	for enough := formats.HeadBytes; ; {
		line, err := s.readLine(part)
		part = append(part, line...)
		s.ended = errors.Is(err, io.EOF)
		if err != nil && !s.ended {
			return fmt.Errorf("line %d: %w", s.line+bytes.Count(part, []byte("\n")), err)
		}
		if !s.ended && len(part) <= formats.MaxRecord &&
			(len(part) < enough || !bytes.HasSuffix(bytes.TrimSpace(line), []byte(";"))) {
			continue
		}
		found, err := syntax.Split(string(part) + "\n;" + sentinel)
		last := len(found) - 1
		if err == nil && last >= 0 && string(found[last].SQL) == sentinel &&
			(s.ended || syntax.Complete(string(part))) {
			at := 0
			for _, statement := range found[:last] {
				start := at + bytes.Index(part[at:], statement.SQL)
				s.line += bytes.Count(part[at:start], []byte("\n"))
				s.ready = append(s.ready, row.Row{Line: s.line, Statement: &row.Statement{SQL: string(statement.SQL)}})
				at = start + len(statement.SQL)
				s.line += bytes.Count(statement.SQL, []byte("\n"))
			}
			s.line += bytes.Count(part[at:], []byte("\n"))
			return nil
		}
		if s.ended || len(part) > formats.MaxRecord {
			return fmt.Errorf("line %d or later: a statement, a comment or a quoted text does not end", s.line)
		}
		enough = 2 * len(part)
	}
}

// readLine returns the next line of the script. Its argument is the text read so far. A line counts as a
// command of the sqlite3 shell only if that text ends between two statements. Display commands such as .mode
// become empty lines.
func (s *scriptReader) readLine(part []byte) ([]byte, error) {
	line, err := formats.ReadLine(s.text)
	switch {
	case err != nil:
		return line, err
	case bytes.IndexByte(line, 0) >= 0:
		return nil, errors.New("has a NUL character, so it is not SQL")
	case line[0] != '.' || !betweenStatements(part):
		return line, nil
	case displayCommand.Match(line):
		return []byte("\n"), nil
	case exitCommand.Match(line):
		return nil, io.EOF
	}
	return nil, fmt.Errorf("%s is a command of the sqlite3 shell: "+
		"run the script there, and import its database", row.Clip(bytes.TrimSpace(line)))
}

// betweenStatements reports whether part ends after a statement, outside a comment.
func betweenStatements(part []byte) bool {
	return syntax.Complete(string(part)) && !syntax.Complete(string(part)+"x")
}
