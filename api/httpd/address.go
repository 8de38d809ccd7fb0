package httpd

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// ClientAddress returns the address from which r has come. Each proxy appends the address of its own client to
// X-Forwarded-For, and everything before that may be forged. The header is therefore read from the right, and only for as
// long as the addresses belong to trusted proxies. If an entry is no address, the result is the proxy that has sent it.
//
// ignored is true if the header has further entries, which are not believed because address is not trusted.
func ClientAddress(r *http.Request, trusted []netip.Prefix) (address netip.Addr, ignored bool) {
	address, _ = parseAddress(r.RemoteAddr)
	isTrusted := func(network netip.Prefix) bool { return network.Contains(address) }
	forwarded := strings.Join(r.Header["X-Forwarded-For"], ",")
	for slices.ContainsFunc(trusted, isTrusted) {
		comma := strings.LastIndexByte(forwarded, ',')
		previous, ok := parseAddress(strings.TrimSpace(forwarded[comma+1:]))
		if !ok {
			return address, false
		}
		address, forwarded = previous, forwarded[:max(comma, 0)]
	}
	return address, forwarded != ""
}

// parseAddress accepts an IP address with or without a port and brackets. An IPv4 address has the same result in all its
// notations.
func parseAddress(text string) (address netip.Addr, ok bool) {
	if host, _, err := net.SplitHostPort(text); err == nil {
		text = host
	} else if strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]") {
		text = text[1 : len(text)-1]
	}
	address, err := netip.ParseAddr(text)
	return address.Unmap().WithZone(""), err == nil
}
