package commands

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// maxProxiedToken is the length of the longest token whose header line fits into nginx's default buffer.
const maxProxiedToken = 8<<10 - len("Authorization: Bearer \r\n")

// Token signs an access token locally.
type Token struct {
	Expires time.Duration      `default:"12h" help:"How long the token is valid."`
	Read    []settings.Pattern `placeholder:"RESOURCE" help:"What its bearer may read."`
	Write   []settings.Pattern `placeholder:"RESOURCE" help:"What its bearer may read and write."`
	Rule    []access.Rule      `sep:"none" placeholder:"RULE" help:"What its bearer may do with the items of a collection that match a filter."`
	Subject string             `placeholder:"NAME" help:"Who the bearer is. Tokens of different bearers never share an Idempotency-Key."`

	SQLSet    string   `name:"sql-set" placeholder:"NAME" help:"The statement set whose statements its bearer may run with CALL. It needs --subject."`
	Statement []string `sep:"none" placeholder:"NAME=SQL" help:"An SQL statement that its bearer may run as CALL NAME. It may repeat, and needs --subject."`
	SQLParams string   `name:"sql-params" placeholder:"JSON" help:"The values of the statements' parameters that begin with _, which the bearer cannot set."`

	RateRequests int64 `placeholder:"N" max:"1000000000" help:"How many requests a second each node accepts from the bearer. If unset, there is no limit."`
	RateBytes    int64 `placeholder:"N" max:"1000000000000" help:"How many bytes a second each node allows the bearer to send, store and receive. If unset, there is no limit."`
	RateStreams  int64 `placeholder:"N" max:"1000000000" help:"How many event streams the bearer may have open on each node. If unset, there is no limit."`

	APIKey   settings.Secret `env:"RUSTKISS_API_KEY,API_KEY,KISSVDB_API_KEY" placeholder:"KEY" help:"Key of the API. It signs if there is no token key."`
	TokenKey settings.Secret `env:"TOKEN_KEY" placeholder:"KEY" help:"Key that signs tokens, if the nodes have one."`

	Audience string `env:"TOKEN_AUDIENCE" placeholder:"NAME" help:"Limits the token to clusters with this TOKEN_AUDIENCE, or with none."`
}

// Help returns the long text of --help.
func (*Token) Help() string {
	return `Prints a token that gives access to a part of the data. Sign it with the same key as the nodes have.

RESOURCE is state/KEY, doc/COLLECTION, vector/COLLECTION, sql, cluster or metrics. A * at its end stands for any text, and alone for everything. Write names as in a URL: a comma is %2C.

RULE is doc/COLLECTION or vector/COLLECTION, some of read, create, update and delete, and a filter. $ne and $nin do not look into arrays: exclude an element with {"tags":{"$not":{"$contains":"secret"}}}.

  kissvdb token --read doc/tasks --write 'state/board:*,vector/*'
  kissvdb token --rule 'doc/messages read,create {"owner":"ann"}'
  kissvdb token --subject ann --sql-set app
  kissvdb token --subject 7 --sql-params '{"_me":7}' \
    --statement 'mine=SELECT * FROM orders WHERE owner=:_me'`
}

