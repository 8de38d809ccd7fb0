package api

import (
	"net/http"
	"strings"

	"github.com/go-chi/chi/v5"
)

// handler handles a request, or returns an error for response.fail.
type handler func(rw *response, r *http.Request) error

// newRouter returns the routing table, which finds the pattern of a request. Parameters
// are never empty, and a trailing slash starts another segment.
//
// POST /v1/state/batch_put is the batch; with other methods, the path means the key of
// that name.
func (s *Server) newRouter() *chi.Mux {
	mux := chi.NewRouter()
	put := params("ttl_ms", "keep_ttl", "if_revision")
	s.get(mux, "/v1/state", s.listState, perItem, params("prefix", "key_prefix", "limit", "after"))
	s.get(mux, "/v1/state/{key}", s.getState, reads("state/{key}"))
	s.on(mux, http.MethodPut, "/v1/state/{key}", s.putState, writes("state/{key}"), revisioned, put, shaped(putShape()))
	s.on(mux, http.MethodDelete, "/v1/state/{key}", s.deleteState, writes("state/{key}"), revisioned, params("if_revision"))
	s.on(mux, http.MethodPost, "/v1/state/batch_put", s.batchState, perItem, shaped(flat("atomic").with("operations", putShape("key"))))

	// POST .../find is a search and POST .../delete deletes what matches; with other
	// methods, these paths mean the documents of those ids.
	const documents = "/v1/doc/{collection}"
	readsDocs, writesDocs := reads("doc/{collection}"), writes("doc/{collection}")
	s.get(mux, "/v1/doc", s.listDocCollections, perItem)
	s.on(mux, http.MethodDelete, documents, s.dropDocs, writesDocs, implies(ifMatch), drops("DELETE "+documents+"/{id}", "POST "+documents+"/delete"))
	s.get(mux, documents+"/{id}", s.getDoc, readsDocs)
	s.on(mux, http.MethodPut, documents+"/{id}", s.putDoc, writesDocs, revisioned, put)
	s.on(mux, http.MethodPatch, documents+"/{id}", s.patchDoc, writesDocs, revisioned, params("if_revision"))
	s.on(mux, http.MethodDelete, documents+"/{id}", s.deleteDoc, writesDocs, revisioned, params("if_revision"))
	s.on(mux, http.MethodPost, documents+"/find", s.findDocs, readsDocs,
		members("filter", "filters", "sort", "limit", "after", "fields", "count"))
	s.on(mux, http.MethodPost, documents+"/delete", s.deleteDocs, writesDocs, members("filter", "filters"), exact)

	s.routeVectors(mux)
	s.on(mux, http.MethodPost, "/v1/tx", s.transact, perItem, shaped(flat("rows", "big_integers").with("operations", operationShape())))

	events := params("since", "types", "key_prefix", "prefix", "collection", "progress", "lastEventId", "access_token",
		"snapshot", "filter", "filters", "tables")
	s.get(mux, "/v1/stream", s.stream, perItem, events)
	s.get(mux, "/v1/events", s.stream, perItem, events)

	s.on(mux, http.MethodPost, "/v1/sql/query", s.querySQL, reads("sql"), members("sql", "params", "rows", "big_integers"))
	s.on(mux, http.MethodPost, "/v1/sql/exec", s.execSQL, writes("sql"),
		shaped(flat("sql", "params", "script", "rows", "big_integers").with("statements", flat("sql", "params"))))

	s.get(mux, "/v1/cluster", s.getCluster, reads("cluster"))
	s.on(mux, http.MethodPost, "/v1/cluster/members", s.addMember, writes("*"), members("id", "address", "voter"))
	s.on(mux, http.MethodDelete, "/v1/cluster/members/{id}", s.removeMember, writes("*"))
	s.on(mux, http.MethodPost, "/v1/cluster/leader", s.transferLeadership, writes("cluster"), members("id"))
	s.get(mux, "/v1/cluster/checksum", s.listChecksums, reads("cluster"))
	s.on(mux, http.MethodPost, "/v1/cluster/checksum", s.addChecksum, writes("cluster"))

	s.get(mux, "/v1/backup", s.backup, reads("*"))
	s.on(mux, http.MethodPost, "/v1/backup", s.backupChanges, reads("*"), members("files"))
	s.get(mux, "/v1/backups", s.listBackups, reads("*"))
	s.on(mux, http.MethodPost, "/v1/backups", s.startBackup, writes("*"))

	s.get(mux, "/v1/health", s.health)
	s.get(mux, "/livez", s.livez)
	s.get(mux, "/readyz", s.readyz)
	s.get(mux, "/v1/metrics", s.metrics.serve, reads("metrics"))
	s.get(mux, "/debug/pprof/*", s.getProfile, reads("*"), params("seconds", "debug"))

	pages := newDocs()
	s.get(mux, "/", s.getConsole)
	s.get(mux, "/console/*", s.getConsoleFile)
	s.get(mux, "/docs", pages.page)
	s.get(mux, "/docs/*", pages.asset)
	s.get(mux, "/openapi.yaml", pages.spec)
	s.get(mux, "/docs/openapi.yaml", pages.spec)
	s.get(mux, "/client.js", s.getClientModule)
	return mux
}

