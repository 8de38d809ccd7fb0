// Package corpus provides texts and questions for measuring text search: generated ones for
// its speed, and a collection with relevance judgments for the quality of its ranking.
package corpus

import (
	"math"
	"math/rand/v2"
	"slices"
	"strings"
)

const (
	vocabulary    = 300_000
	textWords     = 100
	questionWords = 8

	// Each letter occurs about as often as in English.
	consonants = "tttttttnnnnnnssssshhhhrrrrrdddlllccmmwfgypbvk"
	vowels     = "eeeeeeaaaaooooiiiu"
)

// These constants seed the independent random sequences of a Generator.
const (
	wordStream = iota
	textStream
	questionStream
)

// A Generator makes texts and questions whose words follow Zipf's law. As in English, the most
// frequent word makes up 8 % of a text, and rarer words are longer: the average is 5 letters in
// a text and 8 in the vocabulary.
//
// All generators return the same texts. They are safe for concurrent use.
type Generator struct {
	words []string // the vocabulary, most frequent word first
}

// NewGenerator returns a generator with a vocabulary of 300,000 words.
func NewGenerator() *Generator {
	var (
		g    Generator
		rng  = rand.New(rand.NewPCG(wordStream, 0))
		seen = make(map[string]bool, vocabulary)
	)
	for len(g.words) < vocabulary {
		length := 1 + math.Log(float64(len(g.words)+2))*(0.25+0.7*rng.Float64())
		word, start := make([]byte, int(length+0.5)), rng.IntN(2)
		for i := range word {
			letters := [...]string{consonants, vowels}[(start+i)%2]
			word[i] = letters[rng.IntN(len(letters))]
		}
		if !seen[string(word)] {
			seen[string(word)] = true
			g.words = append(g.words, string(word))
		}
	}
	return &g
}

// word draws the word of rank r with a probability proportional to log((r+0.5) / (r-0.5)),
// which is close to 1/r.
func (g *Generator) word(rng *rand.Rand) string {
	return g.words[int(math.Exp(rng.Float64()*math.Log(2*vocabulary))-1)/2]
}

// Text returns the i-th text: 100 words of lower-case ASCII letters, separated by spaces.
func (g *Generator) Text(i int) string {
	rng := rand.New(rand.NewPCG(textStream, uint64(i)))
	words := make([]string, textWords)
	for i := range words {
		words[i] = g.word(rng)
	}
	return strings.Join(words, " ")
}

// Question returns the i-th question: 8 different words, drawn from the same distribution as the words of
// the texts.
func (g *Generator) Question(i int) string {
	rng := rand.New(rand.NewPCG(questionStream, uint64(i)))
	var words []string
	for len(words) < questionWords {
		if word := g.word(rng); !slices.Contains(words, word) {
			words = append(words, word)
		}
	}
	return strings.Join(words, " ")
}
