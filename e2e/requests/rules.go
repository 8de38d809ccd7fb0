package main

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/e2e/requests/grammar"
)

// ruleOracle checks that the access rules in tokens are enforced. A user with a write rule may write only
// that user's own items, and a read-only user must not change anything. A visitor may only call queries,
// and read through a gate.
func ruleOracle(r *runner, req *grammar.Request) (verdict, error) {
	if req.Bearer == "key" {
		return nil, nil
	}
	before := r.primary.node.Offset()
	return func(res *response) error {
		if req.Bearer == grammar.Visitor && res.Code == http.StatusOK && !isForVisitors(req) && !isGatedRead(req) {
			return fail("a visitor has been served", "%s", res)
		}
		if r.primary.node.Offset() == before {
			return nil
		}
		path := fmt.Sprint("/v1/stream?progress=1&since=", before)
		stream, err := r.primary.serve(r.ctx, &grammar.Request{Bearer: "key", Method: http.MethodGet, Path: path})
		if err != nil {
			return err
		}
		for line := range strings.Lines(stream.Body.String()) {
			if data, ok := strings.CutPrefix(line, "data: "); ok {
				if err := checkOwner(req.Bearer, data); err != nil {
					return err
				}
			}
		}
		return nil
	}, nil
}

// isForVisitors reports whether req may succeed without a credential.
func isForVisitors(req *grammar.Request) bool {
	switch path, _, _ := strings.Cut(req.Path, "?"); path {
	case "/v1/sql/query", "/v1/sql/live":
		return strings.Contains(req.Body, "CALL ")
	case "/v1/file/any":
		return req.Method != http.MethodPost
	default:
		return path == "/v1/health" || !strings.HasPrefix(path, "/v1/") && !strings.HasSuffix(path, "/pipeline")
	}
}

// checkOwner returns a failure if event shows a write that bearer is not allowed to make.
func checkOwner(bearer, event string) error {
	var e struct {
		Type string
		Data struct {
			Key, Collection, Reason string
			Value, Meta             any
		}
	}
	if err := decode(event, &e); err != nil {
		return fail("an event is not JSON", "%s", event)
	}
	if strings.HasPrefix(cmp.Or(e.Data.Key, e.Data.Collection), access.ReservedPrefix) {
		return nil // The node embeds documents in the background.
	}
	path, writes := grammar.Owners[bearer]
	if !writes && e.Type != "" && e.Data.Reason != "ttl" {
		return fail("a bearer that only reads has written", "%s", event)
	}
	item := e.Data.Value
	if item == nil {
		item = e.Data.Meta
	}
	if item == nil || e.Data.Collection == "" || e.Data.Collection == grammar.Unruled {
		return nil
	}
	owners := valuesAt(item, path)
	if len(owners) == 0 || slices.ContainsFunc(owners, func(owner any) bool { return owner != any(bearer) }) {
		return fail("a bearer has written against its rule", "%s: %s", bearer, event)
	}
	return nil
}
