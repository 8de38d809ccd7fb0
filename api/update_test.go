package api

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
)

// step is a POST request with its expected status and a text that the response must contain.
type step struct {
	path, body string
	status     int
	want       string
}

func (f *fixture) steps(steps []step) {
	f.t.Helper()
	for _, s := range steps {
		if a := f.post(s.path, s.body); a.status != s.status || !strings.Contains(a.body, s.want) {
			f.t.Errorf("%+v: %d %s", s, a.status, a.body)
		}
	}
}

func TestAdd(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	for key, value := range map[string]string{"text": `"1"`, "fraction": "1.5", "huge": "99999999999999999999", "hugefraction": "99999999999999999999.5"} {
		f.putDirectly(key, value)
	}
	f.steps([]step{
		{"/v1/state/n/add", "", 200, `{"key":"n","value":1,"revision":1,"expires_at_ms":null}`},
		{"/v1/state/n/add", `{"by":-3,"ttl_ms":5}`, 200, `{"key":"n","value":-2,"revision":2,"expires_at_ms":null}`},
		{"/v1/state/n/add", `{"by":0,"min":-2,"max":-2}`, 200, `"value":-2`},
		{"/v1/state/n/add", `{"by":-1,"min":-2}`, 409, "out_of_range"},
		{"/v1/state/n/add", `{"by":3,"max":0}`, 409, "out_of_range"},
		{"/v1/state/n/add", `{"by":-9223372036854775807}`, 409, "out_of_range"},
		{"/v1/state/n/add", `{"by":9223372036854775807}`, 200, `"value":9223372036854775805`},
		{"/v1/state/n/add", `{"by":3}`, 409, "out_of_range"},
		{"/v1/state/huge/add", `{}`, 409, "out_of_range"},
		{"/v1/state/hugefraction/add", `{}`, 409, "wrong_type"},
		{"/v1/state/text/add", `{}`, 409, "wrong_type"},
		{"/v1/state/fraction/add", `{}`, 409, "wrong_type"},
		{"/v1/state/n/add", `{"by":1.5}`, 422, "by must be a whole number"},
		{"/v1/state/n/add", `{"min":1,"max":0}`, 400, "above max"},
		{"/v1/state/n/add", `{"value":5}`, 400, "value"},
		{"/v1/state/n/add?by=5", `{}`, 400, "by"},
		{"/v1/state/docidx:a/add", `{}`, 400, "docidx"},
		{"/v1/state/expired/add", `{"by":5,"ttl_ms":0}`, 200, `"value":5`},
		{"/v1/state/expired/add", `{}`, 200, `"value":1,"revision":2,"expires_at_ms":null`},
		{"/v1/tx", `{"operations":[{"op":"state.add","key":"m","by":2},{"op":"state.add","key":"m","max":2}]}`, 409, `"operation":1`},
		{"/v1/tx", `{"operations":[{"op":"state.add","key":"m","by":2},{"op":"state.add","key":"m"}]}`, 200, `{"key":"m","value":3,"revision":2,`},
		{"/v1/tx", `{"operations":[{"op":"state.add","key":"m","amount":2}]}`, 400, "amount"},
		{"/v1/tx", `{"operations":[{"op":"state.add"}]}`, 422, "key is missing"},
	})
	expiry := func(a answer) string { return a.body[strings.Index(a.body, `"expires_at_ms"`):] }
	first := f.post("/v1/state/window/add", `{"ttl_ms":3600000}`)
	if second := f.post("/v1/state/window/add", `{"ttl_ms":7200000}`); expiry(second) != expiry(first) || strings.Contains(first.body, "null") {
		t.Errorf("%s, then %s", first.body, second.body)
	}
	f.do("POST", "/v1/state/n/add", "", headers{"Origin": "http://example.com", "Content-Type": "text/plain"}).want(t, 415, "unsupported_media_type")
}

