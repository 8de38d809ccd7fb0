package api

import (
	"bytes"
	"net/http"
	"slices"
	"strconv"

	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

const defaultFindLimit = 20

// find is the body of a find.
type find struct {
	doc.Query
	fields  *filter.Fields // nil = whole documents
	count   bool
	byScore bool // sort by score, which needs the filter
}

func (s *Server) findDocs(rw *response, r *http.Request) error {
	collection, err := s.collection(rw, r)
	if err != nil {
		return err
	}
	_, level, err := s.readQuery(rw, r)
	if err != nil {
		return err
	}
	body, err := rw.readJSON(r)
	if err != nil {
		return err
	}
	ask, err := s.decodeFind(body)
	if err != nil {
		return err
	}
	ctx, cancel := s.deadline(r)
	defer cancel()
	found, err := s.node.Docs.Find(ctx, collection, &ask.Query, ask.count, level)
	if err != nil {
		return err
	}
	rw.setOffset(found.Offset)
	return rw.sendDocs(ask, &found)
}

// sendDocs sends a page of documents.
func (rw *response) sendDocs(ask *find, found *node.Found) error {
	rw.out = append(rw.out[:0], `{"documents":[`...)
	for i, item := range found.Items {
		if i > 0 {
			rw.out = append(rw.out, ',')
		}
		_, id, _ := record.SplitDocumentKey(item.Key())
		rw.out = append(appendString(append(rw.out, `{"id":`...), id), `,"doc":`...)
		if ask.fields == nil {
			rw.out = append(rw.out, item.Value()...)
		} else {
			rw.out = ask.fields.Append(rw.out, item.Value())
		}
		rw.out = strconv.AppendUint(append(rw.out, `,"revision":`...), item.Revision, 10)
		rw.out = append(appendExpiry(rw.out, item.ExpiresAt), '}')
		if err := rw.writeLong(); err != nil {
			return err
		}
	}
	rw.out = append(rw.out, ']')
	if ask.count {
		rw.out = strconv.AppendInt(append(rw.out, `,"count":`...), int64(found.Count), 10)
	}
	if found.More {
		rw.out = appendString(append(rw.out, `,"next":`...), ask.Next(found.Items[len(found.Items)-1]))
	}
	rw.out = append(rw.out, '}')
	return rw.finishJSON()
}

// decodeFind decodes and checks the body of a find.
func (s *Server) decodeFind(body []byte) (*find, error) {
	obj, err := object(body, "the body")
	if err != nil {
		return nil, err
	}
	var (
		ask     find
		filters []byte
		limit   record.Optional
	)
	for obj.next() {
		name := obj.member()
		v := obj.value()
		switch string(name) {
		case "filter", "filters":
			err = decodeFilter(&filters, v)
		case "limit":
			limit, err = v.optionalUint("limit")
		default:
			err = ask.decodeOption(name, v)
		}
		if err != nil {
			return nil, err
		}
	}
	if !limit.Set {
		limit.Value = uint64(min(defaultFindLimit, s.cfg.MaxDocFind))
	}
	if limit.Value == 0 {
		return nil, fault.New(fault.InvalidArgument, "limit must be at least 1")
	}
	ask.Limit = int(min(limit.Value, uint64(s.cfg.MaxDocFind)))
	if ask.Sort == nil && !ask.byScore {
		if err := checkLength("after", len(ask.After), s.cfg.MaxKeyLen, "MAX_KEY_LEN"); err != nil {
			return nil, err
		}
	}
	if ask.Filter, err = s.newFilter("filter", filters); err == nil && ask.byScore {
		ask.Sort, err = filter.SortByScore(ask.Filter)
	}
	return &ask, err
}

// decodeOption decodes an optional member.
func (ask *find) decodeOption(name []byte, v value) error {
	if v.isNull() {
		return nil
	}
	var (
		err   error
		text  []byte
		names []string
	)
	switch string(name) {
	case "after":
		text, err = v.text("after")
		ask.After = string(text)
	case "count":
		ask.count, err = v.optionalBool("count", false)
	case "sort":
		names, err = v.texts("sort")
		if ask.byScore = slices.Equal(names, []string{filter.ByScore}); err == nil && !ask.byScore {
			ask.Sort, err = filter.ParseSort(names)
		}
	case "fields":
		if names, err = v.texts("fields"); err == nil {
			ask.fields, err = filter.ParseFields(names)
		}
	}
	return err
}

// decodeFilter decodes a filter into compact. null means no filter. The member has two
// names; both may be used with the same value.
func decodeFilter(compact *[]byte, v value) error {
	switch {
	case v.isNull():
		return nil
	case v.depth > maxDepth:
		return unprocessable("filters are nested %d deep, at most %d is allowed", v.depth, maxDepth)
	case v.raw[0] != '{':
		return fault.New(fault.InvalidArgument, "filter must be an object, not %s", clip(v.raw))
	}
	again := v.compact()
	if *compact != nil && !bytes.Equal(*compact, again) {
		return fault.New(fault.InvalidArgument, "the filter is given twice, and the two say different things")
	}
	*compact = again
	return nil
}

// newFilter parses a filter; nil if there is none.
func (s *Server) newFilter(what string, compact []byte) (*filter.Filter, error) {
	if len(compact) == 0 {
		return nil, nil
	}
	if err := checkSize(what, len(compact), s.cfg.MaxJSONBytes, "MAX_JSON_BYTES"); err != nil {
		return nil, err
	}
	return filter.Parse(compact)
}
