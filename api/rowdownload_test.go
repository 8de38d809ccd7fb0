package api

import (
	"fmt"
	"strings"
	"testing"
)

func TestPointsPauseBeyondTimeout(t *testing.T) {
	overBothVersions(t, func(t *testing.T, f *pauseFixture) {
		const points = 40
		wantOK(t, "creating the collection", f.do("POST", "/v1/vector/c", `{"dim":1,"metric":"cosine"}`, f.bearer))
		for i := range points {
			point := fmt.Sprintf(`{"id":"%d","vector":[1],"meta":{"a":%q}}`, i, strings.Repeat("x", 60_000))
			wantOK(t, "adding a point", f.do("POST", "/v1/vector/c/upsert", point, f.bearer))
		}
		wantLines(t, f.pause(t, "GET", "/v1/vector/c/list", ""), points)
	})
}
