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
	}{
		{"192.0.2.1:1", nil, "192.0.2.1"},
		{"192.0.2.1:1", []string{"192.0.2.2"}, "192.0.2.1"},
		{"192.0.2.1:1", []string{"192.0.2.2, 10.0.0.1"}, "192.0.2.1"},
		{"10.0.0.1:1", nil, "10.0.0.1"},
		{"10.0.0.1:1", []string{"192.0.2.9, 192.0.2.1"}, "192.0.2.1"},
		{"10.0.0.1:1", []string{"10.0.0.7,192.0.2.1 ,\t10.0.0.2"}, "192.0.2.1"},
		{"10.0.0.1:1", []string{"192.0.2.9", "192.0.2.1", "10.0.0.2"}, "192.0.2.1"},
		{"10.0.0.1:1", []string{"10.0.0.3, 10.0.0.2"}, "10.0.0.3"},
		{"10.0.0.1:1", []string{"192.0.2.9, unknown"}, "10.0.0.1"},
		{"10.0.0.1:1", []string{"192.0.2.9,"}, "10.0.0.1"},
		{"10.0.0.1:1", []string{"192.0.2.1:4711"}, "192.0.2.1"},
		{"[::ffff:10.0.0.1]:1", []string{"::ffff:192.0.2.1"}, "192.0.2.1"},
		{"[fe80::1%eth0]:1", []string{"[2001:db8::1]:4711"}, "2001:db8::1"},
	} {
		r := &http.Request{RemoteAddr: test.remote, Header: http.Header{"X-Forwarded-For": test.forwarded}}
		if got := ClientAddress(r, trusted).String(); got != test.want {
			t.Errorf("from %s with %q: got %s, want %s", test.remote, test.forwarded, got, test.want)
		}
	}
}