// routeVectors adds the routes of vectors.
func (s *Server) routeVectors(mux *chi.Mux) {
	const collection = "/v1/vector/{collection}"
	readsVectors, writesVectors := reads("vector/{collection}"), writes("vector/{collection}")
	point := shaped(pointShape())
	s.get(mux, "/v1/vector", s.listCollections, perItem)
	s.get(mux, collection, s.getCollection, readsVectors)
	s.on(mux, http.MethodPost, collection, s.createCollection, writesVectors, implies(ifNoneMatch), members("dim", "metric"))
	s.on(mux, http.MethodDelete, collection, s.dropCollection, writesVectors, implies(ifMatch),
		drops("POST "+collection+"/delete", "POST "+collection+"/delete_matching"))
	s.on(mux, http.MethodPost, collection+"/add", s.addPoint, writesVectors, implies(ifNoneMatch), point)
	s.on(mux, http.MethodPost, collection+"/upsert", s.upsertPoint, writesVectors, point)
	s.on(mux, http.MethodPost, collection+"/update", s.updatePoint, writesVectors, implies(ifMatch), members("id", "vector", "vector_b64", "meta"))
	s.on(mux, http.MethodPost, collection+"/delete", s.deletePoint, writesVectors, implies(ifMatch), shaped(deletion("id")))
	s.on(mux, http.MethodPost, collection+"/upsert_batch", s.upsertPoints, writesVectors, shaped(flat().with("items", pointShape())))
	s.on(mux, http.MethodPost, collection+"/delete_batch", s.deletePoints, writesVectors, shaped(deletion("ids")))
	s.on(mux, http.MethodPost, collection+"/delete_matching", s.deleteMatchingPoints, writesVectors, members("filter", "filters"), exact)
	s.get(mux, collection+"/get", s.getPoint, readsVectors, params("id"))
	s.get(mux, collection+"/list", s.listPoints, readsVectors)
	s.on(mux, http.MethodPost, collection+"/search", s.search, readsVectors, shaped(searchShape()))
	s.on(mux, http.MethodPost, collection+"/search_batch", s.searchBatch, readsVectors, shaped(flat().with("searches", searchShape())))
	s.on(mux, http.MethodPost, collection+"/vacuum", s.vacuumCollection, writesVectors)
}

// get adds a route for GET and HEAD. net/http drops the body for HEAD.
func (s *Server) get(mux *chi.Mux, pattern string, h handler, options ...routeOption) {
	s.on(mux, http.MethodGet, pattern, h, options...)
	s.on(mux, http.MethodHead, pattern, h, options...)
}

func (s *Server) on(mux *chi.Mux, method, pattern string, h handler, options ...routeOption) {
	to := s.metrics.route(method, pattern)
	for _, option := range options {
		option(to)
	}
	to.handler = s.traced(to, h)
	s.routes = append(s.routes, to)
	if s.byPattern[method] == nil {
		s.byPattern[method] = map[string]*route{}
	}
	s.byPattern[method][pattern] = to
	mux.Method(method, pattern, http.NotFoundHandler()) // is not called, see dispatch
}

// dispatch passes a request to its route. It does not let chi call the handler, because chi
// would copy the request for that. It uses the escaped path if that differs from the decoded
// one, so an encoded slash is part of a segment.
func (s *Server) dispatch(rw *response, r *http.Request) error {
	path := r.URL.RawPath
	if path == "" {
		path = r.URL.Path
	}
	rw.routing.Reset()
	to := s.byPattern[r.Method][s.mux.Find(&rw.routing, r.Method, path)]
	if to == nil {
		return s.notFound(rw, r)
	}
	rw.route = to
	if err := rw.checkGrant(r); err != nil {
		return err
	}
	if err := rw.decodeQuery(r); err != nil {
		return err
	}
	if err := rw.checkConditional(r); err != nil {
		return err
	}
	r, err := rw.setIdempotency(r)
	if err != nil {
		return err
	}
	return to.handler(rw, r)
}

// allowedMethods lists the methods that have a route for this path.
func (s *Server) allowedMethods(r *http.Request) string {
	path := r.URL.RawPath
	if path == "" {
		path = r.URL.Path
	}
	var allowed []string
	for _, method := range []string{http.MethodGet, http.MethodHead, http.MethodPut, http.MethodPatch, http.MethodPost, http.MethodDelete} {
		if s.mux.Match(chi.NewRouteContext(), method, path) {
			allowed = append(allowed, method)
		}
	}
	if len(allowed) == 0 {
		return ""
	}
	return strings.Join(append(allowed, http.MethodOptions), ", ")
}
