package client

import (
	"context"
	"encoding/json"
)

// A Question asks for the passages of a collection that best match a text. Only Text is required.
type Question struct {
	// Text is the question, of up to 4 KiB.
	Text string `json:"text"`
	// Filter, if not nil, restricts the search to matching documents. It may use only $id and the FilterFields of
	// the collection's [Embedding].
	Filter Filter `json:"filter,omitzero"`
	// Limit is the maximum number of hits. Zero means 5.
	Limit int `json:"limit,omitzero"`
	// PerDocument is the maximum number of hits from one document. Zero means 1.
	PerDocument int `json:"per_document,omitzero"`
	// Fields lists the fields of the documents to return. Nil returns none.
	Fields []string `json:"fields,omitzero"`
	// Language, such as "german", selects the rules for stemming and stop words, and "none" turns them off. If it is
	// empty, a Semantic answer uses "english".
	Language string `json:"language,omitzero"`
	// TextWeight is the share of the words in the score, from 0 to 1. Nil means 0.5, and 0 ranks by meaning alone. It
	// is ignored if the answer is not Semantic.
	TextWeight *float64 `json:"text_weight,omitzero"`
}

// An Answer holds the passages that best match a [Question].
type Answer struct {
	Hits []PassageHit `json:"hits"` // the hits, best first
	// Semantic is false if the question could not be embedded, so that the hits are ranked by their words alone.
	Semantic bool `json:"semantic"`
}

// A PassageHit is a part of the text of a document.
type PassageHit struct {
	ID       string          `json:"id"`    // the id of the document
	Field    string          `json:"field"` // the field that contains the passage
	Passage  string          `json:"passage"`
	Score    float64         `json:"score"`
	Doc      json.RawMessage `json:"doc,omitzero"` // nil unless Question.Fields is set
	Revision uint64          `json:"revision"`     // the revision of the document
	// Similarity is the cosine between the passage and the question. It is nil if the answer is not Semantic, or
	// if the node is of version 0.8.
	Similarity *float64 `json:"similarity,omitzero"`
}

// Ask returns the passages that best match a question, by meaning and by words. Unless the collection has a setting
// from [Documents.SetEmbedding], the error is [ErrNotFound].
func (d Documents) Ask(ctx context.Context, q Question) (Answer, error) {
	var answer Answer
	err := d.client.post(ctx, read, q, &answer, "doc", d.name, "ask")
	return answer, err
}
