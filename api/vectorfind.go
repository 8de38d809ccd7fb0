package api

import (
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/vector"
)

type pointFindBody struct {
	filterMembers
	Limit         wire.OptionalUint `json:"limit"`
	After         wire.OptionalText `json:"after"`
	Count         wire.OptionalBool `json:"count"`
	IncludeVector wire.OptionalBool `json:"include_vector"`
}

type pointPage struct {
	Points []*pointResult `json:"points"`
	Next   string         `json:"next,omitzero"`
	Count  *int           `json:"count,omitzero"`
}

// find sends a page of the points that match a filter, in byte order of their ids.
func (h *pointHandlers) find(w *response, r *request) error {
	q, err := readPointFind(r, h.limits)
	if err != nil {
		return err
	}
	found, offset, err := h.store.Find(r.deadline(), r.collection, q, r.level)
	if err != nil {
		return err
	}
	page := &pointPage{Points: make([]*pointResult, len(found.Points))}
	for i := range found.Points {
		page.Points[i] = newPointResult(&found.Points[i])
	}
	if found.More {
		page.Next = found.Points[len(found.Points)-1].ID
	}
	if q.Count {
		page.Count = &found.Count
	}
	return w.replyChunked(offset, page)
}

func readPointFind(r *request, l *limits) (q *vector.FindQuery, err error) {
	var where compactFilter
	body := pointFindBody{filterMembers: where.members()}
	if err := r.decodeJSON(&body); err != nil {
		return nil, err
	}
	q = &vector.FindQuery{After: string(body.After), Count: bool(body.Count), WithVectors: bool(body.IncludeVector)}
	if q.Limit, err = pageSize(body.Limit, l); err != nil {
		return nil, err
	}
	// The "after" field may be as long as the larger of MAX_ID_LEN and MAX_KEY_LEN. Checking only MAX_KEY_LEN
	// could reject a valid id.
	if len(q.After) > l.id.Max {
		if err := l.key.CheckLength("after", len(q.After)); err != nil {
			return nil, err
		}
	}
	// Treat {} as no filter at all. If it were evaluated as a filter, it would exclude the points that have
	// no metadata.
	if string(where) == "{}" {
		return q, nil
	}
	q.Filter, err = where.parse("filter", l, r.newQuota())
	return q, err
}
