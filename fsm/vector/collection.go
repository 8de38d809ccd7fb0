package vector

import (
	"fmt"
	"sync/atomic"

	"github.com/kissvdb/kissvdb/fsm/cache"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/tree"
)

// collection holds the immutable properties of a collection and its current data.
type collection struct {
	name        string
	key         []byte // name as a byte slice, for use in events
	dim         int
	metric      record.Metric
	incarnation uint64 // offset of the event that created the collection
	createdMS   int64
	path        string     // the directory path, or empty for an in-memory store
	directory   *directory // nil for an in-memory store
	cfg         *Config    // the store's configuration

	// stagedStats includes the uncommitted changes of the current log entry. Only the writer uses it.
	stagedStats stats
	// stats holds the committed counters, which readers see.
	stats stats
	data  atomic.Pointer[data]
	// deadlines holds the expiry times of the committed points.
	deadlines tree.Set[deadline]
	// earliest is the earliest time in deadlines, or zero if no point expires.
	earliest    uint64
	maintenance maintenance
	// settled is the collection's part of Store.settled, which is zero while it is active.
	settled usage
}

func (s *Store) newCollection(
	name string, dim int, metric record.Metric, incarnation uint64, createdMS int64,
) *collection {
	dir := s.dirOf(name)
	c := &collection{
		name: name, key: []byte(name), dim: dim, metric: metric,
		incarnation: incarnation, createdMS: createdMS, path: dir, deadlines: newDeadlines(), cfg: &s.cfg,
	}
	if dir != "" {
		c.directory = &directory{path: dir}
	}
	c.maintenance.init()
	return c
}

// stats are counters that are the same on every node.
type stats struct {
	live      uint64
	upserts   uint64
	newest    uint64 // offset of the newest event
	updatedMS int64
}

// data holds the rows of a collection and their indexes. A vacuum replaces it as a whole, while existing
// readers continue to use the old data.
type data struct {
	// table includes the staged rows. Only the writer uses it.
	table
	// checked is the number of leading chunks that evictFull has already considered for eviction.
	checked int
	// ids maps the id of each committed point to its live row.
	ids map[string]uint32
	// changed holds the uncommitted changes to the map data.ids.
	changed map[string]change

	// published is the table as of the last commit, which readers see.
	published table
	// bytes is the size of the file as of the last commit.
	bytes int64
	// records is the number of frames in the file as of the last commit.
	records  uint64
	index    atomic.Pointer[index]
	metadata *metadataIndex
	// graphs lists the files that store the graphs of data.index. It is guarded by maintenance.job.
	graphs []graphFile
	// saved is the number of nodes in the first graph file. It is guarded by maintenance.job.
	saved int
	// reloadSlab provides memory for evicted vectors that are loaded again. Only the maintainer uses it.
	reloadSlab slab
}

// change is a staged entry of data.ids.
type change struct {
	row  uint32
	live bool
}

// maxChangedKept is the size up to which the map data.changed is reused for the next log entry. A larger
// map is dropped to free its memory.
const maxChangedKept = 8

func newData(dim int, metric record.Metric, f *file, c *cache.Cache) *data {
	d := &data{
		table: newTable(dim, metric, f),
		ids:   map[string]uint32{}, changed: map[string]change{},
		metadata: &metadataIndex{Index: filter.Index{Cache: c}},
	}
	d.publish()
	d.index.Store(&index{})
	return d
}

// latest returns the live row of the point with the given id, taking the staged changes of the current log
// entry into account.
func (d *data) latest(id []byte) (row uint32, ok bool) {
	if len(d.changed) > 0 {
		if c, ok := d.changed[string(id)]; ok {
			return c.row, c.live
		}
	}
	row, ok = d.ids[string(id)]
	return row, ok
}

// old returns the previous value to attach to an event: the metadata in row if exists is true, and
// otherwise a record.Old that says that there was no point.
func (d *data) old(row uint32, exists bool) record.Old {
	if !exists {
		return record.Old{Known: true}
	}
	return record.Old{Known: true, Found: true, JSON: d.point(row).meta}
}

