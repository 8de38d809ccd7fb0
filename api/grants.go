package api

import (
	"context"
	"net/http"
	"strings"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// What the bearer of a token may do. Every route declares the resource that it reads or
// writes, and serve checks it before the handler runs:
//
//	s.get(mux, "/v1/doc/{collection}/{id}", s.getDoc, reads("doc/{collection}"))
//
// The handler of a route over many resources declares perItem instead, and asks for each
// of them: rw.mayRead for what it may show, and rw.checkWrite before it changes something.
// A route that declares nothing refuses every token.

// grant is what a token needs for a route.
type grant struct {
	kind    string // of the resource; empty = none is declared
	param   string // of the path that has the name of the resource; empty = it has none
	write   bool
	perItem bool // the handler checks
}

// reads declares that a route reads a resource, such as sql or doc/{collection}.
func reads(resource string) routeOption { return needs(resource, false) }

// writes declares that a route changes a resource.
func writes(resource string) routeOption { return needs(resource, true) }

func needs(resource string, write bool) routeOption {
	kind, param, _ := strings.Cut(strings.TrimSuffix(resource, "}"), "{")
	return func(to *route) { to.grant = grant{kind: kind, param: param, write: write} }
}

// perItem declares that the handler asks for each resource.
func perItem(to *route) { to.grant = grant{perItem: true} }

// checkGrant returns an error if the bearer may not use the route.
func (rw *response) checkGrant(r *http.Request) error {
	g := &rw.route.grant
	switch {
	case rw.bearer.token == nil || g.perItem:
		return nil
	case g.kind == "":
		return fault.New(fault.Forbidden, "this route takes no tokens, only the API key")
	}
	name := ""
	if g.param != "" {
		var err error
		if name, err = rw.pathParam(r, g.param); err != nil {
			return err
		}
	}
	resource := access.Named(g.kind, name)
	if g.write {
		return rw.checkWrite(resource)
	}
	return rw.checkRead(resource)
}

// mayRead reports whether the bearer may see a resource.
func (rw *response) mayRead(resource access.Resource) bool { return rw.bearer.token.MayRead(resource) }

// maySee reports whether the bearer may see an event.
func (rw *response) maySee(e *record.Event) bool {
	return rw.bearer.token == nil || rw.mayRead(access.Event(e))
}

// checkSelection returns an error if a stream names a collection or tables that the bearer
// may not read, because they would look unchanged.
func (rw *response) checkSelection(collection string, tables bool) error {
	if collection != "" && !rw.mayRead(access.Documents(collection)) && !rw.mayRead(access.Vectors(collection)) {
		return fault.New(fault.Forbidden, "the token does not allow you to read %s or %s", access.Documents(collection), access.Vectors(collection))
	}
	if tables {
		return rw.checkRead(access.SQL)
	}
	return nil
}

// valid returns a context that ends when the bearer's token expires.
func (b *bearer) valid() (context.Context, context.CancelFunc) {
	if b.token == nil {
		return context.Background(), func() {}
	}
	return context.WithDeadline(context.Background(), b.token.Expires)
}

func (rw *response) checkRead(resource access.Resource) error {
	if rw.bearer.token.MayRead(resource) {
		return nil
	}
	return errForbidden("read", resource)
}

func (rw *response) checkWrite(resource access.Resource) error {
	if rw.bearer.token.MayWrite(resource) {
		return nil
	}
	return errForbidden("write", resource)
}

func errForbidden(verb string, resource access.Resource) error {
	return fault.New(fault.Forbidden, "the token does not allow you to %s %s", verb, clip([]byte(resource.String())))
}

// checkOperations returns the operations of a transaction before the first that the bearer
// may not do, and an error for that one.
func (rw *response) checkOperations(operations []txOperation) ([]txOperation, error) {
	if rw.bearer.token == nil {
		return operations, nil
	}
	for i := range operations {
		if err := rw.checkOperation(operations[i].record); err != nil {
			return operations[:i], fault.InOperation(err, i)
		}
	}
	return operations, nil
}

// checkOperation knows every kind of operation. Another one needs the pattern *.
func (rw *response) checkOperation(op node.Operation) error {
	switch op := op.(type) {
	case *record.StatePut:
		return rw.checkWrite(access.Key(string(op.Key)))
	case *record.StateDelete:
		return rw.checkWrite(access.Key(string(op.Key)))
	case *record.StateCheck:
		return rw.checkRead(access.Key(string(op.Key)))
	case *record.DocPatch:
		return rw.checkWrite(access.Key(string(op.Key)))
	case *record.DocDelete:
		return rw.checkWrite(access.Documents(string(op.Collection)))
	case *record.VectorPut:
		return rw.checkWrite(access.Vectors(string(op.Collection)))
	case *record.VectorDelete:
		return rw.checkWrite(access.Vectors(string(op.Collection)))
	case *record.VectorDeleteMatching:
		return rw.checkWrite(access.Vectors(string(op.Collection)))
	case *record.SQLExec:
		return rw.checkWrite(access.SQL)
	}
	return rw.checkWrite(access.Everything)
}
