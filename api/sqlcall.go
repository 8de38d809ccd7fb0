package api

import (
	"bytes"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// callPrefix precedes the name of a token's statement. No statement of SQLite begins with it.
const callPrefix = "CALL "

// sqlGrant says which SQL a request may contain. Without a token, it allows all SQL and resolves no calls.
type sqlGrant struct {
	// token is nil unless the sender has a token with statements.
	token *access.Token
	// callsOnly is true if the token lacks the route's permission, and was admitted only for its statements.
	callsOnly bool
	params    *paramQuota
}

// sqlGrant returns the SQL that the sender may run on the route of r.
func (r *request) sqlGrant() sqlGrant {
	g := sqlGrant{params: newParamQuota(r.body.w.budget.Size())}
	switch token := r.bearer.token; {
	case !token.HasStatements():
	case r.route.writes():
		g.token, g.callsOnly = token, !token.MayWrite(access.SQL)
	default:
		g.token, g.callsOnly = token, !token.MayRead(access.SQL)
	}
	return g
}

// costFor returns the cost of rt for the bearer of a rate-limited token. SQL writes have a pool only if the bearer is
// limited to calls. Other bearers can open transactions, whose statements must not wait behind writes that wait for them.
func (rt *route) costFor(token *access.Token) cost {
	c := rt.cost
	if rt.grant.acceptsCalls && rt.writes() && !token.MayWrite(access.SQL) {
		c.pooled, c.pool = true, access.Calls
	}
	return c
}

// checkUnrestricted returns an error if the request may contain only calls. what names the request's other content.
func (g sqlGrant) checkUnrestricted(what string) error {
	if !g.callsOnly {
		return nil
	}
	return fault.New(fault.Forbidden,
		`the token does not allow %s: it allows only its own statements, each sent as exactly "CALL name"`, what)
}

// statement authorizes the text of a statement and binds its parameters. If the text is a call, the result is the
// token's statement.
func (g sqlGrant) statement(text []byte, params jsontext.Value) (record.SQLStatement, error) {
	s, err := g.bind(text, params)
	if err != nil {
		return s, err
	}
	return s, g.params.take(s.Params)
}

func (g sqlGrant) bind(text []byte, params jsontext.Value) (record.SQLStatement, error) {
	if name, ok := bytes.CutPrefix(text, []byte(callPrefix)); ok && g.token != nil {
		return g.call(string(name), params)
	}
	if err := g.checkUnrestricted("this SQL"); err != nil {
		return record.SQLStatement{}, err
	}
	return bindParams(text, params)
}

func (g sqlGrant) call(name string, params jsontext.Value) (record.SQLStatement, error) {
	statement := g.token.Statement(name)
	if statement == nil {
		return record.SQLStatement{}, fault.New(fault.Forbidden, "the token has no statement %q", wire.Clip(name))
	}
	if params.Kind() == '{' {
		return statement.Bind(params)
	}
	// Clients send an empty array for no parameters.
	switch positional, err := decodeParams(params); {
	case err != nil:
		return record.SQLStatement{}, err
	case len(positional) > 0:
		return record.SQLStatement{}, fault.New(fault.InvalidArgument,
			"CALL takes its params by name: params must be an object")
	}
	return statement.Bind(nil)
}

// chargeCalls applies the limits of request bodies to the statements that have replaced calls, as if the bearer had
// sent them. A short list of calls could otherwise add many megabytes to the log.
func (r *request) chargeCalls(statements []record.SQLStatement) error {
	if !r.bearer.token.HasStatements() {
		return nil
	}
	size := statementBytes(statements)
	if size <= len(r.body.buf) {
		return nil
	}
	if limit := r.body.limits.maxBytes; size > limit {
		return fault.New(fault.PayloadTooLarge,
			"the called statements and their params have %d bytes: at most %d are allowed (MAX_BODY_BYTES)", size, limit)
	}
	r.body.w.meter.received(size - len(r.body.buf))
	return r.body.reserveCopies(r.Request, size)
}
