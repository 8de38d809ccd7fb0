package settings

import (
	"strings"
	"testing"
	"time"
)

func TestHeaders(t *testing.T) {
	if got, err := parseHeaders("a=1, authorization=Basic%20x=", nil); err != nil || got["a"] != "1" || got["authorization"] != "Basic x=" || got.String() != "a,authorization" {
		t.Errorf("%v, %v", got, err)
	}
	for _, wrong := range []string{"secret", "=secret", "a b=secret", "a=%secret", "a=1,,b=secret", "a=%0asecret"} {
		if _, err := parseHeaders(wrong, nil); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", wrong, err)
		}
	}
}

func TestDurations(t *testing.T) {
	const day = 24 * time.Hour
	for text, want := range map[string]time.Duration{"90s": 90 * time.Second, "7d": 7 * day, "1.5d": 36 * time.Hour, "2w1d3h": 15*day + 3*time.Hour} {
		if got, err := ParseDuration(text, nil); got != want || err != nil {
			t.Errorf("%s: %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "7", "-1d", "d", "1.2.3d", "7days", "1y", "99999999w"} {
		if got, err := ParseDuration(text, nil); err == nil {
			t.Errorf("%q is %v", text, got)
		}
	}
}
