package deploy

import (
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/sqlchange"
)

// A down migration is SQL with which another tool undoes a migration. Some names and comments identify it beyond doubt,
// and then it never runs. Others only suggest it, as in 7_scale_down.sql, and matter only if the SQL is destructive.

const reasonDown = "it undoes a migration"

// isDownFile reports whether a file is a down migration beyond doubt.
func isDownFile(name string) bool {
	return strings.HasSuffix(name, ".down"+extension) || strings.HasSuffix(name, "/"+downFileName)
}

// bareName returns the name of a file in lower case, without its extension.
func (s *source) bareName() string { return strings.TrimSuffix(strings.ToLower(s.name), extension) }

// These patterns match a bare name. Their groups hold the number and the stem.
var (
	downName = regexp.MustCompile(`^(?:(.+?)[-_. ]+(?:down|undo|rollback|revert)|u(\d.*)|(\d+)[-_.](?:down|undo|rollback)([-_.].+))$`)
	upName   = regexp.MustCompile(`^(?:(.+?)[-_. ]+(?:up|do)|v(\d.*)|(\d+)[-_.](?:up|do)([-_.].+))$`)
)

// downTwins returns the files whose names suggest a down migration. Each has its twin, which is the migration that it
// would undo, or nil if there is no such file.
func downTwins(files []*source) map[*source]*source {
	stems := map[*source]string{}
	ups := map[string]*source{}
	for _, file := range files {
		if strings.Contains(file.name, "/") { // A tool that has a directory for each migration runs them all.
			continue
		}
		name := file.bareName()
		ups[name] = file
		if match := upName.FindStringSubmatch(name); match != nil {
			ups[strings.Join(match[1:], "")] = file
		}
		if match := downName.FindStringSubmatch(name); match != nil && !strings.HasSuffix(name, ".up") {
			stems[file] = strings.Join(match[1:], "")
		}
	}
	twins := map[*source]*source{}
	for file, stem := range stems {
		twins[file] = ups[stem]
	}
	return twins
}

// mayBeWanted reports whether a file can be an ordinary migration although it has a twin. That is the case if its name
// only adds a word to the twin's name, as 1_discount_revert.sql does. Tools mark both files, or use a second extension
// as in 1_a.undo.sql. In another tool's folder, the word "down" is enough.
func mayBeWanted(file, twin *source) bool {
	added, extends := strings.CutPrefix(file.bareName(), twin.bareName())
	isExtension := strings.HasPrefix(added, ".")
	isToolsDown := file.foreign && strings.HasSuffix(added, "down")
	return extends && !isExtension && !isToolsDown
}

// errAmbiguous refuses a file for which mayBeWanted is true.
func errAmbiguous(file, twin *source) error {
	return file.whole().errorf("the name suggests a down migration for %s: "+
		"end the name in .down.sql to skip the file, or run it with --allow %s", twin.name, file.name)
}

// isDestructive reports whether a script removes, renames or overwrites anything.
func isDestructive(script string) bool {
	for _, sql := range syntax.Statements(script) {
		s := step{Change: sqlchange.Parse(sql)}
		if s.removesFromSchema() || s.Op == sqlchange.OpDelete || s.Op == sqlchange.OpUpdate || s.Overwrites {
			return true
		}
	}
	return false
}

// isDestructive reports whether the SQL that the file would run is destructive.
func (s *source) isDestructive() bool {
	text, _ := upText(s)
	return isDestructive(text)
}

// findSections returns the parts of text that lie between two kinds of comments, and contain statements.
func findSections(text string, begins, ends func(offset int, comment string) bool) (sections spans) {
	open := false
	for offset, comment := range syntax.Comments(text) {
		switch {
		case !open && begins(offset, comment):
			sections = append(sections, span{offset, len(text)})
			open = true
		case open && ends(offset, comment):
			sections[len(sections)-1].end = offset
			open = false
		}
	}
	return slices.DeleteFunc(sections, func(s span) bool { return syntax.Count(text[s.start:s.end]) == 0 })
}

