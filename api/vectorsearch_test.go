package api

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/wire"
)

// TestSearch checks the exact hits and scores that each vector search option gives on small collections.
func TestSearch(t *testing.T) {
	t.Parallel()
	f := newVectorFixture(t, nil)
	f.post("/v1/vector/dot", `{"dim":2,"metric":"dot"}`)
	f.post("/v1/vector/empty", `{"dim":2,"metric":"dot"}`)
	f.post("/v1/vector/docs/upsert_batch", `{"items":[
		{"id":"e","vector":[1,0,0],"meta":{"color":"red","size":1,"tag":{"x":["a","b"]}}},
		{"id":"d","vector":[1,1,0],"meta":{"color":"red","size":2.0}},
		{"id":"c","vector":[0,2,0],"meta":{"color":"blue","size":3}},
		{"id":"b","vector":[-3,0,0],"meta":{"color":"blue"}},
		{"id":"a","vector":[0,0,0]},
		{"id":"z","vector":[0,0,1],"meta":{"color":"red"}}
	]}`)
	f.post("/v1/vector/dot/upsert_batch", `{"items":[
		{"id":"big","vector":[3e38,3e38]},{"id":"small","vector":[1e-30,0]},{"id":"zero","vector":[0,0]},{"id":"minus","vector":[-2,0.5]}
	]}`)
	hits := func(pairs ...string) string {
		var all []string
		for i := 0; i < len(pairs); i += 2 {
			all = append(all, fmt.Sprintf(`{"id":%q,"score":%s,"meta":null}`, pairs[i], pairs[i+1]))
		}
		return `{"hits":[` + strings.Join(all, ",") + `]}`
	}
	for _, c := range []struct{ name, collection, body, want string }{
		{"empty", "empty", `{"vector":[1,1],"k":10}`, hits()},
		{"all, ties by id", "docs", `{"vector":[2,0,0],"k":256}`, hits("e", "1", "d", "0.70710677", "a", "0", "c", "0", "z", "0", "b", "-1")},
		{"the first", "docs", `{"vector":[2,0,0],"k":1}`, hits("e", "1")},
		{"exact", "docs", `{"vector":[2,0,0],"k":2,"exact":true}`, hits("e", "1", "d", "0.70710677")},
		{"ef", "docs", `{"vector":[2,0,0],"k":2,"ef":1}`, hits("e", "1", "d", "0.70710677")},
		{"zero query", "docs", `{"vector":[0,0,-0.0],"k":2}`, hits("a", "0", "b", "0")},
		{"equal", "docs", `{"vector":[1,0,0],"k":9,"filters":{"color":"blue"}}`, hits("c", "0", "b", "-1")},
		{"numbers compare as numbers", "docs", `{"vector":[1,0,0],"k":9,"filters":{"size":2}}`, hits("d", "0.70710677")},
		{"operators", "docs", `{"vector":[1,0,0],"k":9,"filters":{"size":{"$gte":2},"color":{"$in":["blue","red"]}}}`, hits("d", "0.70710677", "c", "0")},
		{"dotted", "docs", `{"vector":[1,0,0],"k":9,"filters":{"tag.x":{"$contains":"b"}}}`, hits("e", "1")},
		{"or", "docs", `{"vector":[1,0,0],"k":9,"filters":{"$or":[{"size":1},{"color":"blue"}]}}`, hits("e", "1", "c", "0", "b", "-1")},
		{"no match", "docs", `{"vector":[1,0,0],"k":9,"filters":{"color":"green"}}`, hits()},
		{"objects only", "docs", `{"vector":[1,0,0],"k":9,"filters":{}}`, hits("e", "1", "d", "0.70710677", "c", "0", "z", "0", "b", "-1")},
		{"null", "docs", `{"vector":[1,0,0],"k":1,"filters":null}`, hits("e", "1")},
		{"meta", "docs", `{"vector":[1,0,0],"k":1,"include_meta":true}`, `{"hits":[{"id":"e","score":1,"meta":{"color":"red","size":1,"tag":{"x":["a","b"]}}}]}`},
		{"null meta", "docs", `{"vector":[0,0,0],"k":1,"include_meta":true}`, hits("a", "0")},
		{"groups", "docs", `{"vector":[1,0,0],"k":9,"group_by":"color"}`, hits("e", "1", "a", "0", "c", "0")},
		{"larger groups", "docs", `{"vector":[1,0,0],"k":9,"group_by":"color","group_limit":2}`, hits("e", "1", "d", "0.70710677", "a", "0", "c", "0", "b", "-1")},
		{"inner product", "dot", `{"vector":[0.5,1],"k":9}`, hits("big", "4.4999998054225376e+38", "small", "5e-31", "zero", "0", "minus", "-0.5")},
		{"beyond float32", "dot", `{"vector":[3e38,3e38],"k":1}`, hits("big", "1.8000000174599736e+77")},
		{"below float32", "dot", `{"vector":[1e-30,0],"k":9,"filters":null}`, hits("big", "300000000", "small", "9.999999752540074e-61", "zero", "0", "minus", "-2e-30")},
	} {
		t.Run(c.name, func(t *testing.T) {
			f.t = t
			a := f.post("/v1/vector/"+c.collection+"/search", c.body)
			a.want(t, 200, c.want)
			a.wantOffset(t, "13")
		})
	}
}

