package api

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json/jsontext"
	"errors"
	"io"
	"net/http"
	"reflect"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/plan"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// pointHandlers serves the points of a vector collection, and decodes the vector operations of /v1/tx. A
// point is a vector with its id and metadata.
//
// A batch of points is a single log record, but its points are independent: if one point is rejected, the
// rest are still written. The whole batch fails only if the body is invalid or the collection is unknown.
type pointHandlers struct {
	store *node.Vectors
	// offset returns the newest offset that the node has applied.
	offset func() uint64
	limits *limits
	policy streamPolicy
	ops    prometheus.Counter
}

func (h *pointHandlers) get(w *response, r *request) error {
	id, ok := r.query.get("id")
	if !ok {
		return fault.New(fault.InvalidArgument, "parameter id is missing")
	}
	if err := h.limits.checkID(id); err != nil {
		return err
	}
	p, offset, err := h.store.Get(r.readDeadline(), r.collection, id, r.level)
	if err != nil {
		return err
	}
	return w.reply(offset, newPointResult(&p))
}

// list sends all points of a collection in byte order of their ids, one per line. The set of ids is fixed
// at the offset of the response. A point that changes during the download may be sent in its new state, and
// a point that is deleted may be missing.
func (h *pointHandlers) list(w *response, r *request) error {
	ids, offset, err := h.store.IDs(r.deadline(), r.collection, r.level)
	if err != nil {
		return err
	}
	if err := w.reserve(footprint(reflect.ValueOf(ids))); err != nil {
		return err
	}
	w.setOffset(offset)
	err = h.policy.downloadRows(w, r, func(body io.Writer) error {
		out := bufio.NewWriterSize(body, chunkSize)
		for _, id := range ids {
			p, _, err := h.store.Get(r.Context(), r.collection, id, node.Read{Scope: r.level.Scope, Continues: true})
			if err == nil {
				_, err = out.Write(append(wire.Append(out.AvailableBuffer(), newPointResult(&p)), '\n'))
			}
			if err != nil && !fault.Is(err, fault.NotFound) {
				return err
			}
		}
		return out.Flush()
	})
	if err != nil {
		w.log.Debug("a list of points was cut off", "request_id", w.requestID, "cause", err)
		panic(http.ErrAbortHandler)
	}
	return nil
}

func (h *pointHandlers) add(w *response, r *request) error { return h.put(w, r, true) }

func (h *pointHandlers) upsert(w *response, r *request) error { return h.put(w, r, false) }

func (h *pointHandlers) put(w *response, r *request, add bool) error {
	p, err := readPoint(r, h.limits, decodeFullPoint)
	if err != nil {
		return err
	}
	put := p.record()
	put.Collection, put.Add = []byte(r.collection), add
	res, err := h.store.Put(r.deadline(), put, &r.write)
	if err != nil {
		return err
	}
	h.ops.Inc()
	return w.reply(res.Offset, okResult{true})
}

func (h *pointHandlers) update(w *response, r *request) error {
	p, err := readPoint(r, h.limits, decodeUpdate)
	if err != nil {
		return err
	}
	var res record.Result
	if u := p.update([]byte(r.collection), h.limits); u.Patch != nil {
		res, err = h.store.Patch(r.deadline(), u, &r.write)
	} else { // Without a patch, use the plain update record, which older nodes understand too.
		res, err = h.store.Update(r.deadline(), u.VectorUpdate, &r.write)
	}
	if err != nil {
		return err
	}
	h.ops.Inc()
	return w.reply(res.Offset, okResult{true})
}

type idBody struct {
	ID wire.Text `json:"id"`
}

func (h *pointHandlers) delete(w *response, r *request) error {
	var body idBody
	if err := r.decodeJSON(&body); err != nil {
		return err
	}
	if body.ID == nil {
		return wire.ErrMissing("id")
	}
	if err := h.limits.checkID(string(body.ID)); err != nil {
		return err
	}
	rec := record.VectorDelete{Collection: []byte(r.collection), ID: body.ID}
	res, err := h.store.Delete(r.deadline(), rec, &r.write)
	if err != nil {
		return err
	}
	h.ops.Inc()
	return w.reply(res.Offset, deleteResult{true})
}

