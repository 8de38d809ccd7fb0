package api

import (
	"bytes"
	"net/http"
	"slices"
	"strconv"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/internal/fault"
)

func (s *Server) createCollection(rw *response, r *http.Request) error {
	collection, err := s.writableCollection(rw, r)
	if err != nil {
		return err
	}
	body, err := rw.readJSON(r)
	if err != nil {
		return err
	}
	create, err := s.decodeCreate(body)
	if err != nil {
		return err
	}
	create.Collection = []byte(collection)
	ctx, cancel := s.deadline(r)
	defer cancel()
	res, err := s.node.Vectors.Create(ctx, create)
	if err != nil {
		return err
	}
	s.metrics.vectorOps.Inc()
	rw.setOffset(res.Offset)
	rw.out = append(appendKind(rw.out[:0], collection, int(create.Dim), create.Metric), '}')
	rw.sendJSON(http.StatusOK)
	return nil
}

func (s *Server) dropCollection(rw *response, r *http.Request) error {
	collection, err := s.droppedCollection(rw, r)
	if err != nil {
		return err
	}
	ctx, cancel := s.deadline(r)
	defer cancel()
	res, err := s.node.Vectors.Drop(ctx, record.VectorDrop{Collection: []byte(collection)})
	if err != nil {
		return err
	}
	return rw.sendDone(&res, `{"deleted":true}`)
}

func (s *Server) vacuumCollection(rw *response, r *http.Request) error {
	collection, err := s.writableCollection(rw, r)
	if err != nil {
		return err
	}
	ctx, cancel := s.deadline(r)
	defer cancel()
	reclaimed, res, err := s.node.Vectors.Vacuum(ctx, collection)
	if err != nil {
		return err
	}
	rw.setOffset(res.Offset)
	rw.out = strconv.AppendInt(append(rw.out[:0], `{"ok":true,"reclaimed_bytes":`...), reclaimed, 10)
	rw.out = append(rw.out, '}')
	rw.sendJSON(http.StatusOK)
	return nil
}

func (s *Server) listCollections(rw *response, r *http.Request) error {
	_, level, err := s.readQuery(rw, r)
	if err != nil {
		return err
	}
	ctx, cancel := s.readDeadline(r, level)
	defer cancel()
	infos, offset, err := s.node.Vectors.List(ctx, level)
	if err != nil {
		return err
	}
	infos = slices.DeleteFunc(infos, func(c vector.Info) bool { return !rw.mayRead(access.Vectors(c.Name)) })
	rw.setOffset(offset)
	rw.out = append(rw.out[:0], `{"collections":[`...)
	for i := range infos {
		if i > 0 {
			rw.out = append(rw.out, ',')
		}
		rw.out = appendListed(rw.out, &infos[i])
		if err := rw.writeLong(); err != nil {
			return err
		}
	}
	rw.out = append(rw.out, `]}`...)
	return rw.finishJSON()
}

func (s *Server) getCollection(rw *response, r *http.Request) error {
	collection, err := s.collection(rw, r)
	if err != nil {
		return err
	}
	_, level, err := s.readQuery(rw, r)
	if err != nil {
		return err
	}
	ctx, cancel := s.readDeadline(r, level)
	defer cancel()
	info, offset, err := s.node.Vectors.Describe(ctx, collection, level)
	if err != nil {
		return err
	}
	rw.setOffset(offset)
	rw.out = appendDescribed(rw.out[:0], &info)
	rw.sendJSON(http.StatusOK)
	return nil
}

func (s *Server) addPoint(rw *response, r *http.Request) error { return s.putPoint(rw, r, true) }

func (s *Server) upsertPoint(rw *response, r *http.Request) error { return s.putPoint(rw, r, false) }

func (s *Server) putPoint(rw *response, r *http.Request, add bool) error {
	collection, p, err := s.readPoint(rw, r)
	if err != nil {
		return err
	}
	if !p.vector.given {
		return unprocessable("vector is missing")
	}
	if p.refused != nil {
		return p.refused
	}
	ctx, cancel := s.deadline(r)
	defer cancel()
	put := p.put()
	put.Collection, put.Add = []byte(collection), add
	res, err := s.node.Vectors.Put(ctx, put)
	if err != nil {
		return err
	}
	s.metrics.vectorOps.Inc()
	return rw.sendDone(&res, `{"ok":true}`)
}

