package httpd

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// ClientAddress returns the address from which r has come. Each proxy appends the address of its own client to
// X-Forwarded-For, and everything before that may be forged. The header is therefore read from the right, and only for as
// long as the addresses belong to trusted proxies. If an entry is no address, the result is the proxy that has sent it.
func ClientAddress(r *http.Request, trusted []netip.Prefix) netip.Addr {
	address, _ := parseAddress(r.RemoteAddr)
	isTrusted := func(network netip.Prefix) bool { return network.Contains(address) }
	forwarded := strings.Join(r.Header["X-Forwarded-For"], ",")
	for slices.ContainsFunc(trusted, isTrusted) {
		comma := strings.LastIndexByte(forwarded, ',')
		previous, ok := parseAddress(strings.TrimSpace(forwarded[comma+1:]))
		if !ok {
			break
		}
		address, forwarded = previous, forwarded[:max(comma, 0)]
	}
	return address
}

// parseAddress accepts an IP address with or without a port. An IPv4 address has the same result in all its notations.
func parseAddress(text string) (address netip.Addr, ok bool) {
	if withPort, err := netip.ParseAddrPort(text); err == nil {
		address = withPort.Addr()
	} else if address, err = netip.ParseAddr(text); err != nil {
		return address, false
	}
	return address.Unmap().WithZone(""), true
}
