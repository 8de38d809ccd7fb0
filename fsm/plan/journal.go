package plan

import (
	"bytes"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// The journal keeps the changes of the last journalAge milliseconds, up to a size of journalBytes. Changing
// either limit changes the results of existing log entries.
const (
	journalAge   = 10_000
	journalBytes = 2 << 20
	// pageOverhead is the memory of a page without its items.
	pageOverhead = 64
)

// journal lists the ids of recently written documents and vector points. The event log cannot be used
// instead, because each node decides for itself how many events to retain.
type journal struct {
	from  uint64 // the journal contains all writes after this offset
	pages []page // oldest first
	bytes int
}

// page lists the items that one log entry has written. It is immutable.
type page struct {
	offset uint64 // the store's offset after the entry
	time   int64
	items  []byte // the encoded model, collection and id of each item
}

// add appends p unless it is empty. It then evicts the oldest pages until the journal is within its size
// limit and, as of p.time, its age limit.
func (j *journal) add(p page) {
	if len(p.items) > 0 {
		j.pages = append(j.pages, p)
		j.bytes += pageOverhead + len(p.items)
	}
	for len(j.pages) > 0 && (j.bytes > journalBytes || j.pages[0].time < p.time-journalAge) {
		j.from = j.pages[0].offset
		j.bytes -= pageOverhead + len(j.pages[0].items)
		j.pages[0] = page{}
		j.pages = j.pages[1:]
	}
}

// collect adds the items that were written after the given offset to the given set of changes. It returns
// the number of journal items that it has read.
func (j *journal) collect(changed changes, after uint64) (read int) {
	for i := len(j.pages) - 1; i >= 0 && j.pages[i].offset > after; i-- {
		read += collectItems(changed, j.pages[i].items)
	}
	return read
}

func collectItems(changed changes, items []byte) (read int) {
	for r := record.NewReader(items); r.Len() > 0 && !r.Failed(); read++ {
		changed.add(record.Model(r.Byte("model")), r.Bytes("collection"), r.Bytes("id"))
	}
	return read
}

// appendItems appends the items that events refer to, in the encoding of page.items. It omits deletions,
// because a search notices by itself that an item is gone. Including any other event is harmless: the item
// is merely examined again.
func appendItems(dst []byte, events []record.Event) []byte {
	for i := range events {
		e := &events[i]
		model, collection, id := itemOf(e)
		if len(id) > 0 && e.Type != record.StateDeleted && e.Type != record.VectorDeleted {
			dst = record.AppendBytes(record.AppendBytes(append(dst, byte(model)), collection), id)
		}
	}
	return dst
}

// itemOf returns the document or the point that an event is about; the id is empty if there is none.
func itemOf(e *record.Event) (model record.Model, collection, id []byte) {
	if name, ok := bytes.CutPrefix(e.Key, []byte(record.DocumentPrefix)); ok {
		collection, id, _ = bytes.Cut(name, []byte(":"))
		return record.Documents, collection, id
	}
	return record.Vectors, e.Collection, e.ID
}