func TestTouch(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.putDirectly("doc:c:1", `{"a":1}`)
	f.steps([]step{
		{"/v1/state/doc:c:1/touch", `{"ttl_ms":3600000,"if_revision":1}`, 200, `{"key":"doc:c:1","revision":1,"expires_at_ms":1`},
		{"/v1/state/doc:c:1/touch", `{"ttl_ms":1,"if_revision":2}`, 409, "revision_mismatch"},
		{"/v1/state/doc:c:1/touch", `{}`, 422, "ttl_ms is missing"},
		{"/v1/state/absent/touch", `{"ttl_ms":1,"if_revision":1}`, 404, "not_found"},
		{"/v1/doc/c/find", `{"filter":{"a":1}}`, 200, `{"id":"1","doc":{"a":1},"revision":1,"expires_at_ms":1`},
		{"/v1/tx", `{"operations":[{"op":"state.touch","key":"doc:c:1","ttl_ms":0},{"op":"state.check","key":"doc:c:1","if_revision":1}]}`, 409, `"operation":1`},
		{"/v1/tx", `{"operations":[{"op":"state.touch","key":"doc:c:1","ttl_ms":7200000},{"op":"doc.delete_matching","collection":"c","filter":{"a":1}}]}`, 200, `{"deleted":1}`},
		{"/v1/state/doc:c:1/touch", `{"ttl_ms":1}`, 404, "not_found"},
	})
	touched := regexp.MustCompile(`"type":"state_touched","data":\{"collection":"c","expires_at_ms":\d+,"id":"1","key":"doc:c:1"\}`)
	for query, want := range map[string]int{"": 2, "&snapshot=1": 0, `&collection=c&filter={"a":1}`: 2, `&collection=c&filter={"a":2}`: 0} {
		if got := f.history("lastEventId=0"+query, nil); len(touched.FindAllString(got, -1)) != want {
			t.Errorf("%s: %s", query, got)
		}
	}
}

func TestInsert(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	uuid := regexp.MustCompile(`"id":"([0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12})","revision":1,"doc":\{"n":1\}`)
	insert := `{"op":"doc.insert","collection":"c","doc":{"n":1}}`
	answers := f.post("/v1/doc/c?ttl_ms=3600000", `{"n": 1}`).body + f.post("/v1/tx", `{"operations":[`+insert+","+insert+`]}`).body
	ids := uuid.FindAllStringSubmatch(answers, -1)
	if len(ids) != 3 || ids[0][1] >= ids[1][1] || ids[1][1] >= ids[2][1] {
		t.Fatal(answers)
	}
	f.get("/v1/doc/c/"+ids[0][1]).contains(t, `"doc":{"n":1},"expires_at_ms":1`)
	f.steps([]step{
		{"/v1/doc/c?if_revision=1", `{}`, 400, "if_revision"},
		{"/v1/tx", `{"operations":[{"op":"doc.insert","collection":"c","id":"1","doc":1}]}`, 422, "doc.put"},
	})
}

func TestDocUpdate(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(c *Config) { c.MaxJSONBytes = 100 })
	for id, doc := range map[string]string{"a": `{"due":3}`, "b": `{"due":1}`, "c": `{"due":2,"n":"x"}`, "d": `{"due":9000000000000}`} {
		f.putDirectly("doc:jobs:"+id, doc)
	}
	f.putDirectly("doc:users:a", `{"cards":[{"cvv":1}]}`)
	const path, due = "/v1/doc/jobs/update", `"filter":{"due":{"$lte":{"$now":0}}},"sort":["due"]`
	f.steps([]step{
		{path, `{` + due + `,"limit":2,"add":{"n":1}}`, 409, "wrong_type"},
		{path, `{` + due + `,"add":{"n":1},"unset":["due"]}`, 200, `{"documents":[{"id":"b","doc":{"n":1},"revision":2}]}`},
		{path, `{` + due + `,"limit":9,"set":{"due":"later"}}`, 200, `[{"id":"c","doc":{"due":"later","n":"x"},"revision":2},{"id":"a",`},
		{path, `{"filter":{"$id":"e"},"upsert":true,"add":{"n":2}}`, 200, `[{"id":"e","doc":{"n":2},"revision":1}]`},
		{path, `{"filter":{"$id":"e"},"upsert":true,"add":{"n":2}}`, 200, `[{"id":"e","doc":{"n":4},"revision":2}]`},
		{path, `{"filter":{"$id":"e"},"set":{"n":"` + strings.Repeat("x", 100) + `"}}`, 413, "MAX_JSON_BYTES"},
		{"/v1/tx", `{"operations":[{"op":"doc.put","collection":"jobs","id":"f","doc":{"due":0}},{"op":"doc.update","collection":"jobs",` + due + `,"set":{"x":1}}]}`,
			200, `{"documents":[{"id":"f","doc":{"due":0,"x":1},"revision":2}]}`},
		{"/v1/doc/jobs/delete", `{"filter":{"$id":"f"}}`, 200, `{"deleted":1}`},
	})
	offset := f.node.Offset()
	f.steps([]step{
		{path, `{` + due + `,"set":{"x":1}}`, 200, `{"documents":[]}`},
		{path, `{"filter":{"$id":"absent"},"set":{"x":1}}`, 200, `{"documents":[]}`},
		{"/v1/doc/users/update", `{"filter":{"$id":"a"},"unset":["cards.0.cvv"]}`, 409, "wrong_type"},
		{"/v1/doc/users/update", `{"filter":{"$id":"a"},"unset":["cards.cvv"]}`, 409, "wrong_type"},
		{path, `{"set":{"x":1}}`, 422, "filter is missing"},
		{path, `{"filter":{},"set":{"x":1}}`, 400, "filter is empty"},
		{path, `{"filter":{"$or":[{},{"a":1}]},"set":{"x":1}}`, 400, "empty object"},
		{path, `{"filter":{"n":1},"upsert":true,"set":{"x":1}}`, 400, "upsert needs"},
		{path, `{"filter":{"$id":""},"upsert":true,"set":{"x":1}}`, 400, "id"},
		{path, `{"filter":{"$text":"x"},"sort":["-$score"],"set":{"x":1}}`, 400, "$score"},
		{path, `{"filter":{"n":1},"limit":1001,"set":{"x":1}}`, 400, "excludes those that were changed"},
		{path, `{"filter":{"n":1},"limit":0,"set":{"x":1}}`, 400, "limit"},
		{path, `{"filter":{"n":1},"$set":{"x":1}}`, 400, "$set"},
		{path, `{"filter":{"n":1},"set":[1]}`, 422, "set must be an object"},
		{"/v1/tx", `{"operations":[{"op":"doc.update","collection":"jobs","filter":{"n":1},"set":{"x":1},"id":"b"}]}`, 400, `\"id\"`},
		{"/v1/doc/jobs/find", `{` + due + `}`, 400, "$now works only in an update"},
		{"/v1/doc/jobs/delete", `{"filter":{"due":{"$lt":{"$now":0}}}}`, 400, "$now works only in an update"},
	})
	if f.node.Offset() != offset {
		t.Error("an update without a match has made an event")
	}
}

