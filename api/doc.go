package api

import (
	"mime"
	"net/http"
	"slices"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

func (s *Server) getDoc(rw *response, r *http.Request) error {
	collection, id, err := s.document(rw, r)
	if err != nil {
		return err
	}
	_, level, err := s.readQuery(rw, r)
	if err != nil {
		return err
	}
	ctx, cancel := s.readDeadline(r, level)
	defer cancel()
	item, offset, err := s.node.Docs.Get(ctx, collection, id, level)
	if err != nil {
		return err
	}
	rw.setOffset(offset)
	rw.out = appendDoc(rw.out[:0], id, item.Revision, item.ExpiresAt, item.Value())
	return rw.sendRevision(r, item.Revision)
}

func (s *Server) putDoc(rw *response, r *http.Request) error {
	collection, id, err := s.writableDocument(rw, r)
	if err != nil {
		return err
	}
	body, err := rw.readJSON(r)
	if err != nil {
		return err
	}
	var put record.StatePut
	if put.Value, err = s.decodeDoc((&scanner{b: body}).value()); err != nil {
		return err
	}
	res, err := s.putKey(rw, r, record.DocumentKey(collection, id), &put)
	if err != nil {
		return err
	}
	rw.out = appendDoc(rw.out[:0], id, res.Revision, res.ExpiresAt, put.Value)
	rw.sendJSON(http.StatusOK)
	return nil
}

func (s *Server) deleteDoc(rw *response, r *http.Request) error {
	collection, id, err := s.writableDocument(rw, r)
	if err != nil {
		return err
	}
	return s.deleteKey(rw, r, record.DocumentKey(collection, id))
}

func (s *Server) patchDoc(rw *response, r *http.Request) error {
	collection, id, err := s.writableDocument(rw, r)
	if err != nil {
		return err
	}
	media, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")) // readJSON refuses an invalid one
	if media == "application/json-patch+json" {
		rw.Header()["Accept-Patch"] = []string{mergePatchType}
		return fault.New(fault.UnsupportedMediaType, "JSON Patch (RFC 6902) is not supported: send a merge patch (RFC 7396) as %s", mergePatchType)
	}
	body, err := rw.readJSON(r)
	if err != nil {
		return err
	}
	newPatch := s.newPatch
	if media == mergePatchType {
		newPatch = s.newMergePatch
	}
	patch, err := newPatch(collection, id, (&scanner{b: body}).value(), record.Optional{})
	if err != nil {
		return err
	}
	if _, err := s.precondition(rw, r, string(patch.Key), &patch.IfRevision); err != nil { // a patch never creates
		return err
	}
	ctx, cancel := s.deadline(r)
	defer cancel()
	res, err := s.node.Docs.Patch(ctx, patch)
	if err != nil {
		return err
	}
	s.metrics.statePuts.Inc()
	rw.setOffset(res.Offset)
	rw.setETag(res.Revision)
	rw.out = appendDoc(rw.out[:0], id, res.Revision, res.ExpiresAt, res.Value)
	rw.sendJSON(http.StatusOK)
	return nil
}

const mergePatchType = "application/merge-patch+json"

// newPatch is newMergePatch for a patch that does not declare its format. It refuses a JSON
// Patch, which as a merge patch would replace the document.
func (s *Server) newPatch(collection, id string, v value, ifRevision record.Optional) (record.DocPatch, error) {
	if isJSONPatch(v.raw) {
		return record.DocPatch{}, fault.New(fault.InvalidArgument,
			`this is a JSON Patch (RFC 6902), but a merge patch (RFC 7396) is expected: an object with the fields to set, such as {"age":32}`)
	}
	return s.newMergePatch(collection, id, v, ifRevision)
}

// isJSONPatch reports whether a value is an array that is empty, like the difference of equal
// documents, or has an object with op and path.
func isJSONPatch(raw []byte) bool {
	if raw[0] != '[' {
		return false
	}
	for array := (scanner{b: raw}); array.next(); {
		element := array.value().raw
		found := 0
		for obj := (scanner{b: element}); element[0] == '{' && obj.next(); obj.value() {
			if name := string(obj.member()); name == "op" || name == "path" {
				found++
			}
		}
		if found == 2 {
			return true
		}
	}
	return elements(raw) == 0
}

// newMergePatch returns the record of a patch. It contains this node's size limit, so that
// all nodes decide alike.
func (s *Server) newMergePatch(collection, id string, v value, ifRevision record.Optional) (record.DocPatch, error) {
	patch, err := s.decodeDoc(v)
	return record.DocPatch{
		Key:        []byte(record.DocumentKey(collection, id)),
		Patch:      patch,
		MaxBytes:   uint64(s.cfg.MaxJSONBytes),
		IfRevision: ifRevision,
	}, err
}

func (s *Server) listDocCollections(rw *response, r *http.Request) error {
	_, level, err := s.readQuery(rw, r)
	if err != nil {
		return err
	}
	ctx, cancel := s.deadline(r)
	defer cancel()
	all, offset, err := s.node.Docs.List(ctx, level)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(c node.DocCollection) bool { return !rw.mayRead(access.Documents(c.Name)) })
	rw.setOffset(offset)
	rw.out = append(rw.out[:0], `{"collections":[`...)
	for i, c := range all {
		if i > 0 {
			rw.out = append(rw.out, ',')
		}
		rw.out = appendString(append(rw.out, `{"collection":`...), c.Name)
		rw.out = append(strconv.AppendInt(append(rw.out, `,"count":`...), int64(c.Count), 10), '}')
	}
	rw.out = append(rw.out, `]}`...)
	rw.sendJSON(http.StatusOK)
	return nil
}

