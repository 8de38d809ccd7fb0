package api

import (
	"bytes"
	"strings"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/plan"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// grant is the permission that a token needs for a route. Every route declares the resource that it reads
// or writes, and the router checks it before the handler runs:
//
//	get("/v1/doc/{collection}/{id}", h.docs.get, reads("doc/{collection}"))
//
// A route that accesses many resources declares readsPerItem or writesPerItem instead, and its handler checks
// each resource with the methods of bearer. A route that declares nothing refuses every token.
//
// A token's per-item rules restrict reads through request.level, which a handler must pass to the store.
// The rules can authorize a write only if the route declares writesItems or its handler calls checkItemWrite.
type grant struct {
	// kind is the kind of the resource, such as "sql" or "doc/". It is empty if the route declares no
	// resource.
	kind string
	// param is the path parameter that holds the name of the resource. It is empty if the resource has no
	// name.
	param string
	write bool
	// acceptsRules is true if a token's per-item rules can authorize the write.
	acceptsRules bool
	// acceptsCalls is true if a token with SQL statements needs no access to the resource.
	acceptsCalls bool
	perItem      bool
}

func newGrant(resource string, write bool) grant {
	kind, param, _ := strings.Cut(strings.TrimSuffix(resource, "}"), "{")
	return grant{kind: kind, param: param, write: write}
}

// bearer is the authenticated sender of a request.
type bearer struct {
	// token is nil if access is unrestricted, as with the API key.
	token *access.Token
	// principal identifies the sender in stored data. It is nil if the request needs no authentication.
	principal []byte
}

// checkGrant returns an error if the sender of r lacks the permission g.
func (r *request) checkGrant(g grant) error {
	b := r.bearer
	switch {
	case b.token == nil, g.perItem, g.acceptsCalls && b.token.HasStatements():
		return nil
	case g.kind == "":
		return fault.New(fault.Forbidden, "this route requires the API key and does not accept tokens")
	}
	name := ""
	if g.param != "" {
		var err error
		if name, err = pathParam(r.Request, g.param); err != nil {
			return err
		}
	}
	switch resource := access.Named(g.kind, name); {
	case g.acceptsRules:
		return r.checkItemWrite(resource)
	case g.write:
		return b.checkWrite(resource)
	case r.route.isGated:
		return r.checkReadOrGate(name, noOperation)
	default:
		return b.checkRead(resource)
	}
}

// checkItemWrite authorizes a write to individual documents or vectors of resource. A token without write
// access to the whole resource may still have rules that allow writing the items which match a filter. Such
// rules are added to the request's log record, and checked when that record is applied.
func (r *request) checkItemWrite(resource access.Resource) error {
	err := r.bearer.checkWrite(resource)
	if err == nil {
		return nil
	}
	if rules := r.bearer.token.Rules(resource); rules != nil {
		r.write.Restrict(rules)
		return nil
	}
	return err
}

// narrow restricts the filter of q to the items that the token's rules allow q to change. The verb says whether
// q deletes or updates these items.
func (b bearer) narrow(q *plan.Query, verb record.Verbs) (*plan.Query, error) {
	narrowed, ok := b.token.Narrow(resourceOf(q), verb, q.Where)
	if !ok {
		action := map[record.Verbs]string{record.Update: "update", record.Delete: "delete from"}[verb]
		return nil, errForbidden(action, resourceOf(q))
	}
	if bytes.Equal(narrowed, q.Where) {
		return q, nil
	}
	return q.WithFilter(narrowed)
}

// mayReadDoc reports whether the sender may read doc, and so whether the response to writing doc may
// include it.
func (b bearer) mayReadDoc(collection, id string, doc []byte) bool {
	where := b.token.Scope().Of(record.Documents, collection)
	return where == nil || where.Match(id, string(doc))
}

func (b bearer) mayRead(resource access.Resource) bool { return b.token.MayRead(resource) }

func (b bearer) mayReadEvent(e *record.Event) bool {
	return b.token == nil || b.mayRead(access.Event(e))
}

func (b bearer) checkRead(resource access.Resource) error {
	if b.token.MayRead(resource) {
		return nil
	}
	return errForbidden("read", resource)
}

func (b bearer) checkWrite(resource access.Resource) error {
	if b.token.MayWrite(resource) {
		return nil
	}
	return errForbidden("write", resource)
}

// checkSelection returns an error if an event stream asks for a collection or for SQL tables that the
// sender may not read. Without the error, the stream would stay silent as if the data never changed.
func (b bearer) checkSelection(collection string, tables bool) error {
	if collection != "" && !b.mayRead(access.Documents(collection)) && !b.mayRead(access.Vectors(collection)) {
		return fault.New(fault.Forbidden,
			"the token does not allow you to read %s or %s", access.Documents(collection), access.Vectors(collection))
	}
	if tables {
		return b.checkRead(access.SQL)
	}
	return nil
}

func errForbidden(verb string, resource access.Resource) error {
	return fault.New(fault.Forbidden, "the token does not allow you to %s %s", verb, wire.Clip(resource.String()))
}
