package api

import (
	"context"
	"strings"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// streamWindow restricts a live view to the first N documents in a sort order, where N is the "limit"
// parameter. These documents are called the window.
type streamWindow struct {
	sort  *filter.Sort // the sort order, or nil to sort by id
	limit int
	rows  *node.Window // the documents in the window, rebuilt with each snapshot
}

// parseWindow sets s.window if the request uses the "sort" or "limit" parameter to restrict a live view to
// its first documents.
func (s *stream) parseWindow(r *request, l *limits) error {
	order, sorted := r.query.get("sort")
	limit, err := r.query.optionalUint("limit")
	if _, limited := r.query.get("limit"); !sorted && (!limited || !s.live) {
		if limited {
			// For compatibility, a stream that is not a live view ignores the "limit" parameter instead of
			// rejecting it.
			r.names.ignore("limit")
		}
		return nil
	}
	switch {
	case err != nil:
		return err
	case !s.live || s.filter.Collection() == "":
		return fault.New(fault.InvalidArgument,
			"sort and limit select the first documents of a live view: they need snapshot=1 and collection")
	case !limit.Set:
		return fault.New(fault.InvalidArgument, "sort needs limit, the number of documents in the view")
	case limit.Value == 0 || limit.Value > uint64(l.findDocs):
		return fault.New(fault.InvalidArgument,
			"limit must be from 1 to %d (MAX_DOC_FIND), not %d", l.findDocs, limit.Value)
	}
	for _, name := range []string{"types", "key_prefix", "prefix", "tables"} {
		if _, given := r.query.get(name); given {
			return fault.New(fault.InvalidArgument,
				"a view with limit takes no %s: select its documents with filter", name)
		}
	}
	s.window = &streamWindow{limit: int(limit.Value)}
	if sorted {
		if s.window.sort, err = parseSortParam(order); err != nil {
			return err
		}
	}
	if err := s.bearer.checkRead(access.Documents(s.filter.Collection())); err != nil {
		return err
	}
	snapshot, err := s.snapshot(r.Context())
	if err != nil {
		return err
	}
	if snapshot.HasOnlyVectors(r.Context()) {
		return fault.New(fault.InvalidArgument,
			"sort and limit are for documents, and %s has only vectors", s.filter.Collection())
	}
	return nil
}

// parseSortParam parses the sort parameter: field paths separated by commas, or a JSON array as in a find
// request.
func parseSortParam(text string) (*filter.Sort, error) {
	paths := strings.Split(text, ",")
	for i := range paths {
		paths[i] = strings.TrimSpace(paths[i])
	}
	if strings.HasPrefix(paths[0], "[") || strings.HasPrefix(paths[0], `"`) {
		v, err := wire.Parse([]byte(text))
		if err == nil {
			paths, err = wire.DecodeStrings(v)
		}
		if err != nil {
			return nil, fault.New(fault.InvalidArgument,
				"sort must be paths separated by commas, or a JSON array of them, not %s", wire.Clip(text))
		}
	}
	for _, path := range paths {
		if strings.TrimPrefix(path, "-") == filter.ByScore[1:] {
			return nil, fault.New(fault.InvalidArgument, "a live view cannot sort by $score")
		}
	}
	return filter.ParseSort(paths)
}

// sendWindow sends the snapshot of a live view that is sorted or limited to its first documents.
func (s *stream) sendWindow(ctx context.Context) error {
	snapshot, err := s.snapshot(ctx)
	if err != nil {
		return err
	}
	rows, all, err := snapshot.Window(ctx, s.window.limit)
	if err != nil {
		return err
	}
	s.window.rows = rows
	s.catchingUp = false
	s.seek(all.Offset)
	return s.sendGroup(appendEvent(nil, "snapshot", offsetData{all.Offset}, "id:"), all,
		appendEvent(nil, "caught_up", caughtUpData{all.Offset}, idField(all.Offset)))
}

// advanceWindow applies a batch of events to the documents of a sorted or limited live view, and sends the
// resulting changes.
func (s *stream) advanceWindow(batch event.Batch) error {
	// The caller's context ends when the next heartbeat is due. That must not interrupt Advance, so use the
	// context of the whole stream.
	group, err := s.window.rows.Advance(s.out.ctx, batch)
	if offset := s.window.rows.Offset(); offset > batch.Last {
		// Advance has queried the store to replace documents that left the view. The query saw writes that are
		// newer than this batch, so skip the events of those writes.
		s.seek(offset)
	}
	if err != nil || group == nil {
		return err
	}
	return s.sendGroup(nil, group, appendProgress(nil, group.Offset))
}

// sendGroup sends the deletions and updates in g, enclosed by two events that are already encoded: "first"
// precedes them and "last" follows them.
func (s *stream) sendGroup(first []byte, g *node.Group, last []byte) error {
	defer s.out.w.keepPending(groupBytes(g))()
	pooled := frameBuffers.Get().(*[frameBuffer]byte)
	defer frameBuffers.Put(pooled)
	buf := append(pooled[:0], first...)
	var err error
	for _, e := range g.Deleted {
		if buf, err = s.writeIfFull(e.AppendItem(buf), pooled); err != nil {
			return err
		}
	}
	for _, e := range g.Updated {
		if buf, err = s.writeIfFull(e.AppendItemAt(buf, e.Position), pooled); err != nil {
			return err
		}
	}
	return s.out.flush(append(buf, last...))
}

// groupBytes returns the approximate memory that g keeps in use. Documents that g shares with the store count too,
// because they may be overwritten at any time.
func groupBytes(g *node.Group) int64 {
	const perEvent = 512
	size := int64(len(g.Deleted)+len(g.Updated)) * perEvent
	for _, e := range g.Updated {
		size += int64(len(e.Value))
	}
	return size
}
