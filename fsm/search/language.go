package search

import (
	"slices"
	"strings"

	"github.com/blevesearch/snowballstem"
	"github.com/blevesearch/snowballstem/arabic"
	"github.com/blevesearch/snowballstem/danish"
	"github.com/blevesearch/snowballstem/dutch"
	"github.com/blevesearch/snowballstem/english"
	"github.com/blevesearch/snowballstem/finnish"
	"github.com/blevesearch/snowballstem/french"
	"github.com/blevesearch/snowballstem/german"
	"github.com/blevesearch/snowballstem/hungarian"
	"github.com/blevesearch/snowballstem/irish"
	"github.com/blevesearch/snowballstem/italian"
	"github.com/blevesearch/snowballstem/norwegian"
	"github.com/blevesearch/snowballstem/portuguese"
	"github.com/blevesearch/snowballstem/romanian"
	"github.com/blevesearch/snowballstem/russian"
	"github.com/blevesearch/snowballstem/spanish"
	"github.com/blevesearch/snowballstem/swedish"
	"github.com/blevesearch/snowballstem/tamil"
	"github.com/blevesearch/snowballstem/turkish"

	"github.com/kissvdb/kissvdb/fsm/text"
)

// language is a stemmer and its stop words.
type language struct {
	name      string
	stem      func(*snowballstem.Env) bool
	stopWords string // lowercase words, each surrounded by spaces
	// endings lists common word endings that the stemmer recognizes only with their accents. Each pair
	// holds the unaccented form and the correct spelling.
	endings [][2]string
}

var languages = []language{
	{"arabic", arabic.Stem, arabicStopWords, nil},
	{"danish", danish.Stem, danishStopWords, nil},
	{"dutch", dutch.Stem, dutchStopWords, nil},
	{"english", english.Stem, englishStopWords, nil},
	{"finnish", finnish.Stem, finnishStopWords, nil},
	{"french", french.Stem, frenchStopWords, [][2]string{{"ee", "ée"}, {"ees", "ées"}}},
	{"german", german.Stem, germanStopWords, nil},
	{"hungarian", hungarian.Stem, hungarianStopWords, nil},
	{"irish", irish.Stem, irishStopWords, nil},
	{"italian", italian.Stem, italianStopWords, nil},
	{"norwegian", norwegian.Stem, norwegianStopWords, nil},
	{"portuguese", portuguese.Stem, portugueseStopWords, [][2]string{{"cao", "ção"}, {"coes", "ções"}}},
	{"romanian", romanian.Stem, romanianStopWords, nil},
	{"russian", russian.Stem, russianStopWords, nil},
	{"spanish", spanish.Stem, spanishStopWords, [][2]string{{"cion", "ción"}}},
	{"swedish", swedish.Stem, swedishStopWords, nil},
	{"tamil", tamil.Stem, tamilStopWords, nil},
	{"turkish", turkish.Stem, turkishStopWords, nil},
}

// Languages returns the names of the supported languages in alphabetical order.
func Languages() []string {
	names := make([]string, len(languages))
	for i := range languages {
		names[i] = languages[i].name
	}
	return names
}

// languageNamed returns the language with the given name, or nil if name is empty or "none".
func languageNamed(name string) (*language, error) {
	if name == "" || name == "none" {
		return nil, nil
	}
	i := slices.IndexFunc(languages, func(l language) bool { return l.name == name })
	if i < 0 {
		return nil, invalid("language %.60q is unknown; it must be none or one of %s", name, strings.Join(Languages(), ", "))
	}
	return &languages[i], nil
}

// isStopWord reports whether term is a stop word. Accents matter: in Spanish, "te" is a stop word and "té"
// is not.
func (l *language) isStopWord(term string) bool {
	_, spelling := text.SplitTerm(term)
	return l != nil && strings.Contains(l.stopWords, " "+spelling+" ")
}

// stems holds two stems of a term: one computed from the term without its accents, and one from the term
// with its accents. Both are needed because stemmers rely on accents, but people often omit them. The stems
// are stored in lower case and without accents. Two terms are forms of the same word if they share a stem.
type stems [2]string

func (s stems) overlap(o stems) bool {
	return s[0] != "" && (s[0] == o[0] || s[0] == o[1] || s[1] == o[0] || s[1] == o[1])
}

// stems returns the stems of term, or the zero value if l is nil.
func (l *language) stems(term string) stems {
	if l == nil {
		return stems{}
	}
	word, spelling := text.SplitTerm(term)
	for _, ending := range l.endings {
		if rest, ok := strings.CutSuffix(spelling, ending[0]); ok {
			spelling = rest + ending[1]
		}
	}
	plain := l.stemOf(word)
	if spelling == word {
		return stems{plain, plain}
	}
	var (
		splitter text.Splitter
		spelled  = plain
	)
	splitter.Split(l.stemOf(spelling), func(t *text.Token) { spelled = strings.Clone(t.Word) })
	return stems{plain, spelled}
}

func (l *language) stemOf(word string) string {
	env := snowballstem.NewEnv(word)
	if l.stem(env); env.Current() == "" {
		return word
	}
	return env.Current()
}
