package vector

import (
	"errors"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/vector/hnsw"
)

// The nodes of dead rows stay in a graph until it is rebuilt. Searches use the old graph during a rebuild,
// so the rebuild is postponed while there is not enough memory for both graphs. If memory runs out
// entirely, the collection drops its graphs and is indexed again from scratch.
const (
	// A graph is rebuilt when 1/deadShare of its nodes are dead.
	deadShare = 4
	// When memory has run out, graphs are dropped if 1/dropShare of their nodes are dead.
	dropShare = 16
)

// SetHeadroom sets how many more bytes of memory the graphs may use. Initially there is no
// limit.
func (s *Store) SetHeadroom(bytes int64) {
	if before := s.headroom.Swap(bytes); bytes <= 0 || bytes-bytes/8 > before {
		s.maintainer.wake()
	}
}

// planRebuild returns a plan to rebuild a graph that has many dead nodes. It returns nil if there is no
// such graph, or not enough memory to rebuild it.
func (k *maintainer) planRebuild(r *Reader) *plan {
	for slot, g := range r.index.graphs {
		dead := r.deadNodes(g)
		if dead == 0 || dead*deadShare < g.Len() || g.Bytes()/int64(g.Len())*int64(g.Len()-dead) > k.s.headroom.Load() {
			continue
		}
		rows := make([]uint32, g.Len())
		for node := range rows {
			rows[node] = g.Row(uint32(node))
		}
		return &plan{graph: slot, rows: slices.DeleteFunc(append(rows, g.Outliers()...), r.isTombstone)}
	}
	return nil
}

// isTombstone reports whether the row of a node is dead, or was removed by a vacuum.
func (r *Reader) isTombstone(row uint32) bool { return row == hnsw.None || !r.alive(row) }

func (r *Reader) deadNodes(g *hnsw.Graph) (dead int) {
	for node := range uint32(g.Len()) {
		if r.isTombstone(g.Row(node)) {
			dead++
		}
	}
	return dead
}

// mustDropGraphs reports whether memory has run out while the graphs have many dead nodes.
func (k *maintainer) mustDropGraphs(r *Reader) bool {
	if k.s.headroom.Load() > 0 || r.index.covered > r.rows {
		return false
	}
	nodes, dead := 0, 0
	for _, g := range r.index.graphs {
		nodes, dead = nodes+g.Len(), dead+r.deadNodes(g)
	}
	return dead > 0 && dead*dropShare >= nodes
}

// dropGraphs removes the graphs of a collection to free their memory. The caller must hold maintenance.job.
//
// The caller must vacuum the collection afterwards. Otherwise the maintainer would quantize all rows again,
// including the dead rows. Dropping the graphs cannot wait until after the vacuum, because the node refuses
// writes until memory has been freed.
func (k *maintainer) dropGraphs(c *collection) error {
	k.s.log.Warn("no memory to rebuild the index beside the old one: searches are slow until it is rebuilt; "+
		"raise GOMEMLIMIT or the limit of the container",
		"collection", c.name)
	d := c.data.Load()
	d.change(func(old index) index { return index{quantizer: old.quantizer} })
	files := d.graphs
	for _, f := range files {
		c.maintenance.droppedGraph = max(c.maintenance.droppedGraph, f.number())
	}
	d.graphs, d.saved = nil, 0
	if c.path == "" {
		return nil
	}
	if err := k.saveManifest(c, d); err != nil {
		return err
	}
	return k.withDirectory(c, func() (err error) {
		for _, f := range files {
			err = errors.Join(err, c.directory.remove(f.Name))
		}
		return err
	})
}
