package commands

import (
	"strings"
	"testing"
)

func TestTokenWarnsAboutArrays(t *testing.T) {
	t.Parallel()
	const safe = `{"tags":{"$nin":["a"],"$not":{"$elemMatch":{"$in":["a"]}}}}`
	for where, warns := range map[string]bool{
		`{"tags":{"$nin":["a"]}}`:                         true,
		`{"$or":[{"b":1},{"tags":{"$ne": "a"}}]}`:         true,
		`{"$not":{"tags":"a"}}`:                           true,
		`{"tags":{"$not":{"$in":["a"]}}}`:                 true,
		`{"parts":{"$elemMatch":{"tags":{"$ne":"a"}}}}`:   true,
		`{"$not":{"tags":{"$ne":"a"}}}`:                   false,
		`{"$id":{"$ne":"a"},"b":{"$nin":[true,null,[]]}}`: false,
		`{"tags":{"$not":{"$contains":"a"}},"b":"$ne"}`:   false,
		safe: false,
		"":   false,
	} {
		stdout, stderr, code := runOnce("token", "--token-key", strings.Repeat("k", 32), "--rule", "doc/d read "+where)
		if code != exitOK || strings.Count(stdout, "\n") != 1 || strings.Contains(stderr, safe) != warns || !warns && stderr != "" {
			t.Errorf("%s: exit %d, %q, %q", where, code, stdout, stderr)
		}
	}
}