// These are the markers of goose, sql-migrate and dbmate.
var (
	downMarker = regexp.MustCompile(`(?i)^--\s*(\+goose\s+|\+migrate\s+|migrate:)down\b`)
	upMarker   = regexp.MustCompile(`(?i)^--\s*(\+goose\s+|\+migrate\s+|migrate:)up\b`)
)

// cutDownSections returns text with spaces in place of the sections that are down migrations beyond doubt.
func cutDownSections(text string) (string, spans) {
	sections := findSections(text,
		func(_ int, comment string) bool { return downMarker.MatchString(comment) || isGoose(comment, "Down") },
		func(_ int, comment string) bool { return upMarker.MatchString(comment) || isGoose(comment, "Up") })
	for _, s := range sections {
		text = text[:s.start] + strings.Repeat(" ", s.end-s.start) + text[s.end:]
	}
	return text, sections
}

// These patterns match the result of markerWords.
var (
	downWords = regexp.MustCompile(`^((migrate|migration|goose|rambler|begin) )?(downs?|undo)( (migration|sql|script|section))?$`)
	upWords   = regexp.MustCompile(`^((migrate|migration|goose|rambler|begin) )?ups?( (migration|sql|script|section))?$`)
	// At the top of a file, rollbackWords more likely begins a note on how to undo the file.
	rollbackWords = regexp.MustCompile(`^((rollback|revert|downgrade)( (migration|sql|script|section))?|create above drop below)$`)
)

// remark matches the explanation in a comment such as "Down: drop the table", with the letter before it.
var remark = regexp.MustCompile(`(?s)(\pL)(:| -) .*`)

// directive matches a comment in lower case that addresses a tool, whatever its name, and captures the command. Options
// may follow "+tool command" and "tool:command". The forms "@tool command" and "tool: command" also begin sentences, so
// they must fill the comment.
var directive = regexp.MustCompile(`^[-/*\s]*(?:(?:\+\pL[\w.-]*[\s:]+|[@!#]?\pL[\w.-]*:)(\pL+)\b|` +
	`(?:[+@!#]\pL[\w-]*[\s./]+|\pL[\w.-]*:\s+)(\pL+)\W*$)`)

// markerWords returns the words of a comment in lower case, without punctuation and without a remark in parentheses. Of
// a directive such as "+micrate Down", it returns only the direction.
func markerWords(comment string) string {
	comment, _, _ = strings.Cut(strings.ToLower(comment), "(")
	if match := directive.FindStringSubmatch(comment); match != nil && isDirection(match[1]+match[2]) {
		return match[1] + match[2]
	}
	isPunctuation := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	return strings.Join(strings.FieldsFunc(comment, isPunctuation), " ")
}

func isDirection(word string) bool {
	return downWords.MatchString(word) || upWords.MatchString(word) || rollbackWords.MatchString(word)
}

// reviewDownMarkers objects to destructive SQL after a comment that suggests a down migration.
func reviewDownMarkers(r *review, file *source, text string) error {
	statements := statementSpans(text)
	begins := func(offset int, comment string) bool {
		preceding, between := statements.locate(offset)
		if !between || !file.beginsLine(offset) {
			return false
		}
		label := markerWords(remark.ReplaceAllString(comment, "$1"))
		return downWords.MatchString(markerWords(comment)) || preceding > 0 && (downWords.MatchString(label) || rollbackWords.MatchString(label))
	}
	ends := func(offset int, comment string) bool {
		_, between := statements.locate(offset)
		return between && upWords.MatchString(markerWords(comment))
	}
	for _, s := range findSections(text, begins, ends) {
		finding := file.at(s.start).errorf("the comment seems to begin a down migration, but the SQL after it runs like any other")
		if !isDestructive(text[s.start:s.end]) {
			r.warn(finding)
		} else if err := r.refuse(file, finding, `write "-- migrate:down" to skip that SQL`); err != nil {
			return err
		}
	}
	return nil
}