func (s *Server) updatePoint(rw *response, r *http.Request) error {
	collection, p, err := s.readPoint(rw, r)
	if err != nil {
		return err
	}
	if p.refused != nil {
		return p.refused
	}
	ctx, cancel := s.deadline(r)
	defer cancel()
	res, err := s.node.Vectors.Update(ctx, record.VectorUpdate{
		Collection: []byte(collection), ID: p.id, Vector: p.vector.values, Meta: p.meta, SetMeta: p.hasMeta})
	if err != nil {
		return err
	}
	s.metrics.vectorOps.Inc()
	return rw.sendDone(&res, `{"ok":true}`)
}

// readPoint reads the collection in the path and the point in the body.
func (s *Server) readPoint(rw *response, r *http.Request) (collection string, p point, err error) {
	if collection, err = s.writableCollection(rw, r); err != nil {
		return "", point{}, err
	}
	body, err := rw.readVectors(r, inPoint)
	if err != nil {
		return "", point{}, err
	}
	p, err = s.decodePoint(&rw.vectors, body, "the body")
	return collection, p, err
}

func (s *Server) deletePoint(rw *response, r *http.Request) error {
	collection, err := s.writableCollection(rw, r)
	if err != nil {
		return err
	}
	body, err := rw.readJSON(r)
	if err != nil {
		return err
	}
	id, err := decodeID(body)
	if err != nil {
		return err
	}
	if err := s.checkID(id); err != nil {
		return err
	}
	ctx, cancel := s.deadline(r)
	defer cancel()
	res, err := s.node.Vectors.Delete(ctx, record.VectorDelete{Collection: []byte(collection), ID: id})
	if err != nil {
		return err
	}
	s.metrics.vectorOps.Inc()
	return rw.sendDone(&res, `{"deleted":true}`)
}

func (s *Server) getPoint(rw *response, r *http.Request) error {
	collection, err := s.collection(rw, r)
	if err != nil {
		return err
	}
	q, level, err := s.readQuery(rw, r)
	if err != nil {
		return err
	}
	id, ok := q.get("id")
	if !ok {
		return fault.New(fault.InvalidArgument, "parameter id is missing")
	}
	if err := s.checkID([]byte(id)); err != nil {
		return err
	}
	ctx, cancel := s.readDeadline(r, level)
	defer cancel()
	p, offset, err := s.node.Vectors.Get(ctx, collection, id, level)
	if err != nil {
		return err
	}
	rw.setOffset(offset)
	rw.out = appendPoint(rw.out[:0], &p)
	rw.sendJSON(http.StatusOK)
	return nil
}

// collection returns the collection in the path.
func (s *Server) collection(rw *response, r *http.Request) (string, error) {
	name, err := rw.pathParam(r, "collection")
	if err != nil {
		return "", err
	}
	return name, s.checkCollection(name)
}

func (s *Server) checkCollection(name string) error {
	if err := checkLength("collection", len(name), s.cfg.MaxCollectionLen, "MAX_COLLECTION_LEN"); err != nil {
		return err
	}
	if !record.CollectionName(name) {
		return fault.New(fault.InvalidArgument, "collection %q is no name: only A-Z a-z 0-9 _ . - are allowed, and no leading dot", clip([]byte(name)))
	}
	return nil
}

// writableCollection returns the collection in the path of a write, and checks the
// query.
func (s *Server) writableCollection(rw *response, r *http.Request) (string, error) {
	name, err := s.collection(rw, r)
	if err != nil {
		return "", err
	}
	_, err = s.writeQuery(rw, r)
	return name, err
}

// droppedCollection returns the collection that a request deletes as a whole. A body is
// refused, because everything would be deleted in spite of it.
func (s *Server) droppedCollection(rw *response, r *http.Request) (string, error) {
	name, err := s.writableCollection(rw, r)
	if err != nil || r.ContentLength == 0 {
		return name, err
	}
	if err := rw.readBody(r); err != nil {
		return "", err
	}
	if body := string(bytes.TrimSpace(rw.in)); body != "" && body != "{}" && body != "null" {
		return "", rw.errDrop("body")
	}
	return name, nil
}

// sendDone sends a fixed body for a write without a result.
func (rw *response) sendDone(res *record.Result, body string) error {
	rw.setOffset(res.Offset)
	rw.out = append(rw.out[:0], body...)
	rw.sendJSON(http.StatusOK)
	return nil
}
