package main

import (
	"cmp"
	"encoding/json"
	"math/big"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/e2e/requests/grammar"
)

// maxSorted is the number of matches beyond which the order is not checked.
const maxSorted = 500

var (
	sortedRoute = regexp.MustCompile(`^(/v1/doc/[^/]+)/(find|update)(\?|$)`)
	// unpredictable matches text for which sortOracle cannot predict the order: features whose result
	// depends on more than the stored documents, and numbers that are too large for big.Rat.
	unpredictable = regexp.MustCompile(`\$now|\$score|"after"|"upsert"|\de\d{4}`)
)

type document struct {
	ID      string
	Doc     json.RawMessage
	Expires int64 `json:"expires_at_ms"`
}

type page struct {
	Documents []document
	Next      string
}

// sortOracle expects a find or an update to return the first matches in the order of a naive sort.
func sortOracle(r *runner, req *grammar.Request) (verdict, error) {
	route := sortedRoute.FindStringSubmatch(req.Path)
	var body struct {
		Filter json.RawMessage
		Sort   any
		Limit  int
	}
	if route == nil || req.Method != http.MethodPost || unpredictable.MatchString(req.Body) {
		return nil, nil
	}
	if decode(req.Body, &body) != nil || route[2] == "update" && req.Bearer == "eve" {
		return nil, nil //nolint:nilerr // The oracle cannot predict the result of such a request.
	}
	matches, ok, err := r.matches(req.Bearer, route[1]+"/find", body.Filter)
	if !ok {
		return nil, err
	}
	want, ok := sortedIDs(matches, body.Sort)
	if !ok {
		return nil, nil
	}
	limit := cmp.Or(body.Limit, 1)
	if route[2] == "find" {
		limit = min(cmp.Or(body.Limit, 20), maxFind)
	}
	return func(res *response) error {
		var p page
		if res.Code != http.StatusOK || res.Header().Get("Idempotency-Replayed") != "" ||
			decode(res.Body.String(), &p) != nil {
			return nil //nolint:nilerr // The oracle cannot check such a response.
		}
		var got []string
		for _, d := range p.Documents {
			got = append(got, d.ID)
		}
		if want := want[:min(limit, len(want))]; !slices.Equal(got, want) {
			return fail("the documents of "+route[2]+" are not those of a naive sort", "got  %q\nwant %q", got, want)
		}
		return nil
	}, nil
}

// matches returns the documents that match filter. The result ok is false if the find fails, if there are
// too many matches, or if a match is due to expire.
func (r *runner) matches(bearer, path string, filter json.RawMessage) (all []document, ok bool, err error) {
	query := map[string]any{"limit": maxFind}
	if filter != nil {
		query["filter"] = filter
	}
	for len(all) < maxSorted {
		body, _ := json.Marshal(query)
		var p page
		request := &grammar.Request{Bearer: bearer, Method: http.MethodPost, Path: path, Body: string(body)}
		if ok, err := r.ask(request, &p); !ok || err != nil {
			return nil, false, err
		}
		all = append(all, p.Documents...)
		if p.Next == "" {
			now := r.primary.tap.Now()
			expired := func(d document) bool { return d.Expires != 0 && d.Expires <= now }
			return all, !slices.ContainsFunc(all, expired), nil
		}
		query["after"] = p.Next
	}
	return nil, false, nil
}

// sortedIDs returns the ids of docs in the order that sort, the "sort" field of a request, specifies. The
// result ok is false if the order cannot be predicted, for example because a path is ambiguous.
func sortedIDs(docs []document, sort any) (ids []string, ok bool) {
	fields, isList := sort.([]any)
	if !isList && sort != nil {
		fields = []any{sort}
	}
	keys := map[string][]sortKey{}
	for _, d := range docs {
		var doc any
		if unpredictable.Match(d.Doc) || decode(string(d.Doc), &doc) != nil {
			return nil, false
		}
		for _, field := range fields {
			text, _ := field.(string)
			path, descending := strings.CutPrefix(text, "-")
			values := valuesAt(doc, path)
			switch path {
			case "$id":
				values = []any{d.ID}
			case "$":
				values = []any{doc}
			}
			if len(values) > 1 {
				return nil, false
			}
			keys[d.ID] = append(keys[d.ID], newSortKey(values, descending))
		}
		ids = append(ids, d.ID)
	}
	slices.SortFunc(ids, func(a, b string) int {
		return cmp.Or(slices.CompareFunc(keys[a], keys[b], sortKey.compare), cmp.Compare(a, b))
	})
	return ids, true
}

// valuesAt returns every value in doc that path can refer to. There may be several, because the last field
// name in a path may itself contain dots.
func valuesAt(doc any, path string) (values []any) {
	object, _ := doc.(map[string]any)
	for name, value := range object {
		if name == path {
			values = append(values, value)
		} else if rest, ok := strings.CutPrefix(path, name+"."); ok && !strings.Contains(name, ".") {
			values = append(values, valuesAt(value, rest)...)
		}
	}
	return values
}

// These constants rank the JSON types in ascending sort order.
const (
	rankNull = iota
	rankFalse
	rankTrue
	rankNumber
	rankString
	rankComposite
	rankMissing
)

type sortKey struct {
	rank       int
	number     *big.Rat
	text       string
	descending bool
}

func newSortKey(values []any, descending bool) sortKey {
	key := sortKey{rank: rankMissing, number: new(big.Rat), descending: descending}
	if len(values) == 0 {
		return key
	}
	switch value := values[0].(type) {
	case nil:
		key.rank = rankNull
	case bool:
		key.rank = map[bool]int{false: rankFalse, true: rankTrue}[value]
	case json.Number:
		key.rank = rankNumber
		key.number.SetString(string(value))
	case string:
		key.rank, key.text = rankString, value
	default:
		key.rank = rankComposite
	}
	return key
}

func (a sortKey) compare(b sortKey) int {
	order := cmp.Or(cmp.Compare(a.rank, b.rank), a.number.Cmp(b.number), cmp.Compare(a.text, b.text))
	if a.descending && a.rank != rankMissing && b.rank != rankMissing {
		return -order
	}
	return order
}
