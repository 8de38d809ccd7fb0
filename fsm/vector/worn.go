package vector

import (
	"errors"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/vector/hnsw"
)

// Nodes of dead rows stay in a graph until it is rebuilt. That happens beside the old graph,
// which searches use meanwhile. Without memory for both, the old one stays for as long as
// possible. When memory runs out, the collection gives up its graphs, and gets them again like
// one that was just written.
const (
	// deadShare: a graph is rebuilt when one quarter of its nodes are dead.
	deadShare = 4
	// shedShare: without memory, graphs are given up when one sixteenth are.
	shedShare = 16
)

// SetHeadroom sets how many more bytes of memory the graphs may take. Until then there is no limit.
func (s *Store) SetHeadroom(bytes int64) {
	if before := s.spare.Swap(bytes); bytes <= 0 || bytes-bytes/8 > before {
		s.maintainer.wake()
	}
}

// planRebuild plans to replace a graph with many dead nodes; nil = there is none, or no memory.
func (k *maintainer) planRebuild(r *Reader) *plan {
	for place, g := range r.index.graphs {
		dead := r.deadNodes(g)
		if dead == 0 || dead*deadShare < g.Len() || g.Bytes()/int64(g.Len())*int64(g.Len()-dead) > k.s.spare.Load() {
			continue
		}
		rows := make([]uint32, g.Len())
		for node := range rows {
			rows[node] = g.Row(uint32(node))
		}
		return &plan{graph: place, rows: slices.DeleteFunc(append(rows, g.Outliers()...), r.gone)}
	}
	return nil
}

// gone reports whether the row of a node is dead, or was removed by a vacuum.
func (r *Reader) gone(row uint32) bool { return row == hnsw.None || !r.alive(row) }

func (r *Reader) deadNodes(g *hnsw.Graph) (dead int) {
	for node := range uint32(g.Len()) {
		if r.gone(g.Row(node)) {
			dead++
		}
	}
	return dead
}

// mustShed reports whether a collection must give up its graphs.
func (k *maintainer) mustShed(r *Reader) bool {
	if k.s.spare.Load() > 0 || r.index.covered > r.rows {
		return false
	}
	nodes, dead := 0, 0
	for _, g := range r.index.graphs {
		nodes, dead = nodes+g.Len(), dead+r.deadNodes(g)
	}
	return dead > 0 && dead*shedShare >= nodes
}

// shed removes the graphs of a collection. It is called with maintenance.job held, after a
// vacuum, because dead rows that are in no graph get codes too.
func (k *maintainer) shed(c *collection) error {
	k.s.log.Warn("no memory to rebuild the index beside the old one: searches are slow until it is rebuilt; raise GOMEMLIMIT or the limit of the container",
		"collection", c.name)
	d := c.data.Load()
	d.change(func(old index) index { return index{quantizer: old.quantizer} })
	files := d.graphs
	for _, f := range files {
		c.maintenance.shed = max(c.maintenance.shed, f.number())
	}
	if d.graphs, d.saved = nil, 0; c.dir == "" {
		return nil
	}
	if err := k.saveManifest(c, d); err != nil {
		return err
	}
	return k.withFolder(c, func() (err error) {
		for _, f := range files {
			err = errors.Join(err, c.folder.remove(f.Name))
		}
		return err
	})
}
