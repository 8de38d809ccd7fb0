package api

import (
	"bytes"
	"encoding/json/jsontext"
	"iter"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// callPrefix precedes the name of a statement of a set or a token. No statement of SQLite begins with it.
const callPrefix = "CALL "

// explainUnresolvedCall adds the remedy to the message of f if SQLite has refused a call, which it receives unless the
// request has a token with a set or with statements.
func explainUnresolvedCall(f *fault.Error) string {
	if f.Code != fault.SQLite || !strings.Contains(f.Message, `near "CALL": syntax error`) {
		return f.Message
	}
	return f.Message + "; CALL needs a token with statements in place of the API key, " +
		"which kissvdb token --sql-set SET --subject USER creates; a public query is called without a key"
}

// sqlGrant says which SQL a request may contain. Without a token, it allows all SQL and resolves no calls.
type sqlGrant struct {
	// token is nil unless the sender has a token with a set or with statements.
	token *access.Token
	// callsOnly is true if the token lacks the route's permission, and was admitted only for its statements.
	callsOnly bool
	quota     *quota
}

// sqlGrant returns the SQL that the sender may run on the route of r.
func (r *request) sqlGrant() sqlGrant {
	g := sqlGrant{quota: r.newQuota()}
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

// sqlStatement is an authorized statement of a request.
type sqlStatement struct {
	record.SQLStatement
	// call, if not nil, replaces the SQL and its parameters, which only the database knows.
	call *node.SQLCall
	// sentBytes is the size of the parameters that call keeps, because a later text may use any of them.
	sentBytes int
}

func (s *sqlStatement) footprint() int64 {
	return int64(s.Size() + s.sentBytes)
}

// statement authorizes the text of a statement and binds its parameters. A call of a statement that the token lists is
// replaced by that statement.
func (g sqlGrant) statement(text []byte, params jsontext.Value) (s sqlStatement, err error) {
	switch name, isCall := bytes.CutPrefix(text, []byte(callPrefix)); {
	case isCall && g.token.Set() != nil:
		s.sentBytes = len(params)
		s.call, err = callSet(g.token.Set(), string(name), params)
	case isCall && g.token != nil:
		s.SQLStatement, err = g.callListed(string(name), params)
	case g.callsOnly:
		err = g.checkUnrestricted("this SQL")
	default:
		s.SQLStatement, err = bindParams(text, params, g.quota)
	}
	return s, err
}

func (g sqlGrant) callListed(name string, params jsontext.Value) (record.SQLStatement, error) {
	statement := g.token.Statement(name)
	if statement == nil {
		return record.SQLStatement{}, fault.New(fault.Forbidden, "the token has no statement %q", wire.Clip(name))
	}
	object, err := callParams(params)
	if err != nil {
		return record.SQLStatement{}, err
	}
	bound, err := statement.Bind(object)
	if err != nil {
		return bound, err
	}
	return bound, g.quota.takeLogged(bound.Size())
}

func callSet(set *access.Set, name string, params jsontext.Value) (*node.SQLCall, error) {
	if !access.IsStatementName(name) {
		return nil, fault.New(fault.Forbidden,
			"%q is not the name of a statement: a name has only letters, digits and _, and parameters are sent separately",
			wire.Clip(name))
	}
	object, err := callParams(params)
	if err != nil {
		return nil, err
	}
	return newSQLCall(set, name, object), nil
}

// newSQLCall returns the call of a text of set with the parameters in object.
func newSQLCall(set *access.Set, name string, object jsontext.Value) *node.SQLCall {
	bind := func(text string) (iter.Seq[record.SQLStatement], error) { return set.Bind(name, text, object) }
	call := &node.SQLCall{Set: set.Name, Name: name, Bind: bind}
	if public := set.Fallback(); public != nil {
		call.Fallback = newSQLCall(public, name, object)
	}
	return call
}

// callParams returns the object with the parameters of a call, or nil if there are none.
func callParams(params jsontext.Value) (jsontext.Value, error) {
	if params.Kind() == '{' {
		return params, nil
	}
	// Clients send an empty array for no parameters.
	if params.Kind() == '[' {
		for range wire.Elements(params) {
			return nil, fault.New(fault.InvalidArgument, "CALL takes its params by name: params must be an object")
		}
	}
	_, err := decodeParams(params)
	return nil, err
}

// errCallNotAlone refuses what would let a bearer undo a call of a set, or pass state from one call to another.
func errCallNotAlone(with string) error {
	return fault.New(fault.Forbidden,
		"a call of a set cannot be combined with %s: put the statements that belong together into one text", with)
}

// execCall runs the call of x. Afterwards, x has the statement to which the result belongs.
func (h *sqlHandlers) execCall(r *request, x *exec) (record.Result, error) {
	charged := *x.call
	charged.Bind = func(text string) (iter.Seq[record.SQLStatement], error) {
		statements, err := x.call.Bind(text)
		if err != nil {
			return nil, err
		}
		return statements, r.chargeCalls(len(text), statements) // The guard repeats the text.
	}
	last, res, err := h.db.ExecCall(r.deadline(), &charged, &r.write)
	x.SQLExec = record.NewSQLExec(record.SQLStatement{SQL: last.SQL})
	return res, err
}

// chargeCalls applies the limits of request bodies to the statements that have replaced calls, as if the bearer had sent
// them and the given number of further bytes. A short list of calls could otherwise add many megabytes to the log.
func (r *request) chargeCalls(size int, statements iter.Seq[record.SQLStatement]) error {
	if !r.bearer.token.HasStatements() {
		return nil
	}
	limit := r.body.limits.maxBytes
	for s := range statements {
		size += len(s.SQL)
		for v := range s.Params.All {
			size += len(v.Bytes)
		}
		if size > limit {
			return fault.New(fault.PayloadTooLarge,
				"the called statements and their params are too large: at most %d bytes are allowed (MAX_BODY_BYTES)", limit)
		}
	}
	if size <= len(r.body.buf) {
		return nil
	}
	r.body.w.meter.received(size - len(r.body.buf))
	if err := r.body.awaitLargeTurn(r.Request, size); err != nil {
		return err
	}
	r.body.w.setReadDeadline(time.Time{})
	return r.expand(size)
}

// statementsOf yields the statements of x.
func statementsOf(x *record.SQLExec) iter.Seq[record.SQLStatement] {
	return func(yield func(record.SQLStatement) bool) {
		x.All(func(_ int, s record.SQLStatement) bool { return yield(s) })
	}
}
