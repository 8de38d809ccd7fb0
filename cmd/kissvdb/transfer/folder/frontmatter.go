package folder

import (
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"go.yaml.in/yaml/v3"
)

// maxParsedTOML bounds the TOML that is parsed as a whole, since its parser needs quadratic time for many keys.
const maxParsedTOML = 256 << 10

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
	nodes, ok := parseMapping(matter)
	if !ok {
		return readEntry(titleEntry, matter)
	}
	entries := map[string]any{}
	for pair := range slices.Chunk(nodes, 2) {
		key := pair[0].Value
		if !strings.EqualFold(key, "title") || entries[key] != nil {
			continue
		}
		if value, ok := scalarText(pair[1]); ok {
			entries[key] = value
		}
	}
	return titleAmong(entries)
}

// parseMapping returns the keys and values of a YAML mapping in turn. It expands no aliases.
func parseMapping(text string) (nodes []*yaml.Node, ok bool) {
	var document yaml.Node
	err := yaml.Unmarshal([]byte(text), &document)
	if err != nil || len(document.Content) == 0 || document.Content[0].Kind != yaml.MappingNode {
		return nil, false
	}
	return document.Content[0].Content, true
}

// scalarText keeps the spelling of a number such as 1.50. It never decodes a mapping, whose keys the decoder would
// compare in pairs.
func scalarText(node *yaml.Node) (text string, ok bool) {
	if cmp.Or(node.Alias, node).Kind != yaml.ScalarNode || node.Decode(&text) != nil {
		return "", false
	}
	return strings.ToValidUTF8(text, ""), true
}

// titleOfTOML reads only the entry of the title if the front matter is too large, or invalid as a whole.
func titleOfTOML(matter string) string {
	var entries map[string]any
	if len(matter) <= maxParsedTOML && toml.Unmarshal([]byte(matter), &entries) == nil {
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
		case float64:
			return strconv.FormatFloat(value, 'f', -1, 64)
		case string, int64, toml.LocalDate:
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
	if nodes, ok := parseMapping("title: " + match[1]); ok {
		if title, ok := scalarText(nodes[1]); ok {
			return title
		}
	}
	return match[1] // A title such as "Pumps: a guide" lacks its quotes.
}