// Run signs the token and prints it.
func (c *Token) Run(_ context.Context, p *Program) error {
	c.borrowDevKeys(p)
	setting, key := "TOKEN_KEY (--token-key)", cmp.Or(c.TokenKey, c.APIKey)
	if c.TokenKey == "" {
		setting = "RUSTKISS_API_KEY (--api-key)"
	}
	switch {
	case len(c.Read)+len(c.Write)+len(c.Rule)+len(c.Statement) == 0 && c.SQLSet == "":
		return usage.Invalid("--read, --write, --rule", "name at least one resource, or give --sql-set or a --statement")
	case c.Expires < time.Second:
		return usage.Invalid("--expires", "must be at least a second")
	case key == "":
		return usage.Invalid(setting, "is not set: use the same key as the nodes")
	case len(key) < access.MinKey:
		return usage.Invalid(setting, settings.ShortKey(key))
	}
	sql, err := c.sqlClaim()
	if err != nil {
		return err
	}
	claims := access.Claims{Read: texts(c.Read), Write: texts(c.Write), Rules: c.Rule, SQL: sql}
	claims.Subject, claims.ExpiresAt = c.Subject, jwt.NewNumericDate(time.Now().Add(c.Expires))
	claims.Rate = access.Rate{Requests: float64(c.RateRequests), Bytes: float64(c.RateBytes), Streams: c.RateStreams}
	if c.Audience != "" {
		claims.Audience = jwt.ClaimStrings{c.Audience}
	}
	token, err := access.Sign(string(key), claims)
	if err != nil {
		return err
	}
	for _, rule := range c.Rule {
		p.warn(ruleWarnings(rule))
	}
	if len(token) > maxProxiedToken {
		fmt.Fprintf(p.Stderr, "warning: the token has %d bytes, and proxies such as nginx refuse headers above 8 KB\n",
			len(token))
	}
	_, err = fmt.Fprintln(p.Stdout, token)
	return err
}

// borrowDevKeys takes the keys of "kissvdb dev --app" if the user has given none, and other commands would connect to it.
func (c *Token) borrowDevKeys(p *Program) {
	if c.APIKey != "" || c.TokenKey != "" {
		return
	}
	cluster, err := parseCluster(nil, p.env())
	if err != nil {
		return // The variables select no cluster.
	}
	urls := cluster.urls()
	if dev := cluster.devAccess(urls); dev != nil {
		c.APIKey, c.TokenKey = dev.apiKey, dev.tokenKey
		fmt.Fprintf(p.Stderr, "note: no key is set, so the token is for the cluster of kissvdb dev at %s\n", urls[0])
	}
}

// sqlClaim returns the claim that --sql-set, --statement and --sql-params describe, or the zero value if none is set.
func (c *Token) sqlClaim() (claim access.SQLClaim, err error) {
	switch hasSet, hasStatements := c.SQLSet != "", len(c.Statement) > 0; {
	case !hasSet && !hasStatements && c.SQLParams == "":
		return claim, nil
	case !hasSet && !hasStatements:
		return claim, usage.Invalid("--sql-params", "needs --statement or --sql-set")
	case hasSet && hasStatements:
		return claim, usage.Invalid("--sql-set", "cannot be combined with --statement")
	case c.Subject == "":
		return claim, usage.Invalid("--subject", "is not set: a token with statements must name its bearer")
	}
	claim = access.SQLClaim{Set: c.SQLSet, Params: []byte(c.SQLParams)}
	if err := claim.Check(); err != nil {
		return claim, usage.Invalid("--sql-params", err.Error())
	}
	if c.SQLSet == "" {
		return c.withStatements(claim)
	}
	if err := access.CheckSetName(c.SQLSet); err != nil {
		return claim, usage.Invalid("--sql-set", err.Error())
	}
	return claim, nil
}

// withStatements returns claim with the statements of --statement.
func (c *Token) withStatements(claim access.SQLClaim) (access.SQLClaim, error) {
	claim.Statements = map[string]string{}
	for _, text := range c.Statement {
		name, sql, ok := strings.Cut(text, "=")
		if !ok || !utf8.ValidString(sql) {
			return claim, usage.Invalidf("--statement", "%q must be NAME=SQL in UTF-8", text)
		}
		if _, taken := claim.Statements[name]; taken {
			return claim, usage.Invalidf("--statement", "the name %q is given twice", name)
		}
		claim.Statements[name] = sql
	}
	if err := claim.Check(); err != nil {
		return claim, usage.Invalid("--statement", err.Error())
	}
	return claim, nil
}

func texts(patterns []settings.Pattern) (list []string) {
	for _, pattern := range patterns {
		list = append(list, string(pattern))
	}
	return list
}