func (h *pointHandlers) deleteMatching(w *response, r *request) error {
	matching, err := readMatching(r, record.Vectors, h.limits)
	if err != nil {
		return err
	}
	res, err := h.store.DeleteMatching(r.deadline(), matching, &r.write)
	if err != nil {
		return err
	}
	return w.reply(res.Offset, countDeleted(&res, h.ops))
}

func (h *pointHandlers) upsertBatch(w *response, r *request) error {
	body, err := r.readVectors("items", h.limits.vectorDim)
	if err != nil {
		return err
	}
	points, err := decodeVectorBatch(body, "items", h.limits, func(v jsontext.Value) (point, error) {
		return decodeFullPoint(v, "an item", &r.vectors, h.limits)
	})
	if err != nil {
		return err
	}
	batch := record.VectorPutBatch{Collection: []byte(r.collection), Items: make([]record.VectorPut, 0, len(points))}
	for i := range points {
		if points[i].refused == nil {
			batch.Items = append(batch.Items, points[i].record())
		}
	}
	return h.writeBatch(w, points, len(batch.Items), "upserted", func() (record.Result, error) {
		return h.store.PutBatch(r.deadline(), batch, &r.write)
	})
}

func (h *pointHandlers) deleteBatch(w *response, r *request) error {
	body, err := r.readJSON()
	if err != nil {
		return err
	}
	points, err := decodeVectorBatch(body, "ids", h.limits, func(v jsontext.Value) (p point, err error) {
		if err := wire.NameError(p.id.UnmarshalJSON(v), "an id"); err != nil {
			return p, err
		}
		err = p.postpone(h.limits.checkID(string(p.id)))
		return p, err
	})
	if err != nil {
		return err
	}
	batch := record.VectorDeleteBatch{Collection: []byte(r.collection), IDs: make([][]byte, 0, len(points))}
	for i := range points {
		if points[i].refused == nil {
			batch.IDs = append(batch.IDs, points[i].id)
		}
	}
	return h.writeBatch(w, points, len(batch.IDs), "deleted", func() (record.Result, error) {
		return h.store.DeleteBatch(r.deadline(), batch, &r.write)
	})
}

// pointStatus is the result of one point of a batch.
type pointStatus struct {
	Status string        `json:"status"`
	ID     string        `json:"id"`
	Error  *errorSummary `json:"error,omitzero"`
}

// writeBatch writes a batch by calling the write callback, and sends a result for each point. The "valid"
// argument is the number of points that have passed validation; if it is zero, nothing is written. The
// "success" argument is the status to report for each written point.
func (h *pointHandlers) writeBatch(
	w *response, points []point, valid int, success string, write func() (record.Result, error),
) (err error) {
	res := record.Result{Offset: h.offset()}
	if valid > 0 {
		if res, err = write(); err != nil {
			return err
		}
	}
	applied := res.Batch
	if len(applied) != valid {
		return fault.New(fault.Internal, "batch of %d points has %d results", valid, len(applied))
	}
	results := make([]pointStatus, len(points))
	for i := range points {
		refused, status := points[i].refused, "error"
		if refused == nil {
			refused, applied = applied[0].Fault, applied[1:]
		}
		if refused == nil {
			status = success
			h.ops.Inc()
		}
		results[i] = pointStatus{status, string(points[i].id), summarize(refused)}
	}
	return w.replyChunked(res.Offset, &resultList[pointStatus]{results})
}

func (h *pointHandlers) txUpsert(in txInput) (operation, error) {
	p, err := decodeFullPoint(in.object, "an operation", in.vectors, h.limits)
	if err != nil {
		return operation{}, err
	}
	put := p.record()
	if put.Collection, err = in.collection(h.limits); err != nil {
		return operation{}, err
	}
	return h.writeOperation(&put, put.Collection), p.err()
}

// maxTxPoints limits the total number of points in the batches of a transaction. A delete by filter has the
// same limit. The points that one transaction has written can therefore always be replaced atomically by a
// later transaction.
const maxTxPoints = record.MaxDocDelete

