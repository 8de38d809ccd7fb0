package deploy

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// A set maps the names of a statement set to their texts.
type set map[string]*text

// A text is what one name of a set stands for.
type text struct {
	set, name, sql string
	writes         bool
	statements     []statement
	suspects       []suspect
}

// parseText checks a text as a node does. The function at returns the position of an offset in sql.
func parseText(setName, name, sql string, at func(offset int) position) (*text, error) {
	parsed, err := access.ParseText(name, sql)
	if err != nil {
		return nil, err
	}
	t := &text{set: setName, name: name, sql: strings.Trim(sql, " \t\n"), writes: parsed.Writes()}
	for offset, part := range syntax.Statements(sql) {
		t.statements = append(t.statements, statement{part, at(offset)})
	}
	return t, nil
}

// parseSet parses a file of the directory statements.
func parseSet(name string, file *source) (set, error) {
	if err := access.CheckSetName(name); err != nil {
		return nil, file.whole().wrap(err)
	}
	headers := append(findHeaders(file), header{start: len(file.text)}) // The extra header ends the last text.
	for offset := range syntax.Statements(file.text[:headers[0].start]) {
		return nil, file.at(offset).errorf(`the statement has no name: put a line such as "-- name: add" before it`)
	}
	texts := set{}
	for i, h := range headers[:len(headers)-1] {
		if texts[h.name] != nil {
			return nil, file.at(h.start).errorf("the name %s is used twice", h.name)
		}
		end := headers[i+1].start
		suspects := findSuspects(file, h.end, end)
		t, err := parseText(name, h.name, file.text[h.end:end], func(offset int) position { return file.at(h.end + offset) })
		if err != nil && len(suspects) > 0 {
			return nil, fmt.Errorf("%w: %w", suspects[0].finding(), err)
		}
		if err != nil {
			return nil, file.at(h.start).wrap(err)
		}
		t.suspects = suspects
		texts[h.name] = t
	}
	return texts, nil
}

// A header is a line that begins a text.
type header struct {
	name       string
	start, end int // offsets in the file
}

// headerLine matches a header, with any spacing and case.
var headerLine = regexp.MustCompile(`(?i)^--+[\pZ\t]*name[\pZ\t]*:(.*)`)

// findHeaders returns the headers of a file. Lines within quoted text or within /* */ are not headers.
func findHeaders(file *source) (headers []header) {
	for offset, comment := range syntax.Comments(file.text) {
		if match := headerLine.FindStringSubmatch(comment); match != nil && file.beginsLine(offset) {
			headers = append(headers, header{strings.TrimSpace(match[1]), offset, offset + len(comment)})
		}
	}
	return headers
}
