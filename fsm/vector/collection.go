package vector

import (
	"fmt"
	"sync/atomic"

	"github.com/tidwall/btree"

	"github.com/kissvdb/kissvdb/fsm/cache"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// collection holds the immutable properties of a collection and its current data.
type collection struct {
	name        string
	key         []byte // the name, for events
	dim         int
	metric      record.Metric
	incarnation uint64 // offset of the event that created it
	createdMS   int64
	path        string     // of its directory; empty = in memory
	directory   *directory // nil = in memory
	cfg         *Config    // of the store

	stagedStats stats // after the records of the current entry; used by the writer
	stats       stats // published
	data        atomic.Pointer[data]
	deadlines   *btree.BTreeG[deadline] // of the published points
	earliest    uint64                  // earliest of deadlines; 0 = none
	maintenance maintenance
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

// data is the rows of a collection and their indexes. A vacuum replaces it; readers may
// continue to use the old one.
type data struct {
	table                     // including staged rows; used by the writer
	checked int               // number of chunks that evictFull has checked
	ids     map[string]uint32 // published: the live row of each point
	changed map[string]change // staged changes of ids

	published  table  // for readers
	bytes      int64  // of the file, published
	records    uint64 // in the file, published
	index      atomic.Pointer[index]
	metadata   *metadataIndex
	graphs     []graphFile // files of the graphs in index; guarded by maintenance.job
	saved      int         // nodes in the first of them; guarded by maintenance.job
	reloadSlab slab        // for vectors that are loaded into memory again; used by the maintainer
}

// change is a staged entry of data.ids.
type change struct {
	row  uint32
	live bool
}

// maxChangedKept limits the map of staged changes that a collection retains between entries.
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

// latest returns the live row of a point, including changes by earlier records of the
// entry.
func (d *data) latest(id []byte) (row uint32, ok bool) {
	if len(d.changed) > 0 {
		if c, ok := d.changed[string(id)]; ok {
			return c.row, c.live
		}
	}
	row, ok = d.ids[string(id)]
	return row, ok
}

// old describes what a change replaces: the point in row, if it exists.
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
	row, _ := d.add(p, vector, expiresAt, from) // the values of a record are finite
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

// commit makes the staged changes visible. The caller excludes readers.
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

// reader returns the collection at offset, without the points that have expired at now.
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
		// The graphs were loaded before the log was replayed to all their rows.
		r.index = &index{}
	}
	return r
}

// Info describes the collection. Its cost is linear in the number of unindexed rows. Within a
// scope it counts the points in it, and omits everything that depends on the others.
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

// countWithoutGraph describes the live rows that are in no graph.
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
