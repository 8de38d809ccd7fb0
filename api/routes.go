package api

import (
	"cmp"
	"slices"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/wire"
)

// routes returns the routing table; route.go explains its options. Path parameters are
// never empty, and a trailing slash starts another segment.
//
// Some paths depend on the method for their meaning. For example, POST /v1/state/batch_get reads a batch of
// keys, whereas any other method addresses the key named "batch_get". The same holds for batch_put. Likewise, a
// POST to .../find, .../search, .../ask, .../update or .../delete works on a whole collection, whereas any other
// method addresses the document with that id.
func (h *handlers) routes() []*route {
	const vectors = "/v1/vector/{collection}"
	readsVectors, writesVectors := reads("vector/{collection}"), writesItems("vector/{collection}")
	managesVectors := writes("vector/{collection}")
	patches, bulk := pooled(access.Patches), pooled(access.BulkWrites)
	putParams := params("ttl_ms", "keep_ttl", "if_revision")
	streamParams := params("since", "types", "key_prefix", "prefix", "collection", "progress", "lastEventId",
		"access_token", "snapshot", "filter", "filters", "tables", "sort", "limit")
	data := []*route{
		get("/v1/state", h.keys.list, readsPerItem, scans, params("prefix", "key_prefix", "limit", "after")),
		get("/v1/state/{key}", h.keys.get, reads("state/{key}")),
		put("/v1/state/{key}", h.keys.put, writesItems("state/{key}"), revisioned, putParams,
			takes(wire.ShapeOf[putBody]())),
		del("/v1/state/{key}", h.keys.delete, writesItems("state/{key}"), revisioned, params("if_revision")),
		post("/v1/state/{key}/add", h.keys.add, writes("state/{key}"), takes(wire.ShapeOf[addBody]()), alwaysStrict),
		post("/v1/state/{key}/touch", h.keys.touch, writesItems("state/{key}"), renews, revisioned,
			params("if_revision"), takes(wire.ShapeOf[touchBody]()), alwaysStrict),
		post("/v1/state/batch_get", h.keys.getBatch, readsPerItem, orGate, takes(wire.ShapeOf[keysBody]())),
		post("/v1/state/batch_put", h.keys.putBatch, writesPerItem, bulk,
			takes(wire.ShapeOf[batchBody]().With("operations", wire.ShapeOf[keyPutBody]()))),

		get("/v1/vector", h.collections.list, readsPerItem, scans),
		get(vectors, h.collections.get, readsVectors, scans),
		post(vectors, h.collections.create, managesVectors, implies(ifNoneMatch), takes(wire.ShapeOf[createBody]())),
		del(vectors, h.collections.drop, managesVectors, implies(ifMatch),
			drops("POST "+vectors+"/delete", "POST "+vectors+"/delete_matching")),
		post(vectors+"/vacuum", h.collections.vacuum, managesVectors),
		get(vectors+"/get", h.points.get, readsVectors, params("id")),
		get(vectors+"/list", h.points.list, readsVectors, scans),
		post(vectors+"/find", h.points.find, readsVectors, scans, takes(wire.ShapeOf[pointFindBody]())),
		post(vectors+"/add", h.points.add, writesVectors, implies(ifNoneMatch), takes(pointShape())),
		post(vectors+"/upsert", h.points.upsert, writesVectors, takes(pointShape())),
		post(vectors+"/update", h.points.update, writesVectors, patches, implies(ifMatch), takes(updateShape())),
		post(vectors+"/delete", h.points.delete, writesVectors, implies(ifMatch),
			takes(wire.ShapeOf[idBody]().Deleting())),
		post(vectors+"/upsert_batch", h.points.upsertBatch, writesVectors, bulk, takes(pointBatchShape())),
		post(vectors+"/delete_batch", h.points.deleteBatch, writesVectors, bulk,
			takes(wire.NewShape("ids").Deleting())),
		post(vectors+"/delete_matching", h.points.deleteMatching, writesVectors, scans,
			takes(wire.ShapeOf[filterMembers]()), alwaysStrict),
		post(vectors+"/search", h.searches.search, readsVectors, scans, takes(searchShape())),
		post(vectors+"/search_batch", h.searches.searchBatch, readsVectors, scans,
			takes(wire.NewShape("searches", "include_vector").With("searches", searchShape()))),

		post("/v1/tx", h.tx.transact, writesPerItem, bulk, writesSQLIf(txWritesSQL),
			takes(wire.ShapeOf[txBody]().With("operations", h.tx.operations.shape()))),

		get("/v1/stream", h.stream.serve, readsPerItem, streamParams, streams, untraced, anyStaleness),
		get("/v1/events", h.stream.serve, readsPerItem, streamParams, streams, untraced, anyStaleness),
	}
	return slices.Concat(data, h.docRoutes(putParams), h.embedRoutes(), h.sqlRoutes(), h.adminRoutes())
}

