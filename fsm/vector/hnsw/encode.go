package hnsw

import (
	"math/rand/v2"
	"slices"
	"unsafe"

	"github.com/kissvdb/kissvdb/fsm/vector/kernel"
	"github.com/kissvdb/kissvdb/fsm/vector/sq8"
)

const (
	// sampleRows is the maximum number of rows sampled to train a quantizer.
	sampleRows = 8192
	// sampleBytes limits the memory of the training sample, but never reduces it below minSample rows.
	sampleBytes = 64 << 20
	minSample   = 1024
	// probeRows is roughly how many new rows are tested to decide whether the old quantizer suits them.
	probeRows = 1024
	// retrainGrowth is the factor by which a graph must grow for its quantizer to be retrained.
	retrainGrowth = 4
	// matureRows ends retraining due to growth: a quantizer that was trained when the graph had this many
	// nodes is kept however much the graph grows, as long as new rows fit its range.
	matureRows = 8 * sampleRows

	// maxOutOfRange is the fraction of out-of-range values in new rows above which the quantizer is
	// retrained. All values of an outlier row count as out of range. In the training sample itself, the
	// fraction is about 0.002.
	maxOutOfRange = 0.02
)

// addNodes appends nodes for rows in a random order. If a new quantizer is trained, it also adds the rows
// that the old quantizer could not represent, which might fit now.
func (b *builder) addNodes(rows []uint32) {
	g, prev := b.graph, b.prev
	g.quantizer, g.trained = prev.quantizer, prev.trained
	if b.mustTrain(rows) {
		g.quantizer = nil
		rows = slices.Concat(rows, prev.outliers)
	} else {
		g.outliers = slices.Clone(prev.outliers)
	}
	g.rows = slices.Concat(prev.rows, rows)
	added := g.rows[prev.Len():]
	b.random().Shuffle(len(added), func(i, j int) { added[i], added[j] = added[j], added[i] })
}

func (b *builder) random() *rand.Rand {
	return rand.New(rand.NewPCG(b.graph.params.Seed, uint64(b.prev.Len())))
}

// mustTrain reports whether adding the given rows requires a new quantizer. That is the case if b.prev has no
// quantizer, if the graph has grown too much since the last training, or if too many of the new values are
// out of range. Workers.KeepQuantizer prevents the replacement of an existing quantizer.
func (b *builder) mustTrain(rows []uint32) bool {
	prev := b.prev
	if prev.quantizer != nil && b.workers.KeepQuantizer {
		return false
	}
	if prev.quantizer == nil || prev.trained < matureRows && prev.Len()+len(rows) >= retrainGrowth*int(prev.trained) {
		return true
	}
	probed, outOfRange := 0., 0.
	code := make([]byte, prev.quantizer.Stride())
	for i := 0; i < len(rows); i += max(1, len(rows)/probeRows) {
		row, scale := b.states[0].read(rows[i], None)
		probed++
		if prev.quantizer.Encode(code, row, scale) {
			outOfRange += float64(prev.quantizer.OutOfRange(row, scale)) / float64(prev.params.Dim)
		} else {
			outOfRange++
		}
	}
	return outOfRange > maxOutOfRange*probed
}

// encode computes the codes of all nodes, reusing prev's codes if the quantizer is unchanged. A row that
// the quantizer cannot represent becomes an outlier, and its node's row is set to None.
func (b *builder) encode() {
	g, start := b.graph, b.prev.Len()
	if g.quantizer == nil {
		g.quantizer, g.trained, start = b.train(), uint32(g.Len()), 0
	}
	g.makeCodes(b, start)
	// Sort the nodes by row, so that vectors on disk are read sequentially.
	order := make([]uint64, 0, g.Len()-start)
	for node := start; node < g.Len(); node++ {
		order = append(order, uint64(g.rows[node])<<32|uint64(node))
	}
	slices.Sort(order)
	b.parallel(len(order), 64, func(w *worker, from, to int) {
		for _, next := range order[from:to] {
			row, node := uint32(next>>32), uint32(next)
			vector, scale := w.read(row, node)
			if !g.quantizer.Encode(g.code(node), vector, scale) && row != None {
				w.outliers = append(w.outliers, row)
				g.rows[node] = None
			}
		}
	})
	for _, w := range b.states {
		g.outliers = append(g.outliers, w.outliers...)
	}
	slices.Sort(g.outliers)
}

// train returns a quantizer for the nodes.
func (b *builder) train() *sq8.Quantizer {
	p, count := b.graph.params, b.graph.Len()
	width := padded(p.Dim)
	if count == 0 {
		zeros := make([]float32, width)
		return sq8.Train(p.Dim, p.Metric, []*float32{&zeros[0]}, []float32{1})
	}
	limit := max(minSample, min(sampleRows, sampleBytes/4/width))
	random, w := b.random(), b.states[0]
	sample := make([]float32, min(count, limit)*width)
	var vectors []*float32
	var scales []float32
	for i := range min(count, limit) {
		node := i
		if count > limit {
			node = random.IntN(count)
		}
		first, scale := w.read(b.graph.rows[node], uint32(node))
		copy(sample[i*width:], unsafe.Slice(first, width))
		vectors, scales = append(vectors, &sample[i*width]), append(scales, scale)
	}
	return sq8.Train(p.Dim, p.Metric, vectors, scales)
}

// dropOutliers removes the new nodes whose rows the quantizer cannot represent, and moves the last nodes
// into their place. Nodes of the previous graph are never removed, because other nodes link to them.
func (b *builder) dropOutliers() {
	g := b.graph
	count := g.Len()
	for node := b.prev.Len(); node < count; node++ {
		for count > node && g.rows[node] == None {
			count--
			g.rows[node] = g.rows[count]
			copy(g.code(uint32(node)), g.code(uint32(count)))
		}
	}
	g.rows = g.rows[:count]
	g.trimCodes()
}

// padded returns the number of float32 values in a padded row.
func padded(dim int) int { return (dim + kernel.FloatLane - 1) / kernel.FloatLane * kernel.FloatLane }
