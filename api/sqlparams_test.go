package api

import (
	"fmt"
	"testing"

	"github.com/kissvdb/kissvdb/api/access"
)

// TestUnusedParamsAreNotDecoded sends a value that cannot be decoded to each route that takes named parameters.
func TestUnusedParamsAreNotDecoded(t *testing.T) {
	t.Parallel()
	const (
		query  = `"sql":"SELECT :n AS value"`
		insert = `"sql":"INSERT INTO votes VALUES (:n)"`
		broken = `{"blob":"?"}`
	)
	f := newPublicFixture(t, nil)
	f.runScript("INSERT INTO kissvdb_statements VALUES ('site', 'add', 'INSERT INTO votes VALUES (:n)')")
	key := headers{"X-API-Key": signingKey}
	withSet := customer(t, 7, func(c *access.Claims) { c.SQL.Set, c.SQL.Statements = "site", nil })
	listing := customer(t, 7, func(c *access.Claims) { c.SQL.Statements = map[string]string{"one": "SELECT :n"} })
	for _, c := range []struct {
		path, body string
		with       headers
	}{
		{queryPath, `{` + query + `,%s}`, key},
		{queryPath, `{"sql":"CALL numbers",%s}`, nil},
		{queryPath, `{"sql":"CALL one",%s}`, listing},
		{livePath, `{` + query + `,%s}`, key},
		{livePath, `{"statements":[{"sql":"CALL numbers",%s}]}`, withSet},
		{"/v1/sql/exec", `{` + insert + `,%s}`, key},
		{"/v1/sql/exec", `{` + insert + `,"script":true,%s}`, key},
		{"/v1/sql/exec", `{"statements":[{` + insert + `,%s}]}`, key},
		{"/v1/sql/exec", `{"sql":"CALL add",%s}`, withSet},
		{"/v1/tx", `{"operations":[{"op":"sql.exec",` + insert + `,%s}]}`, key},
	} {
		f.do("POST", c.path, fmt.Sprintf(c.body, `"params":{"n":`+broken+`}`), c.with).has(t, 400, "base64")
		body := fmt.Sprintf(c.body, `"params":{"other":`+broken+`,"n":1}`)
		if c.path == livePath {
			f.subscribe(body, c.with).wantEvent("result", `"value":1`)
		} else {
			wantOK(t, body, f.do("POST", c.path, body, c.with))
		}
	}
}