// TestSearchLongResponse checks a search response that is long enough to be written in several chunks.
func TestSearchLongResponse(t *testing.T) {
	t.Parallel()
	f := newVectorFixture(t, nil)
	meta := strings.Repeat("m", 60_000)
	for i := range 12 {
		f.post("/v1/vector/docs/add", fmt.Sprintf(`{"id":"%d","vector":[1,0,0],"meta":%q}`, i, meta)).want(t, 200, done)
	}
	a := f.post("/v1/vector/docs/search", `{"vector":[1,0,0],"k":12,"include_meta":true}`)
	if a.status != 200 || strings.Count(a.body, meta) != 12 || !strings.HasSuffix(a.body, `"}]}`) {
		t.Errorf("%d, %d bytes", a.status, len(a.body))
	}
	a.wantOffset(t, "13")
}

func TestScores(t *testing.T) {
	for value, want := range map[float64]string{
		0: "0", 1: "1", -1: "-1", float64(float32(0.1)): "0.1", float64(float32(0.70710677)): "0.70710677", 16777216: "16777216",
		float64(float32(1e-7)): "1e-7", float64(float32(3e38)): "3e+38", 0x1p128: "3.402823669209385e+38", -0x1.8p200: "-2.4104070663884854e+60", 0x1p-160: "6.842277657836021e-49",
	} {
		if got := string(wire.Append(nil, score(value))); got != want {
			t.Errorf("%g is %s, want %s", value, got, want)
		}
	}
}

func TestSearchIncludesVectors(t *testing.T) {
	f := newVectorFixture(t, nil)
	f.post("/v1/vector/docs/upsert_batch", `{"items":[{"id":"a","vector":[3e38,-0.0,1e-45],"meta":"uno"},{"id":"b","vector":[0,0.1,0]}]}`)
	const (
		plain = `{"hits":[{"id":"b","score":1,"meta":null}]}`
		full  = `{"hits":[{"id":"b","score":1,"meta":null,"vector":[0,0.1,0]}]}`
	)
	for members, want := range map[string]string{
		`"include_vector":true`:                                    full,
		`"include_vector":false`:                                   plain,
		`"include_vector":null`:                                    plain,
		`"include_vector":true,"group_by":"x"`:                     full,
		`"options":{"include_vector":true},"include_vector":false`: full,
		`"include_vector":true,"include_meta":true,"text":"uno"`:   `{"hits":[{"id":"a","score":0.032522473,"vector_score":0,"text_score":3.4657359253178583,"meta":"uno","vector":[3e+38,-0,1e-45]}]}`,
	} {
		f.post("/v1/vector/docs/search?strict=1", `{"vector":[0,1,0],"k":1,`+members+`}`).want(t, 200, want)
	}
	f.post("/v1/vector/docs/search", `{"vector":[0,1,0],"k":1,"include_vector":1}`).want(t, 422, "unprocessable")

	const batch, searches = "/v1/vector/docs/search_batch?strict=1", `"searches":[{"vector":[0,1,0],"k":1},{"vector":[0,1,0],"k":1,"include_vector":true}]}`
	f.post(batch, `{"include_vector":false,`+searches).want(t, 200, `{"results":[`+plain+`,`+full+`]}`)
	f.post(batch, `{"include_vector":true,`+searches).want(t, 200, `{"results":[`+full+`,`+full+`]}`)
	f.post(batch, `{"include_vector":"yes",`+searches).want(t, 422, "unprocessable")
	wide := `{"k":256,"vector":[0` + strings.Repeat(",0", 4095) + `]}`
	if a := f.post(batch, `{"include_vector":true,"searches":[`+wide+strings.Repeat(","+wide, 16)+`]}`); a.status != 400 || !strings.Contains(a.body, "send fewer searches") {
		t.Errorf("%d %s", a.status, a.body)
	}
}

func TestSearchByDistance(t *testing.T) {
	f := newFixture(t, nil)
	f.post("/v1/vector/c", `{"dim":2,"metric":"euclidean"}`).want(t, 200, `{"collection":"c","dim":2,"metric":"euclidean"}`)
	f.post("/v1/vector/c/upsert_batch", `{"items":[{"id":"a","vector":[-3e38,0]},{"id":"b","vector":[3,4],"meta":{"g":1}},
		{"id":"c","vector":[0,0],"meta":{"g":1}},{"id":"d","vector":[1e7,1e7],"meta":{"g":"far"}}]}`)
	for body, want := range map[string]string{
		`"vector":[0,0],"k":2`:                 `c 0 b -5`,
		`"vector":[3,4],"k":9,"min_score":-5`:  `b 0 c -5`,
		`"vector":[0,0],"k":2,"group_by":"g"`:  `c 0 d -14142136`,
		`"vector":[10000001,1e7],"k":1`:        `d -1`,
		`"vector":[0,0],"k":2,"text":"far"`:    `d 0.032266457,"vector_score":-14142136,"text_score":6.0198640607559355 c 0.016393442,"vector_score":0`,
		`"vector":[3e38,0],"k":9,"exact":true`: `b -3e+38 c -3e+38 d -3e+38 a -6.0000000109955115e+38`,
	} {
		hits := regexp.MustCompile(`(\w) (\S+) ?`).ReplaceAllString(want, `{"id":"$1","score":$2,"meta":null},`)
		f.post("/v1/vector/c/search", "{"+body+"}").want(t, 200, `{"hits":[`+strings.TrimSuffix(hits, ",")+`]}`)
	}
	if ids := regexp.MustCompile(`"id":"(.)"`).FindAllString(f.get("/v1/vector/c/list").body, -1); !slices.IsSorted(ids) || len(ids) != 4 {
		t.Errorf("the list has %v", ids)
	}
}
