package api

// routes returns the routing table; route.go explains its options. Path parameters are
// never empty, and a trailing slash starts another segment.
//
// POST /v1/state/batch_put is the batch, and POST .../find, .../search, .../update and .../delete work
// on a whole collection. With other methods, these paths mean the key or the document of that name.
func (h *handlers) routes() []*route {
	const documents, vectors = "/v1/doc/{collection}", "/v1/vector/{collection}"
	readsDocs, writesDocs := reads("doc/{collection}"), writesItems("doc/{collection}")
	readsVectors, writesVectors := reads("vector/{collection}"), writesItems("vector/{collection}")
	managesVectors := writes("vector/{collection}")
	withSQL := requires(h.sql.db.CheckEnabled)
	putParams := params("ttl_ms", "keep_ttl", "if_revision")
	streamParams := params("since", "types", "key_prefix", "prefix", "collection", "progress", "lastEventId", "access_token",
		"snapshot", "filter", "filters", "tables", "sort", "limit")
	data := []*route{
		get("/v1/state", h.keys.list, perItem, params("prefix", "key_prefix", "limit", "after")),
		get("/v1/state/{key}", h.keys.get, reads("state/{key}")),
		put("/v1/state/{key}", h.keys.put, writesItems("state/{key}"), revisioned, putParams, takes(shapeOf[putBody]())),
		del("/v1/state/{key}", h.keys.delete, writesItems("state/{key}"), revisioned, params("if_revision")),
		post("/v1/state/{key}/add", h.keys.add, writes("state/{key}"), takes(shapeOf[addBody]()), alwaysStrict),
		post("/v1/state/{key}/touch", h.keys.touch, writesItems("state/{key}"), revisioned, params("if_revision"), takes(shapeOf[touchBody]()), alwaysStrict),
		post("/v1/state/batch_put", h.keys.putBatch, perItem, takes(shapeOf[batchBody]().with("operations", shapeOf[keyPutBody]()))),

		get("/v1/doc", h.docs.listCollections, perItem),
		post(documents, h.docs.insert, writesDocs, implies(ifNoneMatch), params("ttl_ms")),
		del(documents, h.docs.drop, writes("doc/{collection}"), implies(ifMatch), drops("DELETE "+documents+"/{id}", "POST "+documents+"/delete")),
		get(documents+"/{id}", h.docs.get, readsDocs),
		put(documents+"/{id}", h.docs.put, writesDocs, revisioned, putParams),
		patch(documents+"/{id}", h.docs.patch, writesDocs, revisioned, params("if_revision")),
		del(documents+"/{id}", h.docs.delete, writesDocs, revisioned, params("if_revision")),
		post(documents+"/find", h.docs.find, readsDocs, takes(shapeOf[findBody]())),
		post(documents+"/search", h.docs.search, readsDocs, takes(shapeOf[docSearchBody]())),
		post(documents+"/update", h.docs.update, writesDocs, takes(shapeOf[docUpdateBody]()), alwaysStrict),
		post(documents+"/delete", h.docs.deleteMatching, writesDocs, takes(shapeOf[filterMembers]()), alwaysStrict),

		get("/v1/vector", h.collections.list, perItem),
		get(vectors, h.collections.get, readsVectors),
		post(vectors, h.collections.create, managesVectors, implies(ifNoneMatch), takes(shapeOf[createBody]())),
		del(vectors, h.collections.drop, managesVectors, implies(ifMatch), drops("POST "+vectors+"/delete", "POST "+vectors+"/delete_matching")),
		post(vectors+"/vacuum", h.collections.vacuum, managesVectors),
		get(vectors+"/get", h.points.get, readsVectors, params("id")),
		get(vectors+"/list", h.points.list, readsVectors),
		post(vectors+"/add", h.points.add, writesVectors, implies(ifNoneMatch), takes(pointShape())),
		post(vectors+"/upsert", h.points.upsert, writesVectors, takes(pointShape())),
		post(vectors+"/update", h.points.update, writesVectors, implies(ifMatch), takes(updateShape())),
		post(vectors+"/delete", h.points.delete, writesVectors, implies(ifMatch), takes(shapeOf[idBody]().deleting())),
		post(vectors+"/upsert_batch", h.points.upsertBatch, writesVectors, takes(newShape("items").with("items", pointShape()))),
		post(vectors+"/delete_batch", h.points.deleteBatch, writesVectors, takes(newShape("ids").deleting())),
		post(vectors+"/delete_matching", h.points.deleteMatching, writesVectors, takes(shapeOf[filterMembers]()), alwaysStrict),
		post(vectors+"/search", h.searches.search, readsVectors, takes(searchShape())),
		post(vectors+"/search_batch", h.searches.searchBatch, readsVectors, takes(newShape("searches", "include_vector").with("searches", searchShape()))),

		post("/v1/sql/query", h.sql.query, reads("sql"), withSQL, takes(shapeOf[queryBody]())),
		post("/v1/sql/exec", h.sql.exec, writes("sql"), withSQL, takes(shapeOf[execBody]().with("statements", shapeOf[writeBody]()))),
		post("/v1/sql/begin", h.sql.begin, perItem, withSQL, takes(shapeOf[beginBody]())),
		post("/v1/sql/commit", h.sql.commit, perItem, withSQL, takes(shapeOf[transactionMember]())),
		post("/v1/sql/rollback", h.sql.rollback, perItem, withSQL, takes(shapeOf[transactionMember]())),

		get("/v2", h.sql.hranaVersion),
		get("/v3", h.sql.hranaVersion),
		post("/v2/pipeline", h.sql.hranaPipeline, reads("sql"), withSQL),
		post("/v3/pipeline", h.sql.hranaPipeline, reads("sql"), withSQL),
		post("/v3/cursor", h.sql.hranaCursor, reads("sql"), withSQL),

		post("/v1/tx", h.tx.transact, perItem, takes(shapeOf[txBody]().with("operations", h.tx.operations.shape()))),

		get("/v1/stream", h.stream.serve, perItem, streamParams, untraced),
		get("/v1/events", h.stream.serve, perItem, streamParams, untraced),
	}
	return append(data, h.adminRoutes()...)
}