func (h *pointHandlers) txUpsertBatch(in txInput) (operation, error) {
	collection, err := in.collection(h.limits)
	if err != nil {
		return operation{}, err
	}
	if isEmptyArray(wire.Lookup(in.object, "items")) {
		return txEmptyBatch(collection)
	}
	items, err := decodeTxPoints(in, h.limits)
	if err != nil {
		return operation{}, err
	}
	return operation{
		record:   &record.VectorPutAll{Collection: collection, Items: items},
		resource: access.Vectors(string(collection)),
		result: func(context.Context, *record.Result) (any, error) {
			h.ops.Add(float64(len(items)))
			results := make([]pointStatus, len(items))
			for i := range items {
				results[i] = pointStatus{Status: "upserted", ID: string(items[i].ID)}
			}
			return &resultList[pointStatus]{results}, nil
		},
	}, nil
}

func isEmptyArray(v jsontext.Value) bool { return v.Kind() == '[' && v[wire.SkipSpace(v, 1)] == ']' }

// txEmptyBatch returns the operation for a batch without items. The log has no record for an empty batch, so the
// operation is a delete that matches nothing.
func txEmptyBatch(collection []byte) (operation, error) {
	q, err := plan.Parse(&record.VectorDeleteMatching{Collection: collection, Filter: []byte(`{"$id":""}`), All: true})
	if err != nil {
		return operation{}, err
	}
	result := func(context.Context, *record.Result) (any, error) { return &resultList[pointStatus]{}, nil }
	return operation{record: q, resource: resourceOf(q), result: result}, nil
}

// decodeTxPoints decodes the "items" field of an operation. It fails at the first invalid item.
func decodeTxPoints(in txInput, l *limits) ([]record.VectorPut, error) {
	decode := func(v jsontext.Value) (record.VectorPut, error) {
		p, err := decodeFullPoint(v, "an item", in.vectors, l)
		return p.record(), cmp.Or(err, p.err())
	}
	items, err := wire.DecodeList(wire.Lookup(in.object, "items"), "items", wire.Limit{Max: maxTxPoints}, decode)
	if f, ok := errors.AsType[*fault.Error](err); ok && f.HasOperation {
		return nil, record.InItem(f, f.Operation)
	}
	if total := in.points + len(items); total > maxTxPoints {
		return nil, fault.New(fault.InvalidArgument,
			"too many items: %d in the batches of this transaction, at most %d are allowed", total, maxTxPoints)
	}
	return items, err
}

func (h *pointHandlers) txUpdate(in txInput) (operation, error) {
	p, err := decodeUpdate(in.object, "an operation", in.vectors, h.limits)
	if err != nil {
		return operation{}, err
	}
	collection, err := in.collection(h.limits)
	if err != nil {
		return operation{}, err
	}
	return h.writeOperation(new(p.update(collection, h.limits)), collection), p.err()
}

// writeOperation returns a transaction operation for rec, which writes a point in collection.
func (h *pointHandlers) writeOperation(rec node.Operation, collection []byte) operation {
	return operation{
		record:   rec,
		resource: access.Vectors(string(collection)),
		result: func(context.Context, *record.Result) (any, error) {
			h.ops.Inc()
			return okResult{true}, nil
		},
	}
}

func (h *pointHandlers) txDelete(in txInput) (operation, error) {
	id, err := wire.LookupText(in.object, "id")
	if err != nil {
		return operation{}, err
	}
	collection, err := in.collection(h.limits)
	if err != nil {
		return operation{}, err
	}
	return operation{
		record:   &record.VectorDelete{Collection: collection, ID: id},
		resource: access.Vectors(string(collection)),
		result: func(_ context.Context, res *record.Result) (any, error) {
			h.ops.Inc()
			return deleteResult{res.Deleted}, nil
		},
	}, h.limits.checkID(string(id))
}

func (h *pointHandlers) txDeleteMatching(in txInput) (operation, error) {
	return decodeTxMatching(in, record.Vectors, h.limits, h.ops)
}
