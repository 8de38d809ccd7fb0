package api

import (
	"bufio"
	"math"
	"net/http"

	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// listPoints answers with all points of a collection in byte order of their ids, one per
// line. The ids are those at the offset of the response. A point that is changed
// meanwhile may be sent as it is then, and one that is deleted may be missing.
func (s *Server) listPoints(rw *response, r *http.Request) error {
	collection, err := s.collection(rw, r)
	if err != nil {
		return err
	}
	_, level, err := s.readQuery(rw, r)
	if err != nil {
		return err
	}
	wait, cancel := s.deadline(r)
	defer cancel()
	info, _, err := s.node.Vectors.Describe(wait, collection, level)
	if err != nil {
		return err
	}
	// For a zero vector all scores are equal, and then the order is that of the ids.
	all := &vector.Query{Vector: make([]float32, info.Dim), K: math.MaxInt, Exact: true}
	hits, offset, err := s.node.Vectors.Search(wait, collection, all, level)
	if err != nil {
		return err
	}
	rw.streaming = true
	rw.setOffset(offset)
	rw.Header()["Content-Type"] = linesType
	rw.WriteHeader(http.StatusOK)
	if r.Method == http.MethodHead {
		return nil
	}
	w, end := s.newPatientWriter(rw)
	defer end()
	out := bufio.NewWriterSize(w, pieceBytes)
	for _, hit := range hits {
		var p vector.Point
		if p, _, err = s.node.Vectors.Get(r.Context(), collection, hit.ID, node.Read{}); err == nil {
			rw.out = append(appendPoint(rw.out[:0], &p), '\n')
			_, err = out.Write(rw.out)
		}
		if err != nil && !fault.Is(err, fault.NotFound) {
			break
		}
		err = nil
	}
	if err == nil {
		err = out.Flush()
	}
	if err != nil { // the missing end of the response tells the client
		s.log.Debug("a list of points was cut off", "request_id", rw.id, "cause", err)
		panic(http.ErrAbortHandler)
	}
	return nil
}
