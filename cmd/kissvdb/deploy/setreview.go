package deploy

import (
	"regexp"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// A header that goes unnoticed adds its statements to the previous text, so that a call runs both.
var (
	// headerShape matches a comment that consists of a keyword and a name, optionally with a suffix of sqlc such as :one.
	headerShape = regexp.MustCompile(`^\W+([A-Za-z]{3,5})(\W+)([A-Za-z][\w-]*)(\s+:\w+)?\W*$`)
	// firstLine matches a comment up to the end of its first line with a word.
	firstLine = regexp.MustCompile(`^\W+.*`)
	// colonless matches a header without its colon, which is suspect even if the previous statement lacks its semicolon.
	colonless = regexp.MustCompile(`^--\s*name[\s=;]+\w+\s*$`)
)

// A suspect is a comment that looks like a mistyped header.
type suspect struct {
	file *source
	at   position
	name string
}

func (s suspect) finding() error {
	return s.at.errorf(`write "-- name: %s" on a line of its own if this comment should begin a text`, s.name)
}

// findSuspects returns the suspects in the part of a file between two headers.
func findSuspects(file *source, start, end int) (suspects []suspect) {
	sql := file.text[start:end]
	statements := statementSpans(sql)
	for offset, comment := range syntax.Comments(sql) {
		match := headerShape.FindStringSubmatch(firstLine.FindString(comment))
		if match == nil || !resemblesName(strings.ToLower(match[1]), strings.Contains(match[2], ":")) {
			continue
		}
		preceding, between := statements.locate(offset)
		separates := between && preceding > 0 && preceding < len(statements)
		if separates || colonless.MatchString(comment) && file.beginsLine(start+offset) {
			suspects = append(suspects, suspect{file, file.at(start + offset), match[3]})
		}
	}
	return suspects
}

// resemblesName reports whether word is "name", perhaps with swapped letters. Before a colon, one letter may also be
// missing, added or replaced.
func resemblesName(word string, beforeColon bool) bool {
	if !beforeColon || slices.Contains([]string{"game", "same"}, word) {
		letters := []byte(word)
		slices.Sort(letters)
		return word[0] == 'n' && string(letters) == "aemn"
	}
	forms := []string{"name", "ame", "nme", "nae", "nam"}
	for i := range word {
		if slices.Contains(forms, word[:i]+word[i+1:]) {
			return true
		}
	}
	return slices.Contains(forms, word)
}

// review reports the probable mistakes in a text. A suspect is only a warning if the database has that text already.
func (t *text) review(r *review, isStored bool) error {
	for _, s := range t.suspects {
		if isStored {
			r.warn(s.finding())
		} else if err := r.refuse(s.file, s.finding(), "otherwise reword the comment"); err != nil {
			return err
		}
	}
	for _, s := range t.statements {
		for _, param := range syntax.ParamNames(s.sql) {
			if strings.EqualFold(param[1:], "sub") {
				r.warn(s.at.errorf("set %s, statement %s: the caller chooses the value of %s; write :_sub for the user of the token",
					t.set, t.name, param))
			}
		}
	}
	if t.set == r.publicSet {
		t.reviewAsPublic(r)
	}
	return nil
}

// reviewAsPublic warns if no visitor can call t.
func (t *text) reviewAsPublic(r *review) {
	const finding = "set %s, statement %s: no visitor can call this, because %s; move it to the set of signed-in users"
	first := t.statements[0]
	if t.writes {
		r.warn(first.at.errorf(finding, t.set, t.name, "it writes"))
		return
	}
	params := syntax.ParamNames(first.sql)
	if i := slices.IndexFunc(params, func(param string) bool { return param[1] == '_' }); i >= 0 {
		r.warn(first.at.errorf(finding, t.set, t.name, "only a token sets "+params[i]))
	}
}
