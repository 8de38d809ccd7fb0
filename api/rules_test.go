package api

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/api/access"
)

// ruled returns request headers with a token that has the given read patterns and rules. The rules use the
// syntax of access.ParseRule.
func ruled(t *testing.T, read []string, rules ...string) headers {
	t.Helper()
	claims := access.Claims{Read: read, RegisteredClaims: jwt.RegisteredClaims{ExpiresAt: jwt.NewNumericDate(time.Now().Add(time.Hour))}}
	for _, text := range rules {
		rule, err := access.ParseRule(text)
		if err != nil {
			t.Fatal(err)
		}
		claims.Rules = append(claims.Rules, rule)
	}
	text, err := access.Sign(signingKey, claims)
	if err != nil {
		t.Fatal(err)
	}
	return headers{"Authorization": "Bearer " + text}
}

// TestRulesShowNothingElse requests every route in openapi.yaml with a token whose per-item rules match no
// item, and checks that no response reveals an item.
func TestRulesShowNothingElse(t *testing.T) {
	t.Parallel()
	f := newKeyedFixture(t)
	f.do("PUT", "/v1/doc/shown/hidden", `{"text":"hidden"}`, headers{"X-API-Key": signingKey})
	f.do("POST", "/v1/vector/shown/add", `{"id":"hidden","vector":[1],"meta":{"text":"hidden"}}`, headers{"X-API-Key": signingKey})
	given := ruled(t, nil, `doc/shown read,create,update,delete {"owner":"ann"}`, `vector/sh* read,create,update,delete {"owner":"ann"}`)
	fill := strings.NewReplacer("{key}", "doc:shown:hidden", "{collection}", "shown", "{id}", "hidden", "{file}", "swagger-ui.css")
	const point = `{"id":"1","vector":[2],"meta":{"owner":"ann"}}`
	bodies := []string{"", `{}`, `{"value":{"owner":"ann"}}`, `{"ttl_ms":0}`, `{"dim":1,"metric":"dot"}`, `{"vector":[1],"k":9,"include_meta":true}`,
		`{"filter":{"$id":{"$exists":true}}}`, `{"filter":{"$id":{"$exists":true}},"set":{"owner":"ann"}}`, `{"text":"hiddem","facets":["text"]}`,
		point, `{"items":[` + point + `]}`, `{"ids":["1"]}`, `{"searches":[{"vector":[1],"k":9}]}`, `{"operations":[{"key":"doc:shown:1","value":{"owner":"ann"}}]}`}
	head := f.node.Offset()
	for path, item := range f.spec.Paths.Map() {
		for method := range item.Operations() {
			if isPublic(path) || strings.HasPrefix(path, "/docs/") || path == "/v1/stream" || path == "/v1/events" {
				continue
			}
			for i, body := range bodies {
				if i > 0 && method != http.MethodPost && method != http.MethodPut && method != http.MethodPatch {
					break
				}
				a := f.do(method, fill.Replace(path)+map[bool]string{true: "?id=hidden"}[strings.HasSuffix(path, "/get")], body, given)
				if strings.Contains(a.body, "hidden") || strings.Contains(a.body, `count":1`) || strings.Contains(a.body, `count":2`) || a.status >= 500 {
					t.Errorf("%s %s %s: %d %s", method, path, body, a.status, a.body)
				}
			}
		}
	}
	if f.node.Offset() != head {
		t.Errorf("something was written: %s", f.history("since=0", headers{"X-API-Key": signingKey}))
	}
	for _, query := range []string{"since=0", "snapshot=1", "snapshot=1&collection=shown", "snapshot=1&collection=shown&limit=5"} {
		if got := f.history(query, given); strings.Contains(got, "hidden") || strings.Contains(got, `"id"`) || !strings.HasPrefix(got, "event: hello") {
			t.Errorf("%s: %s", query, got)
		}
	}
}

