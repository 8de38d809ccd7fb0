package settings

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/api"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

const defaultPublicRate = `{"requests":20,"bytes":1000000,"streams":20}`

// publicSQLSet names the setting as it appears in error messages.
const publicSQLSet = "PUBLIC_SQL_SET (--public-sql-set)"

// checkPublic checks nothing without PUBLIC_SQL_SET, because TRUSTED_PROXIES may be meant for another program.
func (s *Settings) checkPublic() error {
	switch s.PublicSQLSet {
	case "":
		return nil
	case s.OIDCSQLSet:
		return usage.Invalid(publicSQLSet, "must differ from "+oidcSQLSet+", or the queries of signed-in users would be public")
	}
	if err := s.checkSet(publicSQLSet, s.PublicSQLSet); err != nil {
		return err
	}
	if _, err := parseRate("PUBLIC_RATE (--public-rate)", s.PublicRate, defaultPublicRate); err != nil {
		return err
	}
	_, err := s.trustedProxies()
	return err
}

// trustedProxies parses a list of networks and single addresses.
func (p *Public) trustedProxies() (networks []netip.Prefix, err error) {
	for text := range strings.FieldsSeq(strings.ReplaceAll(p.TrustedProxies, ",", " ")) {
		network, err := netip.ParsePrefix(text)
		if address, addressErr := netip.ParseAddr(text); addressErr == nil {
			network, err = address.Unmap().Prefix(address.Unmap().BitLen())
		}
		if err != nil || network.Addr().Is4In6() {
			return nil, usage.Invalidf("TRUSTED_PROXIES (--trusted-proxies)",
				"%q is not an address or a network such as 10.0.0.0/8", text)
		}
		networks = append(networks, network)
	}
	return networks, nil
}

const allTrusted = "TRUSTED_PROXIES includes every address, so a visitor can evade PUBLIC_RATE with a forged X-Forwarded-For"

// trustsAll reports whether visitors can choose their own addresses.
func (p *Public) trustsAll() bool {
	networks, _ := p.trustedProxies()
	return p.PublicSQLSet != "" && slices.ContainsFunc(networks, func(n netip.Prefix) bool { return n.Bits() == 0 })
}

const ignoredPublic = "PUBLIC_RATE and TRUSTED_PROXIES are ignored, because PUBLIC_SQL_SET is not set"

// ignored reports whether any of the settings is given, although there is no public set.
func (p *Public) ignored() bool { return p.PublicSQLSet == "" && *p != Public{} }

// PublicConfig returns nil if there is no public set. The settings must have passed AfterApply.
func (p *Public) PublicConfig() *api.Public {
	if p.PublicSQLSet == "" {
		return nil
	}
	rate, _ := parseRate("", p.PublicRate, defaultPublicRate)
	proxies, _ := p.trustedProxies()
	return &api.Public{Set: p.PublicSQLSet, Rate: rate, TrustedProxies: proxies}
}

// Variables returns the settings as environment variables, in the form NAME=value.
func (p *Public) Variables() []string {
	return []string{"PUBLIC_SQL_SET=" + p.PublicSQLSet, "PUBLIC_RATE=" + p.PublicRate, "TRUSTED_PROXIES=" + p.TrustedProxies}
}
