package access

import "testing"

func TestIsBookkeeping(t *testing.T) {
	const hash = "0123456789abcdef"
	for name, want := range map[string]bool{
		"embed.lease": true, "embed:" + hash: true, hash + ".7": true, hash + ".7:report": true, hash + ".7:doc:a": true,
		"version": false, "embedded": false, "embed:mine": false, hash: false, hash + ".7a": false,
	} {
		if got := IsBookkeeping(ReservedPrefix + name); got != want {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}