func TestRuledWrites(t *testing.T) {
	t.Parallel()
	f := newKeyedFixture(t)
	admin := headers{"X-API-Key": signingKey}
	team := ruled(t, []string{"doc/cards"}, `doc/cards create,update,delete {"owner":"ann"}`)
	author := ruled(t, nil, `doc/cards read,create {"owner":"ann"}`, `vector/shown read,create {"owner":"ann"}`)
	dropBox := ruled(t, nil, `doc/cards create,update`)
	split := ruled(t, nil, `doc/* read {"owner":"bob"}`, `doc/cards read,update {"owner":"ann"}`, `doc/cards update {"$id":"none"}`, `doc/cards update {"owner":"cat"}`)
	start := f.node.Offset()
	for _, s := range []struct {
		sender             headers
		method, path, body string
		status             int
		want               string
	}{
		{admin, "PUT", "/v1/doc/cards/b", `{"owner":"bob"}`, 200, ""},
		{team, "PUT", "/v1/doc/cards/a", `{"owner":"ann"}`, 200, `"doc":{"owner":"ann"}`},
		{team, "GET", "/v1/doc/cards/b", "", 200, "bob"},
		{team, "PUT", "/v1/doc/cards/b", `{"owner":"ann"}`, 403, "forbidden"},
		{team, "PUT", "/v1/doc/cards/b?if_revision=0", `{"owner":"ann"}`, 409, "revision_mismatch"},
		{team, "PUT", "/v1/doc/cards/c", `{"owner":"bob"}`, 403, "forbidden"},
		{team, "POST", "/v1/doc/cards", `{"owner":"bob"}`, 403, "forbidden"},
		{team, "PATCH", "/v1/doc/cards/a", `{"owner":"bob"}`, 403, "forbidden"},
		{team, "POST", "/v1/doc/cards/update", `{"filter":{"$id":"a"},"unset":["owner"]}`, 403, "forbidden"},
		{team, "POST", "/v1/doc/cards/update", `{"filter":{"$id":"c"},"upsert":true,"set":{"n":1}}`, 403, "forbidden"},
		{team, "POST", "/v1/doc/cards/update", `{"filter":{"$id":"b"},"set":{"owner":"ann"}}`, 200, `{"documents":[]}`},
		{team, "DELETE", "/v1/doc/cards/b", "", 403, "forbidden"},
		{team, "POST", "/v1/state/doc:cards:b/touch", `{"ttl_ms":0}`, 403, "forbidden"},
		{team, "DELETE", "/v1/doc/cards", "", 403, "forbidden"},
		{team, "PUT", "/v1/state/doc:cards", `{"value":1}`, 403, "forbidden"},
		{team, "POST", "/v1/state/batch_put", `{"operations":[{"key":"doc:cards:b","value":{"owner":"ann"}},{"key":"doc:cards:a","value":{"owner":"ann"}}]}`, 200, `become"}},{"status":"ok"`},
		{team, "POST", "/v1/tx", `{"operations":[{"op":"doc.delete","collection":"cards","id":"a"},{"op":"doc.delete","collection":"cards","id":"b"}]}`, 403, `"operation":1`},
		{team, "POST", "/v1/tx", `{"operations":[{"op":"state.check","key":"doc:cards:b","if_revision":1}]}`, 200, "ok"},
		{author, "POST", "/v1/tx", `{"operations":[{"op":"state.check","key":"doc:cards:b","if_revision":1}]}`, 409, "does not exist"},
		{author, "PATCH", "/v1/doc/cards/a", `{"at":1}`, 403, "forbidden"},
		{author, "DELETE", "/v1/doc/cards/a", "", 403, "forbidden"},
		{author, "DELETE", "/v1/doc/cards/b", "", 404, "not_found"},
		{author, "POST", "/v1/doc/cards/delete", `{"filter":{"owner":"ann"}}`, 403, "delete from doc/cards"},
		{author, "POST", "/v1/doc/cards/update", `{"filter":{"owner":"ann"},"set":{"at":1}}`, 403, "update doc/cards"},
		{author, "GET", "/v1/doc", "", 200, `[{"collection":"cards","count":1}]`},
		{author, "POST", "/v1/vector/shown/add", `{"id":"a","vector":[1],"meta":{"owner":"ann"}}`, 200, ""},
		{author, "POST", "/v1/vector/shown/add", `{"id":"a","vector":[1],"meta":{"owner":"ann"}}`, 409, "already_exists"},
		{author, "POST", "/v1/vector/shown/add", `{"id":"b","vector":[1]}`, 403, "forbidden"},
		{author, "POST", "/v1/vector/shown/update", `{"id":"a","vector":[2]}`, 403, "forbidden"},
		{author, "GET", "/v1/vector/shown", "", 200, `"count":1`},
		{dropBox, "PATCH", "/v1/doc/cards/b", `{"n":1}`, 200, `{"id":"b","revision":2}`},
		{dropBox, "POST", "/v1/tx", `{"operations":[{"op":"doc.patch","collection":"cards","id":"b","patch":{}}]}`, 200, `[{"id":"b","revision":3}]`},
		{dropBox, "POST", "/v1/doc/cards/update", `{"filter":{"n":1},"add":{"n":1}}`, 200, `{"documents":[{"id":"b","revision":4}]}`},
		{dropBox, "POST", "/v1/tx", `{"operations":[{"op":"state.add","key":"doc:cards:n"}]}`, 403, "forbidden"},
		{dropBox, "POST", "/v1/doc/cards/find", `{}`, 403, "forbidden"},
		{split, "POST", "/v1/doc/cards/find", `{"count":true}`, 200, `{"owner":"bob","n":2},"revision":4}],"count":2`},
		// A single rule must match the document both before and after the update.
		{split, "PATCH", "/v1/doc/cards/a", `{"owner":"cat"}`, 403, "forbidden"},
		{admin, "PATCH", "/v1/doc/cards/a", `{"owner":"bob"}`, 200, ""},
		{ruled(t, nil, "doc/* create"), "PUT", "/v1/state/doc:no%20name:", `{"value":1}`, 200, ""},
	} {
		if a := f.do(s.method, s.path, s.body, s.sender); a.status != s.status || !strings.Contains(a.body, s.want) {
			t.Errorf("%s %s %s: %d %s", s.method, s.path, s.body, a.status, a.body)
		}
	}
	if got := f.history(fmt.Sprint("since=", start), author); !strings.Contains(got, `"key":"doc:cards:a","reason":"unmatched"`) || strings.Contains(got, "bob") {
		t.Errorf("a card that was given away: %s", got)
	}
}

