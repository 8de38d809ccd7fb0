package api

import (
	"strings"
	"testing"
	"unicode/utf16"
)

// TestBodyEncodings checks that a byte order mark is ignored, and that the error for a UTF-16 body names
// the encoding.
func TestBodyEncodings(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	const spanish = `{"value":"mañana en «París», el café está más allá"}`
	wide := func(text string, big bool) string {
		out := []byte{}
		for _, u := range utf16.Encode([]rune(text)) {
			if big {
				out = append(out, byte(u>>8), byte(u))
			} else {
				out = append(out, byte(u), byte(u>>8))
			}
		}
		return string(out)
	}
	for _, tt := range []struct{ name, body, message string }{
		{"UTF-8", spanish, ""},
		{"UTF-8 with a mark", "\uFEFF" + spanish + "\r\n", ""},
		{"UTF-16 as Windows saves it", wide("\uFEFF"+spanish, false), "looks like UTF-16"},
		{"UTF-16, big-endian, without a mark", wide(spanish, true), "looks like UTF-16"},
		{"Windows-1252", "{\"value\":\"ma\xf1ana\"}", "must be UTF-8, but contains invalid bytes"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			a := f.put("/v1/state/a", tt.body)
			if tt.message == "" {
				if got := f.get("/v1/state/a"); a.status != 200 || !strings.Contains(got.body, spanish[1:len(spanish)-1]) {
					t.Errorf("%d %s, and then %s", a.status, a.body, got.body)
				}
				return
			}
			a.want(t, 400, "invalid_argument")
			a.contains(t, tt.message)
		})
	}
	fault := f.put("/v1/state/a", `{"value":"mañana y pasado mañana `+"\xff"+`"}`)
	fault.want(t, 400, "invalid_argument")
	fault.contains(t, "not valid JSON")
	for _, request := range [][2]string{
		{"/v1/vector/docs", `{"dim":2,"metric":"dot"}`},
		{"/v1/vector/docs/upsert", `{"id":"1","vector":[1,2]}`},
		{"/v1/vector/docs/search", `{"vector":[1,2],"k":1}`},
		{"/v1/doc/d/find", `{}`},
		{"/v1/tx", `{"operations":[{"op":"vector.upsert","collection":"docs","id":"2","vector":[1,2]}]}`},
	} {
		if a := f.post(request[0], "\uFEFF"+request[1]); a.status != 200 {
			t.Errorf("%s: %d %s", request[0], a.status, a.body)
		}
	}
}
