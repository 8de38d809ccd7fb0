package hnsw

import (
	"math"
	"math/rand/v2"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/vector/kernel"
)

// synthetic are the data sets that benchmarks generate, by name.
var synthetic = map[string]func() *dataSet{
	"synth384": func() *dataSet { return embeddings(42, 100_000, 384) },
	"synth768": func() *dataSet { return embeddings(43, 20_000, 768) },
}

// embeddings returns unit vectors that resemble embeddings of sentences, and 1,000 queries. Each
// is the sum of a common mean, a topic, a subtopic, a point in a subspace of the topic, and noise,
// rotated at random. The local intrinsic dimension is about 20.
func embeddings(seed uint64, rows, dim int) *dataSet {
	const queries, topics, subtopics, latent = 1000, 100, 20, 40
	m := newSpectrum(rand.New(rand.NewPCG(seed, 2)), dim)
	mean := m.draw(1, 1).values
	multiply(mean, .35/length(mean))
	var centers, bases, parts [topics]*table
	for t := range topics {
		centers[t], bases[t], parts[t] = m.draw(1, .5), transpose(m.draw(latent, .6/math.Sqrt(latent))), m.draw(subtopics, .4)
	}
	rotation := randomRotation(m.random, dim)
	topic, subtopic := zipf(m.random, topics), zipf(m.random, subtopics)
	all, sum := newTable(rows+queries, dim), make([]float32, dim)
	for i := range all.Len() {
		t := topic()
		part, noise := parts[t].at(subtopic()), m.draw(1, .3).values
		var point [latent]float32
		gaussian(m.random, point[:], 1)
		kernel.DotFloatRows(point[:], bases[t].values, sum)
		for j := range sum {
			sum[j] += mean[j] + centers[t].values[j] + part[j] + noise[j]
		}
		kernel.DotFloatRows(sum, rotation.values, all.at(i))
		multiply(all.at(i), 1/length(all.at(i)))
	}
	base, rest := *all, *all
	base.values, rest.values = all.values[:rows*dim], all.values[rows*dim:]
	return newDataSet(&base, &rest)
}

// spectrum is a Gaussian distribution whose standard deviations decrease from one dimension to the next by
// a power law.
type spectrum struct {
	random     *rand.Rand
	deviations []float32 // standard deviation per dimension, scaled to a norm of 1
}

func newSpectrum(random *rand.Rand, dim int) spectrum {
	deviations := make([]float32, dim)
	for j := range deviations {
		deviations[j] = float32(math.Pow(float64(j+1), -.3))
	}
	multiply(deviations, 1/length(deviations))
	return spectrum{random, deviations}
}

// draw returns count random vectors with approximately the given norm.
func (s spectrum) draw(count int, norm float64) *table {
	t := newTable(count, len(s.deviations))
	for i := range count {
		for j, deviation := range s.deviations {
			t.at(i)[j] = deviation * float32(norm*s.random.NormFloat64())
		}
	}
	return t
}

// zipf returns a function that draws random numbers below n, favoring small numbers.
func zipf(random *rand.Rand, n int) func() int {
	sums, sum := make([]float64, n), 0.0
	for i := range sums {
		sum += math.Pow(float64(i+1), -.7)
		sums[i] = sum
	}
	return func() int {
		i, _ := slices.BinarySearch(sums, sum*random.Float64())
		return i
	}
}

// randomRotation returns orthonormal rows, by the Gram-Schmidt process.
func randomRotation(random *rand.Rand, dim int) *table {
	t := newTable(dim, dim)
	for i := range dim {
		row := t.at(i)
		gaussian(random, row, 1)
		for k := range i {
			product := float32(t.product(row, uint32(k)))
			for j, x := range t.at(k) {
				row[j] -= product * x
			}
		}
		multiply(row, 1/length(row))
	}
	return t
}

func transpose(t *table) *table {
	columns := newTable(t.dim, t.Len())
	for i := range t.Len() {
		for j, x := range t.at(i)[:t.dim] {
			columns.at(j)[i] = x
		}
	}
	return columns
}

func multiply(vector []float32, factor float32) {
	for j := range vector {
		vector[j] *= factor
	}
}
