package api

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

const defaultListLimit = 100

func (s *Server) getState(rw *response, r *http.Request) error {
	key, err := s.stateKey(rw, r)
	if err != nil {
		return err
	}
	_, level, err := s.readQuery(rw, r)
	if err != nil {
		return err
	}
	ctx, cancel := s.readDeadline(r, level)
	defer cancel()
	item, offset, err := s.node.State.Get(ctx, key, level)
	if err != nil {
		return err
	}
	rw.setOffset(offset)
	rw.out = appendItem(rw.out[:0], item)
	if strings.HasPrefix(key, doc.KeyPrefix) { // its revision does not change with its value
		rw.sendJSON(http.StatusOK)
		return nil
	}
	return rw.sendRevision(r, item.Revision)
}

func (s *Server) listState(rw *response, r *http.Request) error {
	q, level, err := s.readQuery(rw, r)
	if err != nil {
		return err
	}
	limit, err := q.uint("limit", defaultListLimit)
	if err != nil {
		return err
	}
	if limit == 0 {
		return fault.New(fault.InvalidArgument, "limit must be at least 1")
	}
	prefix, _, err := q.alias("prefix", "key_prefix")
	if err != nil {
		return err
	}
	after, _ := q.get("after")
	if err := checkLength("prefix", len(prefix), s.cfg.MaxKeyLen, "MAX_KEY_LEN"); err != nil {
		return err
	}
	if err := checkLength("after", len(after), s.cfg.MaxKeyLen, "MAX_KEY_LEN"); err != nil {
		return err
	}
	ctx, cancel := s.readDeadline(r, level)
	defer cancel()
	items, offset, err := s.node.State.List(ctx, prefix, after, int(min(limit, node.MaxListLimit)), rw.bearer.token.Keys(), level)
	if err != nil {
		return err
	}
	rw.setOffset(offset)
	return rw.sendItems(items)
}

// sendItems sends items as an array.
func (rw *response) sendItems(items []*state.Item) error {
	rw.out = append(rw.out[:0], '[')
	for i, item := range items {
		if i > 0 {
			rw.out = append(rw.out, ',')
		}
		rw.out = appendItem(rw.out, item)
		if err := rw.writeLong(); err != nil {
			return err
		}
	}
	rw.out = append(rw.out, ']')
	return rw.finishJSON()
}

func (s *Server) putState(rw *response, r *http.Request) error {
	key, err := s.writableKey(rw, r)
	if err != nil {
		return err
	}
	body, err := rw.readJSON(r)
	if err != nil {
		return err
	}
	put, err := decodePut(body)
	if err != nil {
		return err
	}
	if err := s.checkValue(put.Value); err != nil {
		return err
	}
	res, err := s.putKey(rw, r, key, &put)
	if err != nil {
		return err
	}
	rw.out = appendPutResult(append(rw.out[:0], '{'), put.Key, &res)
	rw.sendJSON(http.StatusOK)
	return nil
}

// putKey completes a put of a key or a document from the query and the headers, and writes it.
func (s *Server) putKey(rw *response, r *http.Request, key string, put *record.StatePut) (res record.Result, err error) {
	put.Key = []byte(key)
	if err := rw.query.mergeTTL(put); err != nil {
		return res, err
	}
	if put.IfExists, err = s.precondition(rw, r, key, &put.IfRevision); err != nil {
		return res, err
	}
	ctx, cancel := s.deadline(r)
	defer cancel()
	if res, err = s.node.State.Put(ctx, *put); err != nil {
		return res, err
	}
	s.metrics.statePuts.Inc()
	rw.setOffset(res.Offset)
	rw.setETag(res.Revision)
	return res, nil
}

func (s *Server) deleteState(rw *response, r *http.Request) error {
	key, err := s.writableKey(rw, r)
	if err != nil {
		return err
	}
	return s.deleteKey(rw, r, key)
}

// deleteKey deletes a key or a document, and reports whether it existed.
func (s *Server) deleteKey(rw *response, r *http.Request, key string) error {
	if err := rw.checkUnusedBody(r); err != nil {
		return err
	}
	del := record.StateDelete{Key: []byte(key)}
	mustExist, err := s.precondition(rw, r, key, &del.IfRevision)
	if err != nil {
		return err
	}
	ctx, cancel := s.deadline(r)
	defer cancel()
	res, err := s.node.State.Delete(ctx, del)
	if err != nil {
		return err
	}
	if res.Deleted {
		s.metrics.stateDeletes.Inc()
	} else if mustExist {
		return fault.New(fault.RevisionMismatch, "the key does not exist").At(res.Offset)
	}
	rw.setOffset(res.Offset)
	rw.out = strconv.AppendBool(append(rw.out[:0], `{"deleted":`...), res.Deleted)
	rw.out = append(rw.out, '}')
	rw.sendJSON(http.StatusOK)
	return nil
}

