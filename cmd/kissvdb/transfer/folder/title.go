package folder

import (
	"cmp"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"
)

// maxTitleSearch is the number of bytes in which a title is sought. It bounds the time that is spent on a huge file,
// which the nodes will probably refuse.
const maxTitleSearch = 1 << 20

var (
	// frontMatter matches a block of YAML or TOML at the start of a text.
	frontMatter = regexp.MustCompile(`(?ms)\A(?:---[ \t]*\n.*?^(?:---|\.\.\.)|\+\+\+[ \t]*\n.*?^\+\+\+)[ \t]*$`)
	// titleEntry captures the value of the title in front matter, with the indented lines that continue it.
	titleEntry = regexp.MustCompile(`(?mi)^["']?title["']?[ \t]*[:=](.*(?:\n+[ \t].*)*)`)

	codeFence  = regexp.MustCompile("^[ \t]*(?:(?:[-+*]|\\d+[.)])[ \t]+)?(?:(`{3,})[^`]*$|(~{3,}))")
	atxHeading = regexp.MustCompile(`^ {0,3}#{1,6}(?:[ \t]+(.*?))??(?:[ \t]+#+)?[ \t]*$`)
	underline  = regexp.MustCompile(`^ {0,3}(?:=+|-+)[ \t]*$`)
	ruleLine   = regexp.MustCompile(`^ {0,3}(?:[-*_][ \t]*){3,}$`)
	// otherBlock matches the first line of a list, a quotation, a table or HTML.
	otherBlock = regexp.MustCompile(`^ {0,3}(?:(?:[-+*]|1[.)])[ \t]|[>|<])`)
)

// findTitle returns the title in the front matter of a text, or else its first heading, or else name.
func findTitle(text, name string) string {
	text = strings.ToValidUTF8(text[:min(len(text), maxTitleSearch)], "")
	matter := frontMatter.FindString(text)
	return cmp.Or(oneLine(titleOfFrontMatter(matter)), oneLine(firstHeading(text[len(matter):])), name)
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// titleOfFrontMatter parses only the entry of the title, because front matter is often not valid YAML as a whole.
// The strings of TOML are YAML too.
func titleOfFrontMatter(matter string) string {
	match := titleEntry.FindStringSubmatch(matter)
	if match == nil {
		return ""
	}
	var entry struct{ Title string }
	if yaml.Unmarshal([]byte("title: "+match[1]), &entry) != nil {
		return strings.TrimSpace(match[1]) // A title such as "Pumps: a guide" lacks its quotes.
	}
	return strings.ToValidUTF8(entry.Title, "")
}

// firstHeading returns the first heading of a Markdown text that is not empty, and is outside of code and comments.
func firstHeading(text string) string {
	var (
		paragraph []string          // the lines that an underline would turn into a heading
		endsBlock func(string) bool // recognizes the last line of the current code fence or comment, if any
		inOther   bool              // whether an otherBlock has begun since the last empty line
	)
	for line := range strings.SplitSeq(text, "\n") {
		if endsBlock != nil {
			if endsBlock(line) {
				endsBlock = nil
			}
			continue
		}
		heading := atxHeading.FindStringSubmatch(line)
		if heading != nil && heading[1] != "" {
			return heading[1]
		}
		if paragraph != nil && underline.MatchString(line) {
			return strings.Join(paragraph, " ")
		}
		endsBlock = literalBlock(line)
		switch {
		case endsBlock != nil, heading != nil, strings.TrimSpace(line) == "", strings.HasSuffix(line, "-->"),
			underline.MatchString(line), ruleLine.MatchString(line):
			paragraph, inOther = nil, false
		case inOther, otherBlock.MatchString(line):
			paragraph, inOther = nil, true
		case paragraph != nil || !strings.HasPrefix(line, "    ") && !strings.HasPrefix(line, "\t"):
			paragraph = append(paragraph, line)
		}
	}
	return ""
}

// literalBlock returns nil unless line opens a code fence or a comment of several lines. Otherwise, it returns a
// function that recognizes the line that closes it.
func literalBlock(line string) func(string) bool {
	if match := codeFence.FindStringSubmatch(line); match != nil {
		fence := match[1] + match[2]
		return func(line string) bool {
			line = strings.TrimSpace(line)
			return strings.HasPrefix(line, fence) && strings.Trim(line, fence[:1]) == ""
		}
	}
	endsComment := func(line string) bool { return strings.Contains(line, "-->") }
	if strings.HasPrefix(strings.TrimSpace(line), "<!--") && !endsComment(line) {
		return endsComment
	}
	return nil
}
