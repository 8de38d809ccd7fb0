package folder

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/pelletier/go-toml/v2"
	"go.yaml.in/yaml/v3"
)

var (
	// frontMatter captures a block of YAML or TOML at the start of a text. As in Hugo and Zola, white space may precede it.
	frontMatter = regexp.MustCompile(`(?ms)\A\s*(?:---[ \t]*\n(.*?)^(?:---|\.\.\.)|\+\+\+[ \t]*\n(.*?)^\+\+\+)[ \t]*$`)
	// contentLine matches a line that is neither empty nor a comment.
	contentLine = regexp.MustCompile(`(?m)^[ \t]*[^#\s]`)

	// titleEntry captures the value of the title, with the indented lines that continue it.
	titleEntry = regexp.MustCompile(`(?mi)^["']?title["']?[ \t]*[:=](.*(?:\n+[ \t].*)*)`)
	// tomlTitleEntry captures the value of the title in TOML, where indentation has no meaning.
	tomlTitleEntry = regexp.MustCompile(`(?mi)^[ \t]*["']?title["']?[ \t]*[:=][ \t]*((?s:""".*?"""|'''.*?''')|.*)`)
	tomlTable      = regexp.MustCompile(`(?m)^[ \t]*\[.*\][ \t]*$`)
)

// cutFrontMatter returns the title in the front matter of a text, if any, and the text after the front matter.
func cutFrontMatter(text string) (title, body string) {
	match := frontMatter.FindStringSubmatch(text)
	if match == nil {
		return "", text
	}
	inYAML, inTOML := match[1], match[2]
	if matter := inYAML + inTOML; contentLine.MatchString(matter) && !strings.ContainsAny(matter, ":=") {
		return "", text // These are the lines above and below a heading or a paragraph.
	}
	body = text[len(match[0]):]
	if inTOML != "" {
		return titleOfTOML(inTOML), body
	}
	return titleOfYAML(inYAML), body
}

// titleOfYAML reads only the entry of the title if the front matter is invalid as a whole.
func titleOfYAML(matter string) string {
	var document yaml.Node
	err := yaml.Unmarshal([]byte(matter), &document)
	if err != nil || len(document.Content) == 0 || document.Content[0].Kind != yaml.MappingNode {
		return readEntry(titleEntry, matter)
	}
	entries := map[string]any{}
	for pair := range slices.Chunk(document.Content[0].Content, 2) {
		key := pair[0].Value
		if !strings.EqualFold(key, "title") || entries[key] != nil {
			continue
		}
		// A string keeps the spelling of a number such as 1.50. A list or a mapping is no title.
		var value string
		if pair[1].Decode(&value) == nil {
			entries[key] = strings.ToValidUTF8(value, "")
		}
	}
	return titleAmong(entries)
}

// titleOfTOML reads only the entry of the title if the front matter is invalid as a whole.
func titleOfTOML(matter string) string {
	var entries map[string]any
	if toml.Unmarshal([]byte(matter), &entries) == nil {
		return titleAmong(entries)
	}
	topLevel := tomlTable.Split(matter, 2)[0]
	match := tomlTitleEntry.FindStringSubmatch(topLevel)
	if match != nil && toml.Unmarshal([]byte("title = "+match[1]), &entries) == nil {
		return titleAmong(entries)
	}
	return readEntry(tomlTitleEntry, topLevel)
}

// titleOfJSON returns the title in an object at the start of a text, which Hugo takes as front matter.
func titleOfJSON(text string) string {
	var entries map[string]any
	if json.UnmarshalDecode(jsontext.NewDecoder(strings.NewReader(text)), &entries) != nil {
		return ""
	}
	return titleAmong(entries)
}

// titleAmong returns the title among the entries of front matter. The key may have capitals, but "title" comes first.
func titleAmong(entries map[string]any) string {
	for _, key := range slices.Backward(slices.Sorted(maps.Keys(entries))) {
		if !strings.EqualFold(key, "title") {
			continue
		}
		switch value := entries[key].(type) {
		case string, int64, float64, toml.LocalDate:
			return fmt.Sprint(value)
		}
	}
	return ""
}

// readEntry returns the value that entry captures in invalid front matter.
func readEntry(entry *regexp.Regexp, matter string) string {
	match := entry.FindStringSubmatch(matter)
	if match == nil {
		return ""
	}
	var parsed struct{ Title string }
	if yaml.Unmarshal([]byte("title: "+match[1]), &parsed) != nil {
		return match[1] // A title such as "Pumps: a guide" lacks its quotes.
	}
	return strings.ToValidUTF8(parsed.Title, "")
}
