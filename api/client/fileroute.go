package client

import (
	"context"
	"errors"
	"slices"
)

// A routeSearch is the search of one call for a node that has the routes for files. During an upgrade, only some nodes do.
type routeSearch struct {
	// pending lists the endpoints that are left to try. It is nil outside a search.
	pending []*endpoint
	// lacking lists the endpoints that have lacked the route.
	lacking []*endpoint
}

// next removes and returns the next endpoint to try, or nil if there is none.
func (s *routeSearch) next() *endpoint {
	if len(s.pending) == 0 {
		return nil
	}
	e := s.pending[0]
	s.pending = s.pending[1:]
	return e
}

// errorOf converts an unsuccessful response to an error. A node that lacks the routes for files answers not_found,
// or asks a visitor for a credential. Callers would take these answers for a missing file and for a private file.
func (k *call) errorOf(res *response) *Error {
	refused := responseError(res)
	if k.request.transfer == nil || res.header.Get("Kiss-File") != "" {
		return refused
	}
	isVisitor := k.request.kind == read && k.credential == "" // No node accepts an upload without a credential.
	refusesVisitor := isVisitor && refused.Code == ErrUnauthorized && !refused.fromProxy()
	if refused.Code == ErrNotFound || refusesVisitor {
		refused.Code = ErrMethodNotAllowed
		refused.Message = "no reachable node can transfer files: upgrade the nodes to version 0.10 or later"
	}
	return refused
}

// lacksFileRoute reports whether err comes from a node without the routes for files.
func (k *call) lacksFileRoute(err error) bool {
	return k.request.transfer != nil && errors.Is(err, ErrMethodNotAllowed)
}

// seekFileRoute prepares the next attempt after e has lacked the route. It returns false once all ready nodes have.
func (k *call) seekFileRoute(ctx context.Context, e *endpoint) bool {
	if k.only != nil {
		return false
	}
	s := &k.search
	s.lacking = append(s.lacking, e)
	if s.pending == nil {
		s.pending = k.core.alternativesTo(ctx, e)
	}
	if len(s.pending) == 0 {
		s.pending = nil
	}
	return s.pending != nil
}

// awaitsFileRoute reports whether a search has missed a node. That node may be restarting with the route.
func (k *call) awaitsFileRoute() bool {
	return k.search.lacking != nil && k.core.nodes.hasOtherThan(k.search.lacking)
}

// hasOtherThan reports whether there is a verified endpoint that is not in the list.
func (n *nodes) hasOtherThan(list []*endpoint) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.ContainsFunc(n.all, func(e *endpoint) bool { return e.verified && !slices.Contains(list, e) })
}