// adminRoutes returns the part of the table for administration and pages.
func (h *handlers) adminRoutes() []*route {
	return []*route{
		get("/v1/cluster", h.cluster.get, reads("cluster")),
		post("/v1/cluster/members", h.cluster.addMember, writes("*"), takes(shapeOf[memberBody]())),
		del("/v1/cluster/members/{id}", h.cluster.removeMember, writes("*")),
		post("/v1/cluster/leader", h.cluster.transferLeadership, writes("cluster"), takes(shapeOf[leaderBody]())),
		get("/v1/cluster/checksum", h.cluster.listChecksums, reads("cluster")),
		post("/v1/cluster/checksum", h.cluster.addChecksum, writes("cluster")),

		get("/v1/backup", h.backups.full, reads("*")),
		post("/v1/backup", h.backups.incremental, reads("*"), takes(newShape("files"))),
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

// operations returns the operations of transactions, by the value of their member op. Each
// decoder is next to the handler of the operation's own route.
func (h *handlers) operations() operationTable {
	return operationTable{
		"state.put":    {h.keys.txPut, shapeOf[keyPutBody]()},
		"state.delete": {h.keys.txDelete, shapeOf[keyBody]().deleting()},
		"state.check":  {h.keys.txCheck, shapeOf[keyBody]()},
		"state.add":    {h.keys.txAdd, nil},
		"state.touch":  {h.keys.txTouch, nil},

		"doc.put":             {h.docs.txPut, shapeOf[docPutBody]()},
		"doc.insert":          {h.docs.txInsert, shapeOf[docInsertBody]()},
		"doc.update":          {h.docs.txUpdate, nil},
		"doc.patch":           {h.docs.txPatch, shapeOf[docPatchBody]()},
		"doc.delete":          {h.docs.txDelete, shapeOf[docDeleteBody]().deleting()},
		"doc.delete_matching": {h.docs.txDeleteMatching, nil},

		"vector.upsert":          {h.points.txUpsert, pointShape("collection")},
		"vector.update":          {h.points.txUpdate, updateShape("collection")},
		"vector.delete":          {h.points.txDelete, newShape("collection", "id").deleting()},
		"vector.delete_matching": {h.points.txDeleteMatching, nil},

		"sql.exec": {h.sql.txExec, shapeOf[txExecBody]()},
	}
}
