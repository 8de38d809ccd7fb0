package api

import (
	"testing"

	"github.com/kissvdb/kissvdb/api/access"
)

func TestBearersCallPublicQueries(t *testing.T) {
	t.Parallel()
	f, user := newPublicFixture(t, nil), appUser(t, 1)
	f.runScript(`INSERT INTO kissvdb_statements VALUES ('site', 'voters', 'SELECT ''public'' voter'),
		('site', 'logo', 'SELECT ''bytes'' body, 60 max_age')`)
	for _, level := range []string{"", "?consistency=linearizable"} {
		f.do("POST", queryPath+level, callTotal, user).want(t, 200, `{"rows":[{"n":0}],"columns":["n"]}`)
		f.do("POST", queryPath+level, `{"sql":"CALL voters"}`, user).has(t, 200, `"rows":[]`)
	}
	f.do("POST", queryPath, `{"sql":"CALL numbers"}`, user).has(t, 400, "needs for :n")
	logo := f.do("GET", "/v1/file/logo", "", user)
	logo.has(t, 200, "bytes")
	if got := logo.header.Get("Cache-Control"); got != "private, max-age=60" {
		t.Errorf("a bearer's download has Cache-Control %q", got)
	}

	// What a visitor cannot call is refused like a name that no set has.
	for _, name := range []string{"vote", "disguised", "both", "me", "claim", "pragma", "absent"} {
		want := `"message":"the set \"app\" has no statement \"` + name + `\""`
		for _, path := range []string{queryPath, livePath, "/v1/sql/exec"} {
			f.do("POST", path, `{"sql":"CALL `+name+`"}`, user).has(t, 403, want)
		}
		f.do("POST", "/v1/file/"+name, "bytes", user).has(t, 403, want)
	}
	f.do("POST", queryPath, callTotal, customer(t, 1, nil)).has(t, 403, "the token has no statement")
	f.post(queryPath, callTotal).contains(t, `"n":0`)
}

func TestBearersPayForPublicQueriesWithTheirOwnRate(t *testing.T) {
	t.Parallel()
	f := newPublicFixture(t, func(c *Config) { c.Public.Rate = access.Rate{Requests: 1e-3} })
	limited := customer(t, 2, func(c *access.Claims) { c.SQL, c.Rate = access.SQLClaim{Set: "app"}, access.Rate{Requests: 1e-3} })
	for range 3 {
		f.do("POST", queryPath, callTotal, appUser(t, 1)).has(t, 200, `"n":0`)
	}
	for _, sender := range []headers{nil, limited} {
		f.do("POST", queryPath, callTotal, sender).has(t, 200, `"n":0`)
		f.do("POST", queryPath, callTotal, sender).want(t, 429, "rate_limited")
	}
}

func TestLiveCallKeepsItsSet(t *testing.T) {
	t.Parallel()
	f, user := newPublicFixture(t, nil), appUser(t, 1)
	public := f.subscribe(callTotal, user)
	public.wantEvent("result", `"n":0`)
	f.runScript("INSERT INTO kissvdb_statements VALUES ('app', 'total', 'SELECT ''own'' n'); INSERT INTO votes VALUES (1)")
	public.wantEvent("result", `"n":1`)

	own := f.subscribe(callTotal, user)
	own.wantEvent("result", `"n":"own"`)
	f.runScript("DELETE FROM kissvdb_statements WHERE set_name = 'app'")
	own.wantEvent("error", `"error":"forbidden"`)

	f.runScript("UPDATE kissvdb_statements SET sql = 'SELECT :_sub n'")
	public.wantEvent("error", `"error":"forbidden"`)
}

func TestGateComesFromTheBearersOwnSet(t *testing.T) {
	t.Parallel()
	f := newGateFixture(t, nil)
	f.setGate("SELECT TRUE AS filter")
	f.runScript("DELETE FROM kissvdb_statements WHERE set_name = 'app'")
	for _, r := range gatedReads {
		f.send(r, nil).has(t, 200, "")
		f.send(r, appUser(t, 1)).want(t, 403, "forbidden")
	}
}