// decodePut decodes the body of a put, which does not contain the key.
func decodePut(body []byte) (record.StatePut, error) {
	obj, err := object(body, "the body")
	if err != nil {
		return record.StatePut{}, err
	}
	var put record.StatePut
	for obj.next() {
		name := obj.member()
		if _, err := decodePutMember(&put, name, obj.value()); err != nil {
			return record.StatePut{}, err
		}
	}
	if put.Value == nil {
		return record.StatePut{}, unprocessable("value is missing")
	}
	return put, nil
}

// decodePutMember decodes a member of a put. known is false for other members.
func decodePutMember(put *record.StatePut, name []byte, v value) (known bool, err error) {
	switch string(name) {
	case "value":
		if v.depth > maxDepth {
			return true, unprocessable("value is nested %d deep, at most %d is allowed", v.depth, maxDepth)
		}
		put.Value = v.compact()
	case "ttl_ms":
		put.TTL, err = v.optionalUint("ttl_ms")
	case "keep_ttl":
		put.KeepTTL, err = v.optionalBool("keep_ttl", false)
	case "if_revision":
		put.IfRevision, err = v.optionalUint("if_revision")
	default:
		return false, nil
	}
	return true, err
}

// stateKey returns the key in the path.
func (s *Server) stateKey(rw *response, r *http.Request) (string, error) {
	key, err := rw.pathParam(r, "key")
	if err != nil {
		return "", err
	}
	return key, s.checkKey(key)
}

// writableKey returns the key in the path if clients may write it, and checks the query.
func (s *Server) writableKey(rw *response, r *http.Request) (string, error) {
	key, err := s.stateKey(rw, r)
	if err != nil {
		return "", err
	}
	if err := checkWritable(key); err != nil {
		return "", err
	}
	_, err = s.writeQuery(rw, r)
	return key, err
}

func (s *Server) checkKey(key string) error {
	return checkLength("key", len(key), s.cfg.MaxKeyLen, "MAX_KEY_LEN")
}

func checkWritable(key string) error {
	if strings.HasPrefix(key, doc.KeyPrefix) {
		return fault.New(fault.InvalidArgument, "keys that begin with %s belong to the document index and cannot be written", doc.KeyPrefix)
	}
	return nil
}

// checkLength returns an error if a text of n bytes exceeds most. setting is the name
// of the limit; empty = it is a constant.
func checkLength(what string, n, most int, setting string) error {
	if n > most {
		return fault.New(fault.InvalidArgument, "%s too long: %d bytes, %s", what, n, describeLimit(most, setting))
	}
	return nil
}

// describeLimit returns the last part of an error about a limit.
func describeLimit(most int, setting string) string {
	text := fmt.Sprintf("at most %d are allowed", most)
	if setting != "" {
		text += " (" + setting + ")"
	}
	return text
}

func (s *Server) checkValue(compact []byte) error {
	return checkSize("value", len(compact), s.cfg.MaxJSONBytes, "MAX_JSON_BYTES")
}

// checkSize returns an error if n bytes of compact JSON exceed most.
func checkSize(what string, n, most int, setting string) error {
	if n > most {
		return fault.New(fault.PayloadTooLarge, "%s too large: %d bytes of compact JSON, %s", what, n, describeLimit(most, setting))
	}
	return nil
}

// appendItem appends an item in the format of the API.
func appendItem(dst []byte, item *state.Item) []byte {
	dst = appendString(append(dst, `{"key":`...), item.Key())
	dst = append(append(dst, `,"value":`...), item.Value()...)
	dst = appendVersion(dst, item.Revision, item.ExpiresAt)
	return append(dst, '}')
}

// appendPutResult appends the result of a put, without the opening brace.
func appendPutResult(dst, key []byte, res *record.Result) []byte {
	dst = appendString(append(dst, `"key":`...), key)
	dst = appendVersion(dst, res.Revision, res.ExpiresAt)
	return append(dst, '}')
}

// appendVersion appends the last members of items and put results.
func appendVersion(dst []byte, revision, expiresAt uint64) []byte {
	dst = strconv.AppendUint(append(dst, `,"revision":`...), revision, 10)
	dst = append(dst, `,"expires_at_ms":`...)
	if expiresAt == 0 {
		return append(dst, `null`...)
	}
	return strconv.AppendUint(dst, expiresAt, 10)
}
