package folder

import (
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxSubstitution bounds the bytes of a substitution, so that a title that repeats one cannot become huge.
const maxSubstitution = 256

var (
	// rstMarkup matches the inline markup of reStructuredText. Each alternative has a group for its content.
	rstMarkup = regexp.MustCompile(strings.Join([]string{
		"``(?P<literal>.+?)``",
		`\\ |\\(?P<literal>.)`,
		"(?::[\\w.+:-]+:)?`(?P<reference>[^`]+)`(?:__?|:[\\w.+:-]+:)?",
		`\B\*\*(?P<literal>[^\s*](?:.*?\S)?)\*\*\B`,
		`\B\*(?P<literal>[^\s*](?:[^*]*[^\s*])?)\*\B`,
		`\B\|(?P<substitution>[^\s|](?:[^|]*[^\s|])?)\|(?:__?|\B)`,
		`\[(?:\d+|#[\w-]*|\*)\]_`,
		`\b(?P<literal>[\pL\d]+)__?\b`,
	}, "|"))
	// rstTarget matches the target that follows the text of a link.
	rstTarget = regexp.MustCompile(`\s+<[^<>]*>$`)
	// rstDefinition captures the name, the directive and the argument of a substitution.
	rstDefinition = regexp.MustCompile(`(?m)^\.\. \|([^|\n]+)\|\s+([\w-]+)::(.*)`)
)

// rstTitle returns the first section title of reStructuredText, which is of the first level by definition.
func rstTitle(body string) string {
	title, _ := firstSection(body)
	return removeRSTMarkup(title, substitutions(body))
}

// plainTitle returns the title of a plain text, which is an underlined line that no other text precedes. A comment
// that begins with # is no title.
func plainTitle(body string) string {
	title, afterText := firstSection(body)
	if afterText || strings.HasPrefix(title, "#") {
		return ""
	}
	return removeRSTMarkup(title, substitutions(body))
}

// firstSection returns the first section title, and whether anything but comments and directives precedes it. The
// contents of comments and code are indented, so they cannot have one.
func firstSection(body string) (title string, afterText bool) {
	lines := strings.Split(body+"\n\n", "\n")
	inParagraph := false
	for i, line := range lines[:len(lines)-2] {
		line = strings.TrimRightFunc(line, unicode.IsSpace)
		next := strings.TrimSpace(lines[i+1])
		switch {
		case line == "", line == "..", strings.HasPrefix(line, ".. "), line[0] == ' ', line[0] == '\t':
			inParagraph = false
		case inParagraph:
		case adorns(line, next) && adorns(lines[i+2], next):
			return next, afterText
		case adorns(lines[i+1], line):
			return line, afterText
		default:
			inParagraph, afterText = true, true
		}
	}
	return "", afterText
}

// adorns reports whether line can be the line above or below title. Like Docutils, it accepts a line that is shorter
// than the title if it has four characters.
func adorns(line, title string) bool {
	line = strings.TrimRightFunc(line, unicode.IsSpace)
	return isRule(line) && title != "" && !isRule(title) && len(line) >= min(4, utf8.RuneCountInString(title))
}

// isRule reports whether line repeats one punctuation character.
func isRule(line string) bool {
	const punctuation = "!\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~"
	return line != "" && strings.Contains(punctuation, line[:1]) && strings.Trim(line, line[:1]) == ""
}

// substitutions returns the text of each substitution that body defines. An image has none.
func substitutions(body string) map[string]string {
	texts := map[string]string{}
	for _, match := range rstDefinition.FindAllStringSubmatch(body, -1) {
		name, directive, argument := match[1], match[2], match[3]
		texts[name] = ""
		if directive == "replace" && len(argument) <= maxSubstitution {
			texts[name] = removeRSTMarkup(strings.TrimSpace(argument), nil)
		}
	}
	return texts
}

// removeRSTMarkup returns the text that a reader sees. A substitution that is defined elsewhere appears as its name.
func removeRSTMarkup(title string, substitutions map[string]string) string {
	if len(title) > maxHeadingBytes {
		return ""
	}
	var plain strings.Builder
	end := 0
	for _, match := range rstMarkup.FindAllStringSubmatchIndex(title, -1) {
		plain.WriteString(title[end:match[0]])
		end = match[1]
		for i, group := range rstMarkup.SubexpNames() {
			if group == "" || match[2*i] < 0 {
				continue
			}
			content := title[match[2*i]:match[2*i+1]]
			if text, defined := substitutions[content]; group == "substitution" && defined {
				content = text
			} else if group == "reference" {
				content = referenceText(content)
			}
			plain.WriteString(content)
		}
	}
	return plain.String() + title[end:]
}

// referenceText returns what Sphinx shows of a link or a role, such as "Pump" of "~plant.Pump".
func referenceText(content string) string {
	if name, ok := strings.CutPrefix(content, "~"); ok && !strings.Contains(name, "/") {
		return name[strings.LastIndexByte(name, '.')+1:]
	}
	text := rstTarget.ReplaceAllString(content, "")
	return strings.TrimPrefix(text, "!")
}
