package api

import (
	"errors"
	"net/http"
	"strconv"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// parseFilter returns the filter of a stream.
func (s *Server) parseFilter(rw *response, q query) (event.Filter, error) {
	prefix, _, err := q.alias("key_prefix", "prefix")
	if err != nil {
		return event.Filter{}, err
	}
	if err := checkLength("key_prefix", len(prefix), s.cfg.MaxKeyLen, "MAX_KEY_LEN"); err != nil {
		return event.Filter{}, err
	}
	collection, _ := q.get("collection")
	if err := checkLength("collection", len(collection), s.cfg.MaxCollectionLen, "MAX_COLLECTION_LEN"); err != nil {
		return event.Filter{}, err
	}
	p := event.Params{Types: q.values["types"], KeyPrefix: q.values["key_prefix"], Collection: q.values["collection"], Tables: q.values["tables"]}
	if p.KeyPrefix == nil {
		p.KeyPrefix = q.values["prefix"]
	}
	if p.Content, err = s.parseContentFilter(q); err != nil {
		return event.Filter{}, err
	}
	filter, err := event.ParseFilter(p)
	if err != nil {
		return event.Filter{}, err
	}
	if err := rw.checkSelection(collection, p.Tables != nil); err != nil {
		return event.Filter{}, err
	}
	types, _ := q.get("types")
	for name := range strings.SplitSeq(types, ",") {
		name = strings.TrimSpace(name)
		if _, known := record.ParseEventType(name); name != "" && !known {
			rw.nameIgnored(name) // not an error: a newer version may know it
		}
	}
	return filter, nil
}

// parseContentFilter returns the filter on documents and metadata in compact JSON; nil if
// there is none.
func (s *Server) parseContentFilter(q query) ([]byte, error) {
	var compact []byte
	for _, name := range []string{"filter", "filters"} {
		text, given := q.get(name)
		if !given {
			continue
		}
		raw, err := parseJSON([]byte(text))
		var f *fault.Error
		if errors.As(err, &f) {
			return nil, fault.New(fault.InvalidArgument, "%s", strings.Replace(f.Message, "body", name, 1))
		}
		v := (&scanner{b: raw}).value()
		if err := decodeFilter(&compact, v); err != nil {
			return nil, err
		}
	}
	return compact, checkSize("filter", len(compact), s.cfg.MaxJSONBytes, "MAX_JSON_BYTES")
}

// streamStart is where a stream begins.
type streamStart struct {
	after  uint64
	now    bool // after the newest event
	oldest bool // at the oldest event

	snapshot bool // with a snapshot
}

// parseStart returns the position from Last-Event-ID, or lastEventId for clients that
// cannot set headers, or since. An id that is not a number is ignored: browsers resend
// the last id that any server has sent, and could not recover from an error.
//
// A live stream resumes from an id too, and otherwise starts with a snapshot.
func parseStart(r *http.Request, q query, live bool) (streamStart, error) {
	since, given := q.get("since")
	from := streamStart{snapshot: live}
	switch {
	case live && given:
		return streamStart{}, fault.New(fault.InvalidArgument, "a stream with snapshot=1 has no since: it starts with everything that there is")
	case since == "now":
		from.now = true
	case since == "oldest":
		from.oldest = true
	case given:
		after, err := parseUint("since", since)
		if err != nil {
			return streamStart{}, fault.New(fault.InvalidArgument, "since must be an offset, now or oldest, not %q", clip([]byte(since)))
		}
		from.after = after
	}
	inQuery, _ := q.get("lastEventId")
	for _, last := range []string{r.Header.Get("Last-Event-ID"), inQuery} {
		if id, err := strconv.ParseUint(last, 10, 64); err == nil {
			return streamStart{after: id}, nil
		}
	}
	return from, nil
}