func TestExpectDocuments(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.do("PUT", "/v1/doc/stock/pen", `{"left":1}`, nil)
	const take = `"filter":{"$id":"pen","left":{"$gte":1}},"add":{"left":-1},"expect_documents":1`
	order := `{"operations":[{"op":"doc.insert","collection":"orders","doc":{}},{"op":"doc.update","collection":"stock",` + take + `}]}`
	f.do("POST", "/v1/tx", order, nil).contains(t, `"left":0`)
	head := f.node.Offset()
	for _, r := range [][3]string{
		{"/v1/tx", order, `"operation":1`},
		{"/v1/doc/stock/update", "{" + take + "}", "would change 0"},
		{"/v1/doc/stock/update", `{"filter":{"left":0},"set":{"a":1},"expect_documents":0}`, "would change 1"},
		{"/v1/doc/stock/update", `{"filter":{"left":0},"set":{"a":1},"expect_documents":2}`, "limit of 1"},
	} {
		a := f.do("POST", r[0], r[1], nil)
		if a.status != http.StatusConflict || !strings.Contains(a.body, `"documents_mismatch"`) || !strings.Contains(a.body, r[2]) {
			t.Errorf("%s: %d %s", r[1], a.status, a.body)
		}
	}
	if f.node.Offset() != head {
		t.Error("something was written")
	}
}

// TestLimitOfWorkOnOneItem checks that all routes reject a filter in the same way if it is too expensive to
// evaluate on one item.
func TestLimitOfWorkOnOneItem(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(c *Config) { c.MaxJSONBytes = 1 << 20 })
	large := `{"a":[` + strings.Repeat(`"some words",`, 70_000) + `1]}`
	f.do("PUT", "/v1/doc/c/1", large, nil)
	f.do("POST", "/v1/vector/c", `{"dim":1,"metric":"dot"}`, nil)
	f.do("POST", "/v1/vector/c/add", `{"id":"1","vector":[1],"meta":`+large+`}`, nil)
	filter := `"filter":{"$or":[` + strings.Repeat(`{"a":{"$contains":2}},`, 99) + `{"b":1}]}`
	for path, rest := range map[string]string{
		"doc/c/find": "", "doc/c/search": `,"text":"x"`, "doc/c/update": `,"set":{"b":1}`, "doc/c/delete": "",
		"vector/c/search": `,"vector":[1],"k":1`, "vector/c/delete_matching": "",
	} {
		if a := f.do("POST", "/v1/"+path, "{"+filter+rest+"}", nil); a.status != http.StatusBadRequest || !strings.Contains(a.body, "250 million") {
			t.Errorf("%s: %d %s", path, a.status, a.body)
		}
	}
}
