package api

// shape lists the members of an object in a request body.
type shape struct {
	members []string          // nil = not checked
	inner   map[string]*shape // of the object or the array of objects in a member
	byOp    map[string]*shape // instead of members: the shape for each value of the member op
	deletes bool              // the object asks for a delete
}

// shaped declares the shape of a route's body.
func shaped(s *shape) routeOption {
	return func(to *route) { to.schema.shape = *s }
}

// members declares a body without inner objects.
func members(names ...string) routeOption { return shaped(flat(names...)) }

func flat(names ...string) *shape { return &shape{members: names} }

// with adds a member that holds objects of another shape.
func (s *shape) with(name string, inner *shape) *shape {
	s.members, s.inner = append(s.members, name), map[string]*shape{name: inner}
	return s
}

func deletion(names ...string) *shape { return &shape{members: names, deletes: true} }

func putShape(more ...string) *shape {
	return flat(append(more, "value", "ttl_ms", "keep_ttl", "if_revision")...)
}

func pointShape(more ...string) *shape {
	return flat(append(more, "id", "vector", "vector_b64", "meta", "ttl_ms")...)
}

func searchShape() *shape {
	return flat("vector", "vector_b64", "k", "filters", "filter", "text", "min_score", "include_meta", "exact", "ef", "group_by", "group_limit").
		with("options", flat("filter", "filters", "include_meta"))
}

// operationShape returns the shape of the operations of a transaction. Deletes by a filter
// refuse unknown members themselves.
func operationShape() *shape {
	return &shape{byOp: map[string]*shape{
		"state.put":     putShape("op", "key"),
		"state.delete":  deletion("op", "key", "if_revision"),
		"state.check":   flat("op", "key", "if_revision"),
		"doc.put":       flat("op", "collection", "id", "doc", "ttl_ms", "keep_ttl", "if_revision"),
		"doc.patch":     flat("op", "collection", "id", "patch", "doc", "if_revision"),
		"doc.delete":    deletion("op", "collection", "id", "if_revision"),
		"vector.upsert": pointShape("op", "collection"),
		"vector.delete": deletion("op", "collection", "id"),
		"sql.exec":      flat("op", "sql", "params", "rows", "big_integers"),
	}}
}
