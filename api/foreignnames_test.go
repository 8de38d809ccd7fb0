package api

import (
	"fmt"
	"testing"
)

// TestForeignNames checks that a strict request is refused if an element has another database's name for a field
// instead of the field itself.
func TestForeignNames(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.post("/v1/vector/v", `{"dim":1,"metric":"dot"}`)
	const point, op = `"id":"a","vector":[1],%s`, `{"operations":[{"collection":"v","op":`
	for _, tt := range []struct{ path, body, wrong, right, value string }{
		{"/v1/vector/v/upsert_batch", `{"items":[{` + point + `}]}`, "metadata", "meta", `{"n":1}`},
		{"/v1/vector/v/upsert_batch", `{"items":[{` + point + `}]}`, "payload", "meta", `{"n":1}`},
		{"/v1/tx", op + `"vector.upsert_batch","items":[{` + point + `}]}]}`, "payload", "meta", `{"n":1}`},
		{"/v1/tx", op + `"vector.upsert",` + point + `}]}`, "Metadata", "meta", `{"n":1}`},
		{"/v1/tx", op + `"vector.update",` + point + `}]}`, "metadata", "meta", `{"n":1}`},
		{"/v1/tx", op + `"vector.update","id":"a","meta":{},%s}]}`, "embedding", "vector", `[2]`},
		{"/v1/tx", op + `"doc.put","id":"a","doc":{},%s}]}`, "ttl_seconds", "ttl_ms", `60`},
		{"/v1/vector/v/search_batch", `{"searches":[{"vector":[1],"k":1,%s}]}`, "where", "filters", `{"n":1}`},
	} {
		wrong, right := fmt.Sprintf("%q:%s", tt.wrong, tt.value), fmt.Sprintf("%q:%s", tt.right, tt.value)
		a := f.post(tt.path+"?strict=1", fmt.Sprintf(tt.body, wrong))
		a.want(t, 400, "invalid_argument")
		a.contains(t, `\"`+tt.right+`\"`)
		beside := fmt.Sprintf("%s,%q:null", wrong, tt.right)
		f.post(tt.path+"?strict=1", fmt.Sprintf(tt.body, beside)).want(t, 400, "invalid_argument")
		for query, members := range map[string]string{"": wrong, "?strict=1": wrong + "," + right} {
			a := f.post(tt.path+query, fmt.Sprintf(tt.body, members))
			if a.status != 200 || a.header.Get("Kiss-Ignored") != tt.wrong {
				t.Errorf("%s%s with %s: %d %s", tt.path, query, members, a.status, a.body)
			}
		}
	}
}