// TestAmbiguousPathsAreRefused checks that a token with a rule on "from.id" cannot write an item that has
// both a field literally named "from.id" and a field "id" nested in "from". Such an item could forge its
// sender: the rule would check the literal field, whereas programs would read the nested field.
func TestAmbiguousPathsAreRefused(t *testing.T) {
	t.Parallel()
	f := newKeyedFixture(t)
	ann := ruled(t, nil, `doc/mail read,create,update,delete {"from.id":"ann"}`, `vector/shown read,create,update {"from.id":"ann"}`)
	const forged = `{"from.id":"ann","from":{"id":"bob"}}`
	f.do("PUT", "/v1/doc/mail/nested", `{"from":{"id":"ann"}}`, ann).contains(t, `"revision":1`)
	f.do("PUT", "/v1/doc/mail/flat", `{"from.id":"ann"}`, ann).contains(t, `"revision":1`)
	for _, r := range [][3]string{
		{"PUT", "/v1/doc/mail/1", forged},
		{"PUT", "/v1/state/doc:mail:1", `{"value":` + forged + `}`},
		{"POST", "/v1/doc/mail", forged},
		{"PATCH", "/v1/doc/mail/nested", forged},
		{"POST", "/v1/doc/mail/update", `{"filter":{"$id":"flat"},"set":{"from":{"id":"bob"}}}`},
		{"POST", "/v1/tx", `{"operations":[{"op":"doc.put","collection":"mail","id":"1","doc":` + forged + `}]}`},
		{"POST", "/v1/vector/shown/add", `{"id":"forged","vector":[1],"meta":` + forged + `}`},
	} {
		if a := f.do(r[0], r[1], r[2], ann); a.status != http.StatusForbidden || !strings.Contains(a.body, "ambiguous") {
			t.Errorf("%s: %d %s", r, a.status, a.body)
		}
	}
	f.do("PUT", "/v1/doc/mail/old", forged, headers{"X-API-Key": signingKey}).contains(t, `"revision":1`)
	f.do("DELETE", "/v1/doc/mail/old", "", ann).contains(t, `"deleted":true`)

	since := f.node.Offset()
	f.do("POST", "/v1/state/batch_put", `{"operations":[{"key":"doc:mail:2","value":{"from.id":"ann"}},{"key":"doc:mail:3","value":{"from.id":"ann"}}]}`, ann)
	if got := f.history(fmt.Sprint("since=", since), ann); !strings.Contains(got, "doc:mail:3") || strings.Contains(got, `"tx`) {
		t.Errorf("a batch under rules, which is no transaction: %s", got)
	}
}

