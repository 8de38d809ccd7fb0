package embedding

import (
	"cmp"

	"github.com/kissvdb/kissvdb/fsm/search"
)

const (
	// defaultLanguage is the language of a question that has a vector and names no language. Without a vector, the
	// words alone decide, so no language is guessed.
	defaultLanguage = "english"
	// evenWeight is the text weight at which the words count as much as the meaning.
	evenWeight = 0.5
)

// wordWeights names the parts of a passage's metadata in which the words of a question are searched.
var wordWeights = map[string]float64{"title": 1, "text": 1}

func parseWords(text, language string) (*search.Query, error) {
	return search.Parse(text, search.Options{Language: language, Weights: wordWeights, Plain: true})
}

// setVector stores the question's vector, which may be nil, and chooses the words that are searched beside it.
func (in *inquiry) setVector(v []float32) (err error) {
	in.query.Vector = v
	if !in.isSemantic() {
		return nil
	}
	text := in.Text
	if in.textWeight() == 0 {
		// A passage that only the words have found must not displace one that is nearer.
		text = ""
	}
	in.query.Text, err = parseWords(text, cmp.Or(in.Language, defaultLanguage))
	return err
}

// textWeight returns the share of the words in the score. The question's choice applies only if it has a vector.
func (in *inquiry) textWeight() float64 {
	if in.TextWeight == nil || !in.isSemantic() {
		return evenWeight
	}
	return *in.TextWeight
}
