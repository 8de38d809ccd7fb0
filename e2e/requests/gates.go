package main

import (
	"encoding/json"
	"net/http"
	"regexp"

	"github.com/kissvdb/kissvdb/e2e/requests/grammar"
)

// gatedCollections are the collections whose gate the grammar stores. That gate does not depend on the collection.
var gatedCollections = []string{"c", "d"}

var (
	gatedGet  = regexp.MustCompile(`^/v1/doc/[cd]/[^/?]+(\?|$)`)
	gatedPost = regexp.MustCompile(`^/v1/(doc/[cd]/(find|search|ask)|state/batch_get)(\?|$)`)
)

// isGatedRead reports whether a gate may authorize req.
func isGatedRead(req *grammar.Request) bool {
	if req.Method == http.MethodPost {
		return gatedPost.MatchString(req.Path)
	}
	return req.Method == http.MethodGet && gatedGet.MatchString(req.Path)
}

// gateOracle checks that what a gate lets through is the response to a token whose rule is the gate's filter.
func gateOracle(r *runner, req *grammar.Request) (verdict, error) {
	if req.Bearer != grammar.Guest && req.Bearer != grammar.Visitor || !isGatedRead(req) {
		return nil, nil
	}
	return func(res *response) error {
		if res.Code != http.StatusOK {
			return nil
		}
		rule, err := r.gateRule()
		if err != nil {
			return err
		}
		twin := *req
		twin.Bearer = rule
		want, err := r.primary.serve(r.ctx, &twin)
		// The embedding writes in the background.
		if err != nil || want.Code == http.StatusOK && want.Header().Get("Kiss-Offset") != res.Header().Get("Kiss-Offset") {
			return err
		}
		if want.Body.String() != res.Body.String() {
			return fail("a gate differs from its rule", "%s\ngot  %s\nwant %s", rule, res, want)
		}
		return nil
	}, nil
}

// gateRule calls the gate as a query, and returns its filter. It fails if the gate is closed.
func (r *runner) gateRule() (string, error) {
	var result struct{ Rows []struct{ Filter any } }
	const body = `{"sql":"CALL may_read","params":{"resource":"doc/c"}}`
	call := &grammar.Request{Bearer: grammar.Guest, Method: http.MethodPost, Path: "/v1/sql/query", Body: body}
	if _, err := r.ask(call, &result); err != nil {
		return "", err
	}
	if len(result.Rows) == 1 {
		value := result.Rows[0].Filter
		if text, ok := value.(string); ok && text != "{}" {
			return text, nil
		}
		if value == json.Number("1") {
			return "{}", nil
		}
	}
	return "", fail("a closed gate has let a read through", "its rows are %v", result.Rows)
}