func (s *Server) dropDocs(rw *response, r *http.Request) error {
	collection, err := s.droppedCollection(rw, r)
	if err != nil {
		return err
	}
	ctx, cancel := s.deadline(r)
	defer cancel()
	res, err := s.node.Docs.Drop(ctx, collection)
	if err != nil {
		return err
	}
	return rw.sendDeletedMany(&res, s.metrics.stateDeletes)
}

func (s *Server) deleteDocs(rw *response, r *http.Request) error {
	matching, err := s.readMatching(rw, r)
	if err != nil {
		return err
	}
	ctx, cancel := s.deadline(r)
	defer cancel()
	res, err := s.node.Docs.DeleteMatching(ctx, matching)
	if err != nil {
		return err
	}
	return rw.sendDeletedMany(&res, s.metrics.stateDeletes)
}

// readMatching reads the request to delete the documents or vectors that match a filter.
func (s *Server) readMatching(rw *response, r *http.Request) (record.DocDelete, error) {
	collection, err := s.writableCollection(rw, r)
	if err != nil {
		return record.DocDelete{}, err
	}
	body, err := rw.readJSON(r)
	if err != nil {
		return record.DocDelete{}, err
	}
	matching, err := s.decodeMatching(body)
	matching.Collection = []byte(collection)
	return matching, err
}

// decodeMatching decodes what to delete. others are the members that it may have besides
// the filter. All others are refused, because a misspelled one could select more than was
// meant.
func (s *Server) decodeMatching(raw []byte, others ...string) (record.DocDelete, error) {
	obj, err := object(raw, "the body")
	if err != nil {
		return record.DocDelete{}, err
	}
	var compact []byte
	for obj.next() {
		name := string(obj.member())
		v := obj.value()
		switch {
		case name == "filter", name == "filters":
			if err := decodeFilter(&compact, v); err != nil {
				return record.DocDelete{}, err
			}
		case !slices.Contains(others, name):
			return record.DocDelete{}, errUnknown("member", name, append(others, "filter"))
		}
	}
	switch {
	case compact == nil:
		return record.DocDelete{}, unprocessable("filter is missing")
	case len(compact) == len("{}"):
		return record.DocDelete{}, fault.New(fault.InvalidArgument, "filter is empty; to delete everything, delete the collection")
	}
	f, err := s.newFilter("filter", compact)
	if err == nil && f.HasEmpty() {
		err = fault.New(fault.InvalidArgument, "filter has an empty object in $and, $or or $not, which matches everything; to delete everything, delete the collection")
	}
	return record.DocDelete{Filter: compact}, err
}

// sendDeletedMany sends how many documents or vectors were deleted, and counts them.
func (rw *response) sendDeletedMany(res *record.Result, counter prometheus.Counter) error {
	counter.Add(float64(res.Count))
	rw.setOffset(res.Offset)
	rw.out = appendDeletedMany(rw.out[:0], res)
	rw.sendJSON(http.StatusOK)
	return nil
}

func appendDeletedMany(dst []byte, res *record.Result) []byte {
	dst = strconv.AppendUint(append(dst, `{"deleted":`...), res.Count, 10)
	if res.More {
		dst = append(dst, `,"more":true`...)
	}
	return append(dst, '}')
}

// decodeDoc returns a document as it is stored.
func (s *Server) decodeDoc(v value) ([]byte, error) {
	if v.depth > maxDepth {
		return nil, unprocessable("doc is nested %d deep, at most %d is allowed", v.depth, maxDepth)
	}
	compact := v.compact()
	return compact, checkSize("doc", len(compact), s.cfg.MaxJSONBytes, "MAX_JSON_BYTES")
}

// document returns the collection and the id in the path.
func (s *Server) document(rw *response, r *http.Request) (collection, id string, err error) {
	if collection, err = s.collection(rw, r); err != nil {
		return "", "", err
	}
	if id, err = rw.pathParam(r, "id"); err != nil {
		return "", "", err
	}
	return collection, id, s.checkID([]byte(id))
}

// writableDocument returns the document in the path of a write, and checks the query.
func (s *Server) writableDocument(rw *response, r *http.Request) (collection, id string, err error) {
	if collection, id, err = s.document(rw, r); err == nil {
		_, err = s.writeQuery(rw, r)
	}
	return collection, id, err
}

// appendDoc appends a document in the format of the document routes.
func appendDoc[T ~string | ~[]byte](dst []byte, id string, revision, expiresAt uint64, compact T) []byte {
	dst = appendString(append(dst, `{"id":`...), id)
	dst = strconv.AppendUint(append(dst, `,"revision":`...), revision, 10)
	dst = append(append(dst, `,"doc":`...), compact...)
	return append(appendExpiry(dst, expiresAt), '}')
}

// appendExpiry appends the member expires_at_ms of an item that expires.
func appendExpiry(dst []byte, expiresAt uint64) []byte {
	if expiresAt == 0 {
		return dst
	}
	return strconv.AppendUint(append(dst, `,"expires_at_ms":`...), expiresAt, 10)
}
