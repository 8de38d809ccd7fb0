package client

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// A node cannot see that the caller of Begin has left, so it needs the caller's deadline.
func TestBeginTellsItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limited, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		for name, c := range map[string]struct {
			call sqlCall
			want string
		}{
			"no limit":               {sqlCall{caller: t.Context()}, ""},
			"a deadline":             {sqlCall{caller: limited}, "3000"},
			"a shorter busy timeout": {sqlCall{caller: limited, busyTimeout: new(time.Second)}, "1000"},
			"a longer busy timeout":  {sqlCall{caller: limited, busyTimeout: new(time.Minute)}, "3000"},
			"another statement":      {sqlCall{busyTimeout: new(time.Minute)}, "60000"},
		} {
			header := http.Header{}
			c.call.began = time.Now()
			c.call.addHeaders(header, 1)
			if got := header.Get("Kiss-Busy-Timeout"); got != c.want {
				t.Errorf("with %s, the request may wait for %q ms, want %q", name, got, c.want)
			}
		}
	})
}
