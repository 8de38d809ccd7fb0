package main

import (
	"net/http"
	"strings"

	"github.com/kissvdb/kissvdb/e2e/requests/grammar"
)

// fileOracle checks that a file which the text "keep" of the grammar has stored comes back byte for byte.
func fileOracle(r *runner, req *grammar.Request) (verdict, error) {
	if req.Method != http.MethodPost || !strings.HasPrefix(req.Path, "/v1/file/keep") {
		return nil, nil
	}
	return func(res *response) error {
		if res.Code != http.StatusOK || res.Header().Get("Idempotency-Replayed") != "" {
			return nil
		}
		kept, err := r.primary.serve(r.ctx, &grammar.Request{Bearer: req.Bearer, Method: http.MethodGet, Path: "/v1/file/kept"})
		if err != nil || kept.Code == http.StatusOK && kept.Body.String() == req.Body {
			return err
		}
		return fail("a file differs from its upload", "%s", kept)
	}, nil
}
