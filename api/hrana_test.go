package api

import (
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/access"
)

func TestHranaRoutes(t *testing.T) {
	t.Parallel()
	f := newKeyedFixture(t)
	key := "Bearer " + signingKey
	reader := token(t, []string{"sql"}, nil, time.Hour)
	execute := func(sql string) string {
		return `{"requests":[{"type":"execute","stmt":{"sql":"` + sql + `"}},{"type":"close"}]}`
	}
	insert := execute("INSERT INTO hidden VALUES (1)")
	for _, version := range []string{"/v2", "/v3"} {
		path := version + "/pipeline"
		f.get(version).want(t, 200, `{"ok":true}`)
		f.post(path, insert).want(t, 401, "unauthorized")
		f.do("POST", path, insert, headers{"Authorization": reader}).contains(t, `"code":"FORBIDDEN"`)
		f.do("POST", path, execute("SELECT 7"), headers{"Authorization": reader}).contains(t, `"value":"7"`)
		f.do("POST", path, `{"requests":[{}]}`, headers{"Authorization": key}).want(t, 400, "invalid_argument")
		f.do("POST", path, insert, headers{"Authorization": key, "Idempotency-Key": "k"}).want(t, 400, "invalid_argument")

		// Only browsers must send a content type.
		f.do("POST", path, insert, headers{"Authorization": key, "Content-Type": "", "Origin": "http://page"}).want(t, 415, "unsupported_media_type")
		a := f.do("POST", path, insert, headers{"Authorization": key, "Content-Type": ""})
		a.contains(t, `"affected_row_count":1`)
		if got, want := a.header.Get("Kiss-Offset"), strconv.FormatUint(f.node.Offset(), 10); got != want {
			t.Errorf("Kiss-Offset is %q, want %s", got, want)
		}
	}
	f.do("POST", "/v3/cursor", `{"batch":{"steps":[{"stmt":{"sql":"SELECT count(*) FROM hidden"}}]}}`, headers{"Authorization": reader}).
		contains(t, "\n"+`{"type":"row","row":[{"type":"integer","value":"2"}]}`+"\n")
	metrics := f.do("GET", "/v1/metrics", "", headers{"Authorization": key})
	metrics.contains(t, `route="/v2/pipeline"`)
	metrics.contains(t, "kissvdb_sql_queries_total 3\n")

	disabled := newFixture(t, nil)
	disabled.post("/v2/pipeline", insert).want(t, 404, "not_enabled")
}

// TestHranaRemembersPragma checks to whom PRAGMA foreign_keys=OFF applies, and who can reach the key that holds it.
func TestHranaRemembersPragma(t *testing.T) {
	t.Parallel()
	f := newKeyedFixture(t)
	run := func(given headers, script, want string) {
		t.Helper()
		f.do("POST", "/v3/pipeline", `{"requests":[{"type":"sequence","sql":"`+script+`"}]}`, given).contains(t, want)
	}
	writer := func(life time.Duration) headers {
		return headers{"Authorization": token(t, nil, []string{"sql", "state/*"}, life)}
	}
	const succeeds = `"type":"ok"`
	key, first, renewed := headers{"X-API-Key": signingKey}, writer(time.Hour), writer(2*time.Hour)
	run(key, "CREATE TABLE p (id PRIMARY KEY); CREATE TABLE c (p REFERENCES p ON DELETE CASCADE)", succeeds)
	run(first, "INSERT INTO p VALUES (1); INSERT INTO c VALUES (1); PRAGMA foreign_keys=OFF", succeeds)
	run(renewed, "DROP TABLE p", "to drop it for good")
	run(key, "DROP TABLE p; PRAGMA foreign_keys=OFF", succeeds)

	const list = "/v1/state?prefix=" + access.ReservedPrefix
	f.do("GET", list, "", first).want(t, 200, "[]")
	names := regexp.MustCompile(`_kissvdb\.[^"]+`).FindAllString(f.do("GET", list, "", key).body, -1)
	if len(names) != 2 || names[1] != "_kissvdb.libsql:key" {
		t.Errorf("the keys are %q", names)
	}
	for _, name := range names {
		f.do("DELETE", "/v1/state/"+name, "", first).want(t, 403, "forbidden")
		if !access.IsBookkeeping(name) {
			t.Errorf("%s counts as a user's data", name)
		}
	}
}

func TestWebSocketIsRefused(t *testing.T) {
	t.Parallel()
	f := newKeyedFixture(t)
	handshake := headers{"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Key": "AAECAwQFBgcICQoLDA0ODw=="}
	for _, path := range []string{"/", "/database"} {
		a := f.do("GET", path, "", handshake)
		a.want(t, 400, "invalid_argument")
		a.contains(t, "http:// instead of ws://")
	}
	// A proxy that authorizes a handshake through the API passes its headers on.
	for _, path := range []string{"/v1/health", "/readyz"} {
		if a := f.do("GET", path, "", headers{"Sec-WebSocket-Key": handshake["Sec-WebSocket-Key"]}); a.status != 200 {
			t.Errorf("%s: status %d, want 200: %s", path, a.status, a.body)
		}
	}
}