// put stages a point and marks its old row as dead.
func (d *data) put(offset uint64, id, meta, vector []byte, expiresAt uint64) {
	from := d.file.append(&frame{
		kind: framePut, offset: offset, id: id, meta: meta, vector: vector, expiresAt: expiresAt,
	})
	old, existed := d.latest(id)
	p := newPoint(id, meta)
	// The returned norm would reveal non-finite values. It is ignored, because the vector in a record is
	// always finite.
	row, _ := d.add(p, vector, expiresAt, from)
	d.changed[p.id] = change{row: row, live: true}
	if existed {
		d.markDead(old, offset)
	}
}

// remove stages the deletion of the point in row.
func (d *data) remove(offset uint64, row uint32) {
	id := d.point(row).id
	d.file.append(&frame{kind: frameDelete, offset: offset, id: []byte(id)})
	d.changed[id] = change{}
	d.markDead(row, offset)
}

// commit makes the staged changes visible. The caller must lock out readers.
func (d *data) commit() {
	for id, c := range d.changed {
		if c.live {
			d.ids[id] = c.row
		} else {
			delete(d.ids, id)
		}
	}
	if len(d.changed) > maxChangedKept {
		d.changed = map[string]change{}
	}
	clear(d.changed)
	d.publish()
}

// publish makes the current rows visible.
func (d *data) publish() {
	d.published, d.bytes, d.records = d.table, d.file.size, d.file.records
}

// reader returns a view of the collection at offset that hides the points that have expired by now.
func (c *collection) reader(offset uint64, now int64) *Reader {
	d := c.data.Load()
	r := &Reader{
		table: d.published, stats: c.stats, collection: c, name: c.name, offset: offset,
		bytes: d.bytes, records: d.records, index: d.index.Load(), metadata: d.metadata,
	}
	if c.earliest != 0 && c.earliest <= uint64(max(now, 0)) {
		r.now = uint64(now)
	}
	if r.index.covered > r.rows {
		// The graphs were loaded from disk and refer to rows that log replay has not restored yet, so they
		// cannot be used for now.
		r.index = &index{}
	}
	return r
}

// Info describes the collection. Its cost is linear in the number of unindexed rows. If the reader is
// limited to a scope, Info counts only the points in that scope and omits all figures that depend on other
// points.
func (r *Reader) Info() Info {
	if r.where != nil {
		created := r.collection.createdMS
		info := Info{
			Name: r.name, Dim: r.dim, Metric: r.metric,
			CreatedMS: created, UpdatedMS: created, Offset: r.collection.incarnation,
		}
		for range r.Metadata() {
			info.Live++
		}
		info.Records, info.Upserts = info.Live, info.Live
		return info
	}
	info := Info{
		Name: r.name, Dim: r.dim, Metric: r.metric,
		CreatedMS: r.collection.createdMS, UpdatedMS: r.updatedMS,
		Live: r.live, Records: r.records, Upserts: r.upserts, Offset: r.newest,
		Deleted:   uint64(r.rows) - r.live,
		Segments:  len(r.index.graphs),
		FileBytes: r.bytes,
	}
	r.countWithoutGraph(&info)
	if info.Unindexed+info.Scanned > 0 {
		info.Segments++
	}
	for _, g := range r.index.graphs {
		info.IndexBytes += g.Bytes()
	}
	info.Memory = r.memory() + info.IndexBytes
	info.Builds, info.BuildSeconds = r.collection.maintenance.buildStats()
	return info
}

// countWithoutGraph counts the live rows that are in no graph, and sets info.Unindexed, info.Scanned and
// info.ScannedReason.
func (r *Reader) countWithoutGraph(info *Info) {
	count := func(rows []uint32) {
		for _, row := range rows {
			if r.alive(row) {
				info.Scanned++
				info.ScannedReason = "the index cannot represent vectors with extreme values"
			}
		}
	}
	count(r.float64Only)
	for _, g := range r.index.graphs {
		count(g.Outliers())
	}
	for row := r.index.covered; row < r.rows; row++ {
		if r.indexable(row) {
			info.Unindexed++
		}
	}
	threshold, verb := r.collection.cfg.MinGraphRows, "built"
	if g := r.index.growing(); g != nil && g.Len() > 0 {
		threshold, verb = idleRows, "extended"
	}
	if info.Unindexed > 0 && info.Unindexed < uint64(threshold) {
		info.Scanned, info.Unindexed = info.Scanned+info.Unindexed, 0
		info.ScannedReason = fmt.Sprintf("an index is %s for %d vectors or more: scanning fewer is as fast",
			verb, threshold)
	}
}
