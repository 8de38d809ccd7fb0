package main

import (
	"net/http"
	"strings"

	"github.com/kissvdb/kissvdb/e2e/requests/grammar"
)

// maxVisitorBody is the size that docs/PUBLIC.md allows for the body of a visitor's request.
const maxVisitorBody = 64 << 10

// fallbackOracle checks that a bearer whose own set lacks a name is served exactly if a visitor is, that a text of its own
// set comes first, and that the public set opens no gate for it.
func fallbackOracle(r *runner, req *grammar.Request) (verdict, error) {
	if req.Bearer != grammar.Stranger {
		return nil, nil
	}
	if isGatedRead(req) {
		return checkClosedGate, nil
	}
	return func(res *response) error {
		const body = `{"sql":"SELECT 1 FROM kissvdb_statements WHERE set_name = 'own'"}`
		var own struct{ Rows []any }
		if _, err := r.ask(&grammar.Request{Bearer: "key", Method: http.MethodPost, Path: "/v1/sql/query", Body: body}, &own); err != nil {
			return err
		}
		if len(own.Rows) == 0 {
			return r.compareWithVisitor(req, res)
		}
		if res.Code == http.StatusOK && strings.Contains(req.Body, "CALL any") && !strings.Contains(res.Body.String(), `"own"`) {
			return fail("a public text has replaced the bearer's own", "%s", res)
		}
		return nil
	}, nil
}

func checkClosedGate(res *response) error {
	if res.Code == http.StatusOK {
		return fail("the public set has opened a gate for a bearer", "%s", res)
	}
	return nil
}

// compareWithVisitor sends req without a credential. It compares no rows, because a query may be random, and it accepts
// that a visitor has stricter limits.
func (r *runner) compareWithVisitor(req *grammar.Request, res *response) error {
	twin := *req
	twin.Bearer = grammar.Visitor
	want, err := r.primary.serve(r.ctx, &twin)
	if err != nil {
		return err
	}
	gained := res.Code == http.StatusOK && want.Code == http.StatusUnauthorized && len(req.Body) <= maxVisitorBody
	lost := res.Code == http.StatusForbidden && want.Code == http.StatusOK
	if gained || lost {
		return fail("a bearer's public call differs from a visitor's", "got  %s\nwant %s", res, want)
	}
	return nil
}
