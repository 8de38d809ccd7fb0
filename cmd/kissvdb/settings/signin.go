package settings

import (
	"cmp"
	"encoding/json"
	"strings"

	"github.com/kissvdb/kissvdb/api"
	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/openid"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

const defaultOIDCRate = `{"requests":50,"bytes":1000000,"streams":20}`

// These constants name settings as they appear in error messages.
const (
	oidcSQLSet = "OIDC_SQL_SET (--oidc-sql-set)"
	oidcIssuer = "OIDC_ISSUER (--oidc-issuer)"
)

// checkSignIn checks nothing without OIDC_SQL_SET, because the other variables may be meant for another program.
func (s *Settings) checkSignIn() error {
	switch {
	case s.OIDCSQLSet == "":
		return nil
	case s.OIDCIssuer == "":
		return usage.Invalid(oidcSQLSet, "needs "+oidcIssuer)
	case s.OIDCAudience == "":
		return usage.Invalid(oidcSQLSet, "needs OIDC_AUDIENCE (--oidc-audience)")
	}
	if err := s.checkSet(oidcSQLSet, s.OIDCSQLSet); err != nil {
		return err
	}
	if _, err := parseRate("OIDC_RATE (--oidc-rate)", s.OIDCRate, defaultOIDCRate); err != nil {
		return err
	}
	return s.checkKeySource()
}

// checkSet checks a setting that names a statement set, and the settings that such a set needs.
func (s *Settings) checkSet(setting, name string) error {
	if err := s.checkKeyAndSQL(setting); err != nil {
		return err
	}
	if err := access.CheckSetName(name); err != nil {
		return usage.Invalid(setting, err.Error())
	}
	return nil
}

// checkKeyAndSQL returns an error about setting unless the node has an API key and serves SQL.
func (s *Settings) checkKeyAndSQL(setting string) error {
	switch {
	case s.APIKey == "":
		return usage.Invalid(setting, "needs an API key: set RUSTKISS_API_KEY (--api-key)")
	case !s.SQLiteEnabled:
		return usage.Invalid(setting, "needs SQLITE_ENABLED (--sqlite-enabled)")
	}
	return nil
}

// checkKeySource checks the address at which the node begins to fetch the provider's keys.
func (s *SignIn) checkKeySource() error {
	if issuer, _, found := strings.Cut(s.OIDCIssuer, "/.well-known/"); found {
		return usage.Invalidf(oidcIssuer, "is the address of a document; the issuer is probably %q", issuer)
	}
	setting, address := oidcIssuer, s.OIDCIssuer
	if s.OIDCKeysURL != "" {
		setting, address = "OIDC_JWKS_URL (--oidc-jwks-url)", s.OIDCKeysURL
	}
	if err := openid.CheckURL(address); err != nil {
		return usage.Invalid(setting, err.Error())
	}
	return nil
}

// parseRate parses the value of a setting that has the form of the claim rate. An empty text stands for the default.
func parseRate(setting, text, byDefault string) (rate access.Rate, err error) {
	if json.Unmarshal([]byte(cmp.Or(text, byDefault)), &rate) != nil || rate == (access.Rate{}) {
		return rate, usage.Invalid(setting, "must be a JSON object with at least one positive limit, such as "+byDefault)
	}
	return rate, nil
}

const ignoredSignIn = "OIDC_ISSUER, OIDC_AUDIENCE, OIDC_JWKS_URL and OIDC_RATE are ignored, because OIDC_SQL_SET is not set"

// ignored reports whether any of the settings is given, although sign-in is off.
func (s *SignIn) ignored() bool { return s.OIDCSQLSet == "" && *s != SignIn{} }

// SignInConfig returns nil if sign-in is off. The settings must have passed AfterApply.
func (s *SignIn) SignInConfig() *api.SignIn {
	if s.OIDCSQLSet == "" {
		return nil
	}
	rate, _ := parseRate("", s.OIDCRate, defaultOIDCRate)
	source := openid.Source{Issuer: s.OIDCIssuer, KeysURL: s.OIDCKeysURL}
	return &api.SignIn{Source: source, Audience: s.OIDCAudience, Set: s.OIDCSQLSet, Rate: rate}
}

// Variables returns the settings as environment variables, in the form NAME=value.
func (s *SignIn) Variables() []string {
	return []string{
		"OIDC_SQL_SET=" + s.OIDCSQLSet, "OIDC_ISSUER=" + s.OIDCIssuer, "OIDC_AUDIENCE=" + s.OIDCAudience,
		"OIDC_JWKS_URL=" + s.OIDCKeysURL, "OIDC_RATE=" + s.OIDCRate,
	}
}
