package api

import (
	"strconv"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// The operations of a transaction. Each is decoded and checked like the request of its
// own route.

func (s *Server) decodeTxOperation(vectors *vectors, raw []byte, shape rowShape) (txOperation, error) {
	name, hasVector, err := operationName(raw)
	if err != nil {
		return txOperation{}, err
	}
	if string(name) == "vector.upsert" {
		return s.decodeTxPoint(vectors, raw)
	}
	if hasVector {
		vectors.skip()
	}
	switch string(name) {
	case "state.put":
		return s.decodeTxPut(raw)
	case "state.delete":
		return s.decodeTxDelete(raw)
	case "state.check":
		return s.decodeTxCheck(raw)
	case "doc.put":
		return s.decodeTxDoc(raw)
	case "doc.patch":
		return s.decodeTxPatch(raw)
	case "doc.delete":
		return s.decodeTxDocDelete(raw)
	case "doc.delete_matching":
		return s.decodeTxDeleteMatching(raw, func(d *record.DocDelete) node.Operation { return d })
	case "vector.delete":
		return s.decodeTxPointDelete(raw)
	case "vector.delete_matching":
		return s.decodeTxDeleteMatching(raw, func(d *record.DocDelete) node.Operation { return (*record.VectorDeleteMatching)(d) })
	case "sql.exec":
		return s.decodeTxExec(raw, shape)
	}
	return txOperation{}, unprocessable("there is no operation %q", clip(name))
}

// operationName returns the member op, and whether there is a member vector.
func operationName(raw []byte) (op []byte, hasVector bool, err error) {
	obj, err := object(raw, "an operation")
	if err != nil {
		return nil, false, err
	}
	for obj.next() {
		name := obj.member()
		v := obj.value()
		switch string(name) {
		case "op":
			if op, err = v.text("op"); err != nil {
				return nil, false, err
			}
		case "vector":
			hasVector = true
		}
	}
	if op == nil {
		return nil, false, unprocessable("op is missing")
	}
	return op, hasVector, nil
}

func (s *Server) decodeTxPut(raw []byte) (txOperation, error) {
	put, err := decodeOperation(raw)
	if err != nil {
		return txOperation{}, err
	}
	return txOperation{record: &put, answer: func(rw *response, res *record.Result) error {
		rw.out = appendPutResult(append(rw.out, '{'), put.Key, res)
		return nil
	}}, s.checkPut(&put)
}

func (s *Server) decodeTxDelete(raw []byte) (txOperation, error) {
	key, ifRevision, err := s.decodeTxKey(raw)
	return txOperation{record: &record.StateDelete{Key: key, IfRevision: ifRevision}, answer: answerDeleted}, err
}

func (s *Server) decodeTxCheck(raw []byte) (txOperation, error) {
	key, ifRevision, err := s.decodeTxKey(raw)
	if err == nil && !ifRevision.Set {
		err = unprocessable("if_revision is missing")
	}
	return txOperation{record: &record.StateCheck{Key: key, Revision: ifRevision.Value}, answer: answerOK}, err
}

// decodeTxKey decodes an operation on a key without a value.
func (s *Server) decodeTxKey(raw []byte) (key []byte, ifRevision record.Optional, err error) {
	for obj := (scanner{b: raw}); obj.next(); {
		name := obj.member()
		v := obj.value()
		switch string(name) {
		case "key":
			key, err = v.text("key")
		case "if_revision":
			ifRevision, err = v.optionalUint("if_revision")
		}
		if err != nil {
			return nil, ifRevision, err
		}
	}
	if key == nil {
		return nil, ifRevision, unprocessable("key is missing")
	}
	return key, ifRevision, s.checkOperationKey(key)
}

func (s *Server) decodeTxDoc(raw []byte) (txOperation, error) {
	d, err := s.decodeTxDocument(raw, "doc")
	if err != nil {
		return txOperation{}, err
	}
	put := record.StatePut{Key: d.key(), TTL: d.ttl, KeepTTL: d.keepTTL, IfRevision: d.ifRevision}
	put.Value, err = s.decodeDoc(d.doc)
	return txOperation{record: &put, answer: func(rw *response, res *record.Result) error {
		rw.out = appendDoc(rw.out, string(d.id), res.Revision, res.ExpiresAt, put.Value)
		return nil
	}}, err
}

func (s *Server) decodeTxPatch(raw []byte) (txOperation, error) {
	d, err := s.decodeTxDocument(raw, "patch")
	if err != nil {
		return txOperation{}, err
	}
	patch, err := s.newPatch(string(d.collection), string(d.id), d.doc, d.ifRevision)
	return txOperation{record: &patch, answer: func(rw *response, res *record.Result) error {
		rw.out = appendDoc(rw.out, string(d.id), res.Revision, res.ExpiresAt, res.Value)
		return nil
	}}, err
}

// decodeTxDeleteMatching decodes a delete by a filter. newRecord returns the record for it.
func (s *Server) decodeTxDeleteMatching(raw []byte, newRecord func(*record.DocDelete) node.Operation) (txOperation, error) {
	collection, err := s.decodeTxCollection(raw)
	if err != nil {
		return txOperation{}, err
	}
	matching, err := s.decodeMatching(raw, "op", "collection")
	matching.Collection, matching.All = collection, true
	return txOperation{record: newRecord(&matching), answer: func(rw *response, res *record.Result) error {
		rw.out = appendDeletedMany(rw.out, res)
		return nil
	}}, err
}

func (s *Server) decodeTxDocDelete(raw []byte) (txOperation, error) {
	d, err := s.decodeTxDocument(raw, "")
	return txOperation{record: &record.StateDelete{Key: d.key(), IfRevision: d.ifRevision}, answer: answerDeleted}, err
}

// txDocument is an operation on a document.
type txDocument struct {
	collection, id  []byte
	doc             value
	ttl, ifRevision record.Optional
	keepTTL         bool
}

func (d *txDocument) key() []byte {
	return []byte(record.DocumentKey(string(d.collection), string(d.id)))
}

// decodeTxDocument decodes an operation on a document. body is the member that it must
// have with the document or its patch; empty = none. A patch may also be in doc.
func (s *Server) decodeTxDocument(raw []byte, body string) (d txDocument, err error) {
	for obj := (scanner{b: raw}); obj.next(); {
		name := obj.member()
		v := obj.value()
		switch string(name) {
		case "collection":
			d.collection, err = v.text("collection")
		case "id":
			d.id, err = v.text("id")
		case "if_revision":
			d.ifRevision, err = v.optionalUint("if_revision")
		case "doc", body:
			if d.doc.raw != nil {
				err = fault.New(fault.InvalidArgument, "doc and patch are the same member")
			}
			d.doc = v
		case "ttl_ms":
			if body == "doc" {
				d.ttl, err = v.optionalUint("ttl_ms")
			}
		case "keep_ttl":
			if body == "doc" {
				d.keepTTL, err = v.optionalBool("keep_ttl", false)
			}
		}
		if err != nil {
			return d, err
		}
	}
	switch {
	case d.collection == nil:
		return d, unprocessable("collection is missing")
	case d.id == nil:
		return d, unprocessable("id is missing")
	case body != "" && d.doc.raw == nil:
		return d, unprocessable("%s is missing", body)
	}
	if err := s.checkCollection(string(d.collection)); err != nil {
		return d, err
	}
	return d, s.checkID(d.id)
}

func (s *Server) decodeTxPoint(vectors *vectors, raw []byte) (txOperation, error) {
	p, err := s.decodePoint(vectors, raw, "an operation")
	if err != nil {
		return txOperation{}, err
	}
	if !p.vector.given {
		return txOperation{}, unprocessable("vector is missing")
	}
	collection, err := s.decodeTxCollection(raw)
	if err == nil && p.refused != nil {
		err = p.refused
	}
	put := p.put()
	put.Collection = collection
	return txOperation{record: &put, answer: answerOK}, err
}

func (s *Server) decodeTxPointDelete(raw []byte) (txOperation, error) {
	id, err := decodeID(raw)
	if err != nil {
		return txOperation{}, err
	}
	collection, err := s.decodeTxCollection(raw)
	if err == nil {
		err = s.checkID(id)
	}
	return txOperation{record: &record.VectorDelete{Collection: collection, ID: id}, answer: answerDeleted}, err
}

// decodeTxCollection returns the collection of an operation.
func (s *Server) decodeTxCollection(raw []byte) (collection []byte, err error) {
	for obj := (scanner{b: raw}); obj.next(); {
		name := obj.member()
		if v := obj.value(); string(name) == "collection" {
			if collection, err = v.text("collection"); err != nil {
				return nil, err
			}
		}
	}
	if collection == nil {
		return nil, unprocessable("collection is missing")
	}
	return collection, s.checkCollection(string(collection))
}

// decodeTxExec decodes a statement. Its own members override the shape of the transaction.
func (s *Server) decodeTxExec(raw []byte, shape rowShape) (txOperation, error) {
	if err := s.node.SQL.CheckEnabled(); err != nil {
		return txOperation{}, err
	}
	shape, err := shape.with(scanner{b: raw})
	if err != nil {
		return txOperation{}, err
	}
	statement, err := decodeStatement(scanner{b: raw})
	exec := record.SQLExec{Statements: []record.SQLStatement{statement}}
	return txOperation{record: &exec, shape: shape, answer: func(rw *response, res *record.Result) error {
		if len(res.SQL) != 1 {
			return fault.New(fault.Internal, "a statement has %d results", len(res.SQL))
		}
		return rw.writeExecuted(&res.SQL[0], shape)
	}}, err
}

func answerOK(rw *response, _ *record.Result) error {
	rw.out = append(rw.out, `{"ok":true}`...)
	return nil
}

func answerDeleted(rw *response, res *record.Result) error {
	rw.out = append(strconv.AppendBool(append(rw.out, `{"deleted":`...), res.Deleted), '}')
	return nil
}
