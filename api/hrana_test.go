package api

import (
	"strconv"
	"testing"
	"time"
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
