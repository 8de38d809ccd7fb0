package commands

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/api/client"
)

// These lengths of search result snippets are measured in runes.
const (
	// snippetLead is the maximum length of the context before the first match.
	snippetLead = 16
	// snippetWindow is the length of the candidate passages whose matches are scored to choose where a
	// snippet starts. It is about as much text as a narrow terminal shows.
	snippetWindow = 50
	// snippetLength is the maximum length of a whole snippet.
	snippetLength = 200
	titleLength   = 40
)

// title returns the first non-empty string among doc's title, name, headline, subject and label fields,
// truncated to titleLength. It returns "" if there is none.
func title(doc json.RawMessage) string {
	var named struct{ Title, Name, Headline, Subject, Label string }
	// The error is ignored: fields that are not strings simply stay empty.
	_ = json.Unmarshal(doc, &named)
	text := cmp.Or(named.Title, named.Name, named.Headline, named.Subject, named.Label)
	line := []rune(strings.Join(strings.Fields(text), " "))
	if len(line) > titleLength {
		return string(line[:titleLength]) + "…"
	}
	return string(line)
}

// snippet returns the passage of a hit that matches best, as one line with the matches in
// brackets, and the field that contains it. Without a match, it returns the document.
func snippet(hit *client.DocumentHit) (field, text string) {
	var best []client.Fragment
	var start, most int
	for _, name := range slices.Sorted(maps.Keys(hit.Highlights)) {
		fragments := hit.Fragments(name)
		for i := range fragments {
			if weight := weigh(fragments[i:]); weight > most {
				field, best, start, most = name, fragments, i, weight
			}
		}
	}
	if best == nil {
		return "", string(hit.Doc)
	}
	lead, rest := []rune(oneLine(best[:start])), []rune(oneLine(best[start:]))
	if len(lead) > snippetLead {
		lead = lead[len(lead)-snippetLead:]
		lead = append([]rune("…"), lead[slices.Index(lead, ' ')+1:]...)
	}
	if line := slices.Concat(lead, rest); len(line) > snippetLength {
		return field, strings.TrimSpace(string(line[:snippetLength])) + "…"
	}
	return field, strings.TrimSpace(string(lead) + string(rest))
}

// weigh scores the passage of snippetWindow runes that starts at fragments[0]. The score is the total
// length of the distinct matching words, since long words tend to be rarer. It is 0 if fragments[0] is not
// a match.
func weigh(fragments []client.Fragment) (weight int) {
	if !fragments[0].Match {
		return 0
	}
	seen, at := map[string]bool{}, 0
	for i := 0; i < len(fragments) && at < snippetWindow; i++ {
		length := utf8.RuneCountInString(fragments[i].Text)
		if word := strings.ToLower(fragments[i].Text); fragments[i].Match && !seen[word] {
			seen[word] = true
			weight += length
		}
		at += length
	}
	return weight
}

// oneLine joins fragments, with brackets around matches and one space for each run of
// white space.
func oneLine(fragments []client.Fragment) string {
	var b strings.Builder
	for _, f := range fragments {
		if f.Match {
			f.Text = "[" + f.Text + "]"
		}
		b.WriteString(f.Text)
	}
	// The temporary "." keeps strings.Fields from dropping a trailing space.
	return strings.TrimSuffix(strings.Join(strings.Fields(b.String()+"."), " "), ".")
}
