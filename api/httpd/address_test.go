package httpd

import (
	"net/http"
	"net/netip"
	"testing"
)

func TestClientAddress(t *testing.T) {
	trusted := []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("fe80::/10")}
	for _, test := range []struct {
		remote    string
		forwarded []string
		want      string
		ignored   bool
	}{
		{"192.0.2.1:1", nil, "192.0.2.1", false},
		{"192.0.2.1:1", []string{"192.0.2.2"}, "192.0.2.1", true},
		{"192.0.2.1:1", []string{"192.0.2.2, 10.0.0.1"}, "192.0.2.1", true},
		{"10.0.0.1:1", nil, "10.0.0.1", false},
		{"10.0.0.1:1", []string{"192.0.2.9, 192.0.2.1"}, "192.0.2.1", true},
		{"10.0.0.1:1", []string{"10.0.0.7,192.0.2.1 ,\t10.0.0.2"}, "192.0.2.1", true},
		{"10.0.0.1:1", []string{"192.0.2.9", "192.0.2.1", "10.0.0.2"}, "192.0.2.1", true},
		{"10.0.0.1:1", []string{"10.0.0.3, 10.0.0.2"}, "10.0.0.3", false},
		{"10.0.0.1:1", []string{"192.0.2.9, unknown"}, "10.0.0.1", false},
		{"10.0.0.1:1", []string{"192.0.2.9,"}, "10.0.0.1", false},
		{"10.0.0.1:1", []string{"192.0.2.1:4711"}, "192.0.2.1", false},
		{"[::ffff:10.0.0.1]:1", []string{"::ffff:192.0.2.1"}, "192.0.2.1", false},
		{"[fe80::1%eth0]:1", []string{"[2001:db8::1]:4711"}, "2001:db8::1", false},
		{"10.0.0.1:1", []string{"[2001:db8::1]"}, "2001:db8::1", false},
		{"10.0.0.1:1", []string{"2001:db8::1, [fe80::1]"}, "2001:db8::1", false},
		{"10.0.0.1:1", []string{"[::ffff:192.0.2.1]"}, "192.0.2.1", false},
		{"10.0.0.1:1", []string{"[2001:db8::1"}, "10.0.0.1", false},
	} {
		r := &http.Request{RemoteAddr: test.remote, Header: http.Header{"X-Forwarded-For": test.forwarded}}
		if got, ignored := ClientAddress(r, trusted); got.String() != test.want || ignored != test.ignored {
			t.Errorf("from %s with %q: got %s, %t, want %s, %t", test.remote, test.forwarded, got, ignored, test.want, test.ignored)
		}
	}
}
