package plan

import (
	"bytes"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// The journal keeps the changes of this many ms, in at most this many bytes. Results depend on both.
const (
	journalAge   = 10_000
	journalBytes = 2 << 20
	// pageOverhead is the memory of a page without its items.
	pageOverhead = 64
)

// journal names the documents and points that were written lately. The event log cannot serve for
// that, because each node decides how much of it to keep.
type journal struct {
	from  uint64 // it has all writes after this offset
	pages []page // oldest first
	bytes int
}

// page has the writes of one entry. It is immutable.
type page struct {
	offset uint64 // after the entry
	time   int64
	items  []byte // of each: model, collection, id
}

// add adds a page, unless it is empty, and drops those that exceed a limit at its time.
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

// collect adds the writes after an offset to changed, and returns how many it has read.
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

// appendItems appends the items of a page for events. It leaves out removals, because a search
// notices that an item is gone. Any other event, whatever its type, only causes a closer look.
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
