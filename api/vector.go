package api

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// collectionHandlers serves the routes that manage vector collections.
type collectionHandlers struct {
	store  *node.Vectors
	limits *limits
	ops    prometheus.Counter
}

type createBody struct {
	Dim    wire.OptionalUint `json:"dim"`
	Metric wire.Text         `json:"metric"`
}

func (h *collectionHandlers) create(w *response, r *request) error {
	var body createBody
	if err := r.decodeJSON(&body); err != nil {
		return err
	}
	dim := body.Dim.Value
	metric, ok := record.ParseMetric(string(body.Metric))
	switch {
	case !body.Dim.Set:
		return wire.ErrMissing("dim")
	case body.Metric == nil:
		return wire.ErrMissing("metric")
	case !ok:
		return wire.Unprocessable("metric must be cosine, dot or euclidean, not %q", wire.Clip(body.Metric))
	case dim == 0 || dim > uint64(h.limits.vectorDim):
		return fault.New(fault.InvalidArgument, "invalid dim: %d, it must be from 1 to %d", dim, h.limits.vectorDim)
	}
	create := record.VectorCreate{Collection: []byte(r.collection), Dim: dim, Metric: metric}
	res, err := h.store.Create(r.deadline(), create, &r.write)
	if err != nil {
		return err
	}
	h.ops.Inc()
	return w.reply(res.Offset, &collectionSpec{r.collection, int(dim), metric.String()})
}

func (h *collectionHandlers) drop(w *response, r *request) error {
	if err := r.refuseBody(); err != nil {
		return err
	}
	res, err := h.store.Drop(r.deadline(), record.VectorDrop{Collection: []byte(r.collection)}, &r.write)
	audit(w, r, err, "drop_collection", "vector/"+r.collection)
	if err != nil {
		return err
	}
	return w.reply(res.Offset, deleteResult{true})
}

func (h *collectionHandlers) vacuum(w *response, r *request) error {
	reclaimed, res, err := h.store.Vacuum(r.deadline(), r.collection, &r.write)
	if err != nil {
		return err
	}
	return w.reply(res.Offset, struct {
		okResult
		Reclaimed int64 `json:"reclaimed_bytes"`
	}{okResult{true}, reclaimed})
}

func (h *collectionHandlers) get(w *response, r *request) error {
	c, offset, err := h.store.Describe(r.readDeadline(), r.collection, r.level)
	if err != nil {
		return err
	}
	return w.reply(offset, &describedCollection{
		collectionSpec: specOf(&c), Count: c.Live, CreatedAt: c.CreatedMS, UpdatedAt: c.UpdatedMS,
		Segments: c.Segments, Deleted: c.Deleted, indexState: indexStateOf(&c),
	})
}

func (h *collectionHandlers) list(w *response, r *request) error {
	all, offset, err := h.store.List(r.readDeadline(), r.level)
	if err != nil {
		return err
	}
	var list collectionList[listedCollection]
	for _, c := range all {
		if r.bearer.mayRead(access.Vectors(c.Name)) {
			list.Collections = append(list.Collections, listedCollection{
				collectionSpec: specOf(&c),
				Live:           c.Live, Records: c.Records, Upserts: c.Upserts, Deleted: c.Deleted,
				FileLen: c.FileBytes, Segments: c.Segments,
				Offset: c.Offset, CreatedAt: c.CreatedMS, UpdatedAt: c.UpdatedMS,
				indexState: indexStateOf(&c),
			})
		}
	}
	return w.replyChunked(offset, &list)
}

// collectionSpec holds the properties that are fixed when a collection is created.
type collectionSpec struct {
	Name   string `json:"collection"`
	Dim    int    `json:"dim"`
	Metric string `json:"metric"`
}

func specOf(c *vector.Info) collectionSpec { return collectionSpec{c.Name, c.Dim, c.Metric.String()} }

// indexState reports how many points of a collection are not in a graph index, and how much memory the
// collection uses.
type indexState struct {
	Unindexed     uint64 `json:"unindexed"`
	Scanned       uint64 `json:"scanned"`
	ScannedReason string `json:"scanned_reason,omitzero"`
	Memory        int64  `json:"memory"`
}

func indexStateOf(c *vector.Info) indexState {
	return indexState{c.Unindexed, c.Scanned, c.ScannedReason, c.Memory}
}

// describedCollection is the response of GET /v1/vector/{collection}.
type describedCollection struct {
	collectionSpec
	Count     uint64 `json:"count"`
	CreatedAt int64  `json:"created_at_ms"`
	UpdatedAt int64  `json:"updated_at_ms"`
	Segments  int    `json:"segments"`
	Deleted   uint64 `json:"deleted"`
	indexState
}

// listedCollection is one collection in the response of GET /v1/vector.
type listedCollection struct {
	collectionSpec
	Live      uint64 `json:"live_count"`
	Records   uint64 `json:"total_records"`
	Upserts   uint64 `json:"upsert_count"`
	FileLen   int64  `json:"file_len"`
	Offset    uint64 `json:"applied_offset"`
	CreatedAt int64  `json:"created_at_ms"`
	UpdatedAt int64  `json:"updated_at_ms"`
	Segments  int    `json:"segments"`
	Deleted   uint64 `json:"deleted_count"`
	indexState
}