// TestWritesConcealHiddenItems checks that a write does not reveal the existence of an item that the token
// may not read: the response must be the same as for a missing item. This holds only if the token is not
// allowed to create an item with that id.
func TestWritesConcealHiddenItems(t *testing.T) {
	t.Parallel()
	f := newKeyedFixture(t)
	admin := headers{"X-API-Key": signingKey}
	for range 3 {
		f.do("PUT", "/v1/doc/shown/hidden", `{"owner":"bob"}`, admin)
	}
	f.do("POST", "/v1/vector/shown/add", `{"id":"hidden","vector":[1],"meta":{"owner":"bob"}}`, admin)
	head := f.node.Offset()
	for _, rule := range []string{`read {"owner":"ann"}`, `read,update,delete {"owner":"ann"}`, `read,create,update,delete {"$id":{"$lt":"a"}}`} {
		for _, r := range [][4]string{
			{"DELETE", "/v1/doc/shown/ID"},
			{"DELETE", "/v1/doc/shown/ID?if_revision=3"},
			{"DELETE", "/v1/doc/shown/ID", "", "*"},
			{"PATCH", "/v1/doc/shown/ID", `{"a":1}`},
			{"PATCH", "/v1/doc/shown/ID?if_revision=3", `{"a":1}`, `"2", "3", "9"`},
			{"PUT", "/v1/doc/shown/ID", `{"owner":"ann"}`},
			{"PUT", "/v1/doc/shown/ID?if_revision=0", `{"owner":"ann"}`},
			{"PUT", "/v1/doc/shown/ID?if_revision=3", `{"owner":"ann"}`},
			{"POST", "/v1/state/doc:shown:ID/touch", `{"ttl_ms":1}`},
			{"POST", "/v1/doc/shown/update", `{"filter":{"$id":"ID"},"upsert":true,"add":{"owner":1}}`},
			{"POST", "/v1/doc/shown/update", `{"filter":{"$id":"ID"},"set":{"a":1},"expect_documents":1}`},
			{"POST", "/v1/tx", `{"operations":[{"op":"doc.delete","collection":"shown","id":"ID"}]}`},
			{"POST", "/v1/vector/shown/add", `{"id":"ID","vector":[1],"meta":{"owner":"ann"}}`},
			{"POST", "/v1/vector/shown/upsert", `{"id":"ID","vector":[1],"meta":{"owner":"ann"}}`},
			{"POST", "/v1/vector/shown/update", `{"id":"ID","vector":[1]}`},
			{"POST", "/v1/vector/shown/delete", `{"id":"ID"}`},
		} {
			ask := func(id string) string {
				with := ruled(t, nil, "doc/shown "+rule, "vector/shown "+rule)
				if with["X-Request-Id"] = "same"; r[3] != "" {
					with["If-Match"] = r[3]
				}
				a := f.do(r[0], strings.ReplaceAll(r[1], "ID", id), strings.ReplaceAll(r[2], "ID", id), with)
				return fmt.Sprint(a.status, a.body)
			}
			if hidden, absent := ask("hidden"), ask("absent"); hidden != absent {
				t.Errorf("%s under %s:\nhidden: %s\nabsent: %s", r, rule, hidden, absent)
			}
		}
	}
	if f.node.Offset() != head {
		t.Errorf("something was written: %s", f.history(fmt.Sprint("since=", head), admin))
	}
}

// TestRulesBesideSQL checks that a token's per-item rules are enforced in a transaction that also contains
// a slow SQL statement. Such a transaction takes a different code path: it is put in a queue and applied
// later.
func TestRulesBesideSQL(t *testing.T) {
	t.Parallel()
	f := newKeyedFixture(t)
	rule, _ := access.ParseRule(`doc/c create {"owner":"ann"}`)
	text, _ := access.Sign(signingKey, access.Claims{Write: []string{"sql"}, Rules: []access.Rule{rule},
		RegisteredClaims: jwt.RegisteredClaims{ExpiresAt: jwt.NewNumericDate(time.Now().Add(time.Hour))}})
	const slow = `{"op":"sql.exec","sql":"INSERT INTO hidden WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < 100000) SELECT max(i) FROM n"}`
	for owner, status := range map[string]int{"ann": 200, "bob": 403} {
		a := f.do("POST", "/v1/tx", `{"operations":[`+slow+`,{"op":"doc.insert","collection":"c","doc":{"owner":"`+owner+`"}}]}`, headers{"Authorization": "Bearer " + text})
		if a.status != status {
			t.Errorf("%s: %d %s", owner, a.status, a.body)
		}
	}
	f.do("POST", "/v1/sql/query", `{"sql":"SELECT count(*) n FROM hidden"}`, headers{"X-API-Key": signingKey}).contains(t, `"n":1`)
}

// TestRulesAndReplays checks that tokens with different rules do not share idempotency keys.
func TestRulesAndReplays(t *testing.T) {
	t.Parallel()
	f := newKeyedFixture(t)
	insert := func(rules ...string) answer {
		with := ruled(t, nil, rules...)
		with["Idempotency-Key"] = "once"
		return f.do("POST", "/v1/doc/c", `{"a":1}`, with)
	}
	first, reordered, other := insert("doc/c create", `doc/c read {"a":1}`), insert(`doc/c read { "a": 1 }`, "doc/c create"), insert("doc/c create")
	if first.status != 200 || reordered.body != first.body || other.status != 200 || other.header.Get("Idempotency-Replayed") != "" {
		t.Errorf("%s\n%s\n%s", first.body, reordered.body, other.body)
	}
}
