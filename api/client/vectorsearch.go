package client

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
)

// A Search is a nearest-neighbor query. Vector and K are required.
type Search struct {
	Vector []float32
	// Text, if set, is searched for in the metadata, and the text ranking is combined with the vector
	// ranking.
	Text string
	// K is the maximum number of hits.
	K int
	// Filter, if not nil, restricts the search to vectors with matching metadata.
	Filter Filter
	// WithMeta includes the metadata in each hit.
	WithMeta bool
	// Exact scans all vectors instead of using the graph index.
	Exact bool
	// Ef is the size of the candidate list in the graph index. Zero lets the node choose.
	Ef int
	// GroupBy names a metadata field. At most GroupLimit hits are returned for each value of the field.
	GroupBy string
	// GroupLimit is the maximum number of hits per group. Zero means 1.
	GroupLimit int

	// MinScore, if not nil, omits hits with a lower score, unless Text matches them.
	MinScore *float64

	// WithVector includes the vector in each hit.
	WithVector bool
	// Language is the language of Text, as in a [TextSearch].
	Language string
	// The In field restricts the search for Text to the named metadata fields, and gives each of them a
	// weight. Nil searches all fields.
	In map[string]float64
	// Prefix treats the last word of Text as possibly unfinished.
	Prefix bool
	// Match says which words of Text must occur. The default is MatchAny.
	Match Match
	// Syntax says how Text is parsed.
	Syntax Syntax

	// TextWeight is the share of the text ranking in the score, from 0 to 1. If it is nil,
	// both rankings count equally.
	TextWeight *float64
}

// MarshalJSON implements json.Marshaler.
func (s Search) MarshalJSON() ([]byte, error) {
	return encode(struct {
		Vector     *string            `json:"vector_b64,omitempty"`
		K          int                `json:"k"`
		Filter     Filter             `json:"filters,omitempty"`
		WithMeta   bool               `json:"include_meta,omitempty"`
		Exact      bool               `json:"exact,omitempty"`
		Ef         int                `json:"ef,omitempty"`
		GroupBy    string             `json:"group_by,omitempty"`
		GroupLimit int                `json:"group_limit,omitempty"`
		MinScore   *float64           `json:"min_score,omitempty"`
		Text       string             `json:"text,omitempty"`
		WithVector bool               `json:"include_vector,omitempty"`
		Language   string             `json:"language,omitempty"`
		In         map[string]float64 `json:"in,omitzero"`
		Prefix     bool               `json:"prefix,omitempty"`
		Match      Match              `json:"match,omitempty"`
		Syntax     Syntax             `json:"syntax,omitempty"`
		TextWeight *float64           `json:"text_weight,omitempty"`
	}{
		encodeVector(s.Vector), s.K, s.Filter, s.WithMeta, s.Exact, s.Ef, s.GroupBy, s.GroupLimit, s.MinScore, s.Text,
		s.WithVector, s.Language, s.In, s.Prefix, s.Match, s.Syntax, s.TextWeight,
	})
}

// A Hit is one result of a search.
type Hit struct {
	ID     string          `json:"id"`
	Score  float64         `json:"score"`
	Meta   json.RawMessage `json:"meta"`            // null unless Search.WithMeta is set
	Vector []float32       `json:"vector,omitzero"` // nil unless Search.WithVector is set

	// VectorScore and TextScore are set by a search with Text, which combines a ranking by vector
	// similarity with a ranking by text relevance. Each is the hit's score in one ranking, or nil if the
	// hit is not in that ranking. Nodes of version 0.4 report neither.
	VectorScore *float64 `json:"vector_score,omitzero"`
	TextScore   *float64 `json:"text_score,omitzero"`
}

// Search returns up to s.K nearest vectors, best first. It returns fewer only if fewer
// match.
func (v Vectors) Search(ctx context.Context, s Search) ([]Hit, error) {
	var out struct{ Hits []Hit }
	err := v.client.post(ctx, read, s, &out, "vector", v.name, "search")
	return out.Hits, err
}

// SearchBatch runs several searches on the same snapshot and returns the hits of each. By
// default, nodes accept up to 256 searches per request.
func (v Vectors) SearchBatch(ctx context.Context, searches []Search) ([][]Hit, error) {
	body := map[string]any{"searches": searches}
	if slices.ContainsFunc(searches, func(s Search) bool { return s.WithVector || s.Language != "" || s.In != nil }) {
		// Nodes of version 0.2 would silently ignore WithVector, Language and In within a batch. Make these
		// nodes refuse the request instead, by adding a top-level field that they do not know.
		body["include_vector"] = false
	}
	var out struct{ Results []struct{ Hits []Hit } }
	if err := v.sendSearches(ctx, body, &out); err != nil {
		return nil, err
	}
	found := make([][]Hit, len(out.Results))
	for i := range found {
		found[i] = out.Results[i].Hits
	}
	return found, nil
}

// sendSearches sends a batch of searches. It fails if an older node reports that it ignored unknown
// options, because the hits would then belong to a different search.
func (v Vectors) sendSearches(ctx context.Context, body, into any) (err error) {
	r := &request{kind: read, method: http.MethodPost}
	if r.path, err = path("vector", v.name, "search_batch"); err != nil {
		return err
	}
	if r.body, err = encode(body); err != nil {
		return err
	}
	res, err := v.client.send(ctx, r)
	if err != nil {
		return err
	}
	if ignored := res.header.Get("Kiss-Ignored"); ignored != "" {
		return newError(ErrInvalidArgument, "the node does not support %s until it is upgraded", ignored)
	}
	return res.decode(r, into)
}