// docRoutes returns the routes for documents. putParams declares the parameters that a put shares with keys.
func (h *handlers) docRoutes(putParams routeOption) []*route {
	const documents = "/v1/doc/{collection}"
	readsDocs, writesDocs := reads("doc/{collection}"), writesItems("doc/{collection}")
	patches := pooled(access.Patches)
	routes := []*route{
		get("/v1/doc", h.docs.listCollections, readsPerItem, scans),
		post(documents, h.docs.insert, writesDocs, implies(ifNoneMatch), params("ttl_ms")),
		del(documents, h.docs.drop, writes("doc/{collection}"), implies(ifMatch),
			drops("DELETE "+documents+"/{id}", "POST "+documents+"/delete")),
		get(documents+"/{id}", h.docs.get, readsDocs, orGate),
		put(documents+"/{id}", h.docs.put, writesDocs, revisioned, putParams),
		patch(documents+"/{id}", h.docs.patch, writesDocs, patches, revisioned, params("if_revision")),
		del(documents+"/{id}", h.docs.delete, writesDocs, revisioned, params("if_revision")),
		post(documents+"/find", h.docs.find, readsDocs, orGate, scans, takes(wire.ShapeOf[findBody]())),
		post(documents+"/search", h.docs.search, readsDocs, orGate, scans, takes(wire.ShapeOf[docSearchBody]())),
		post(documents+"/update", h.docs.update, writesDocs, scans, poolsItself,
			takes(wire.ShapeOf[docUpdateBody]()), alwaysStrict),
		post(documents+"/delete", h.docs.deleteMatching, writesDocs, scans,
			takes(wire.ShapeOf[filterMembers]()), alwaysStrict),
	}
	withDocs := requires(h.docs.checkEnabled)
	for _, rt := range routes {
		withDocs(rt)
	}
	return routes
}

// embedRoutes returns the routes for embedded collections.
func (h *handlers) embedRoutes() []*route {
	const setting = "/v1/embed/{collection}"
	enabled := requires(func() error { return cmp.Or(h.docs.checkEnabled(), h.embed.service.CheckEnabled()) })
	readsDocs := reads("doc/{collection}")
	return []*route{
		get(setting, h.embed.status, readsDocs, scans, enabled),
		put(setting, h.embed.set, writes("*"), enabled, takes(wire.ShapeOf[embedBody]()), alwaysStrict),
		del(setting, h.embed.drop, writes("*"), requires(h.docs.checkEnabled), alwaysStrict),
		post(setting+"/retry", h.embed.retry, writes("*"), enabled),
		post("/v1/doc/{collection}/ask", h.embed.ask, readsDocs, orGate, scans, enabled, takes(wire.ShapeOf[askBody]())),
	}
}

// sqlRoutes returns the routes for SQL, including files and libSQL's protocol.
func (h *handlers) sqlRoutes() []*route {
	withSQL := requires(h.sql.db.CheckEnabled)
	takesStatements := takes(wire.ShapeOf[execBody]().With("statements", wire.ShapeOf[writeBody]()))
	takesTransaction := takes(wire.ShapeOf[transactionMember]())
	hranaWrites := writesSQLIf(hranaWritesSQL)
	queries := pooled(access.Queries)
	return []*route{
		post("/v1/sql/query", h.sql.query, orCalls(reads("sql")), orVisitors, scans, queries, withSQL,
			takes(wire.ShapeOf[queryBody]())),
		post("/v1/sql/live", h.live.serve, orCalls(reads("sql")), orVisitors, scans, queries, withSQL, alwaysStrict, untraced,
			anyStaleness, takes(wire.ShapeOf[liveBody]().With("statements", wire.ShapeOf[statementBody]().Close()))),
		post("/v1/sql/exec", h.sql.exec, orCalls(writes("sql")), withSQL, takesStatements),
		post("/v1/sql/redo", h.sql.redo, writes("sql"), withSQL, takesStatements),
		post("/v1/sql/begin", h.sql.begin, writesPerItem, withSQL, takes(wire.ShapeOf[beginBody]())),
		post("/v1/sql/commit", h.sql.commit, writesPerItem, renews, withSQL, takesTransaction),
		post("/v1/sql/abort", h.sql.abort, writes("*"), withSQL),
		post("/v1/sql/rollback", h.sql.rollback, writesPerItem, renews, withSQL, takesTransaction),

		post("/v1/file/{name}", h.sql.uploadFile, orCalls(writes("sql")), carriesFile, pooled(access.Calls), withSQL),
		get("/v1/file/{name}", h.sql.downloadFile, orCalls(reads("sql")), orVisitors, carriesFile, scans, queries, withSQL),

		get("/v2", h.sql.hranaVersion),
		get("/v3", h.sql.hranaVersion),
		post("/v2/pipeline", h.sql.hranaPipeline, reads("sql"), scans, mayWrite, hranaWrites, withSQL),
		post("/v3/pipeline", h.sql.hranaPipeline, reads("sql"), scans, mayWrite, hranaWrites, withSQL),
		post("/v3/cursor", h.sql.hranaCursor, reads("sql"), scans, mayWrite, hranaWrites, withSQL),
	}
}

// adminRoutes returns the routes for administration and web pages.
func (h *handlers) adminRoutes() []*route {
	return []*route{
		get("/v1/cluster", h.cluster.get, reads("cluster")),
		post("/v1/cluster/members", h.cluster.addMember, writes("*"), takes(wire.ShapeOf[memberBody]())),
		del("/v1/cluster/members/{id}", h.cluster.removeMember, writes("*")),
		post("/v1/cluster/members/{id}/rebuild", h.cluster.rebuildMember, writes("*")),
		post("/v1/cluster/leader", h.cluster.transferLeadership, writes("cluster"), takes(wire.ShapeOf[leaderBody]())),
		get("/v1/cluster/checksum", h.cluster.listChecksums, reads("cluster")),
		post("/v1/cluster/checksum", h.cluster.addChecksum, writes("cluster")),

		get("/v1/backup", h.backups.full, reads("*")),
		post("/v1/backup", h.backups.incremental, reads("*"), takes(wire.NewShape("files"))),
		get("/v1/backups", h.backups.list, reads("*")),
		post("/v1/backups", h.backups.start, writes("*")),

		get("/v1/health", h.health.ping),
		get("/livez", h.health.live),
		get("/readyz", h.health.ready),
		get("/v1/metrics", adapt(h.metrics), reads("metrics"), untraced),
		get("/debug/pprof/*", h.profiles.get, reads("*"), params("seconds", "debug")),

		get("/", h.console.index),
		get("/console/*", h.console.file),
		get("/client.js", h.console.clientModule),
		get("/docs", h.docsPage.index),
		get("/docs/*", h.docsPage.asset),
		get("/openapi.yaml", h.docsPage.spec),
		get("/docs/openapi.yaml", h.docsPage.spec),
	}
}

// opSQL is the only operation of /v1/tx that needs the SQL write lock.
const opSQL = "sql.exec"

// operations returns the operations that /v1/tx supports, keyed by the value of their "op" field. Each
// decoder is defined next to the handler of the equivalent standalone route.
func (h *handlers) operations() operationTable {
	withDocs := h.docs.ifEnabled
	return operationTable{
		"state.put":    {h.keys.txPut, wire.ShapeOf[keyPutBody]()},
		"state.delete": {h.keys.txDelete, wire.ShapeOf[keyBody]().Deleting()},
		"state.check":  {h.keys.txCheck, wire.ShapeOf[keyBody]()},
		"state.add":    {h.keys.txAdd, nil},
		"state.touch":  {h.keys.txTouch, nil},

		"doc.put":             {withDocs(h.docs.txPut), wire.ShapeOf[docPutBody]()},
		"doc.insert":          {withDocs(h.docs.txInsert), wire.ShapeOf[docInsertBody]()},
		"doc.update":          {withDocs(h.docs.txUpdate), nil},
		"doc.patch":           {withDocs(h.docs.txPatch), wire.ShapeOf[docPatchBody]()},
		"doc.delete":          {withDocs(h.docs.txDelete), wire.ShapeOf[docDeleteBody]().Deleting()},
		"doc.delete_matching": {withDocs(h.docs.txDeleteMatching), nil},

		"vector.upsert":          {h.points.txUpsert, pointShape("collection")},
		"vector.upsert_batch":    {h.points.txUpsertBatch, pointBatchShape("collection")},
		"vector.update":          {h.points.txUpdate, updateShape("collection")},
		"vector.delete":          {h.points.txDelete, wire.NewShape("collection", "id").Deleting()},
		"vector.delete_matching": {h.points.txDeleteMatching, nil},

		opSQL: {h.sql.txExec, wire.ShapeOf[txExecBody]()},
	}
}
