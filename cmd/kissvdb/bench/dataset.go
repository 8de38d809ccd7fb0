package bench

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
)

// matrix is a two-dimensional array, stored in row-major order.
type matrix[T any] struct {
	rows, columns int
	values        []T
}

func (m *matrix[T]) row(i int) []T { return m.values[i*m.columns : (i+1)*m.columns] }

// dataset is a set of vectors and queries.
type dataset struct {
	base    matrix[float32]
	queries matrix[float32]
	// truth lists, for each query, the nearest rows of base, best first. It is empty if there is no ground
	// truth.
	truth matrix[uint32]
}

// A data set consists of three files with these little-endian layouts:
//
//	NAME.base.vf32, NAME.query.vf32   "VF32", u32 version 1, u32 rows, u32 dimension, rows x dimension f32
//	NAME.truth.vgt                    "VGT1", u32 version 1, u32 queries, u32 depth, queries x depth u32 rows,
//	                                  best first, queries x depth f32 cosines
const (
	setHeader    = 16
	setVersion   = 1
	maxFileBytes = 64 << 30
)

// readDataset reads the base, query and truth files whose paths begin with name. The vectors are expected
// to be normalized.
func readDataset(name string) (*dataset, error) {
	var d dataset
	var err error
	if d.base, err = readMatrix(name+".base.vf32", "VF32", math.Float32frombits); err != nil {
		return nil, err
	}
	if d.queries, err = readMatrix(name+".query.vf32", "VF32", math.Float32frombits); err != nil {
		return nil, err
	}
	if d.truth, err = readMatrix(name+".truth.vgt", "VGT1", func(row uint32) uint32 { return row }); err != nil {
		return nil, err
	}
	if d.queries.columns != d.base.columns || d.truth.rows != d.queries.rows {
		return nil, fmt.Errorf("the base, query and truth files of %s have mismatched sizes", name)
	}
	for _, row := range d.truth.values {
		if int(row) >= d.base.rows {
			return nil, fmt.Errorf("%s.truth.vgt refers to row %d, but there are only %d rows", name, row, d.base.rows)
		}
	}
	return &d, nil
}

// readMatrix reads the matrix that follows the header of a data set file, and ignores anything after it.
// value converts each 32-bit word to an element.
func readMatrix[T any](path, magic string, value func(uint32) T) (m matrix[T], err error) {
	info, err := os.Stat(path)
	if err != nil {
		return m, err
	}
	if info.Size() > maxFileBytes {
		return m, fmt.Errorf("%s is larger than %d bytes", path, int64(maxFileBytes))
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return m, err
	}
	if m, err = parseMatrix(content, magic, value); err != nil {
		return m, fmt.Errorf("%s: %w", path, err)
	}
	return m, nil
}

func parseMatrix[T any](content []byte, magic string, value func(uint32) T) (m matrix[T], err error) {
	if len(content) < setHeader || string(content[:4]) != magic ||
		binary.LittleEndian.Uint32(content[4:]) != setVersion {
		return m, fmt.Errorf("is not a %s file of version %d", magic, setVersion)
	}
	rows, columns := uint64(binary.LittleEndian.Uint32(content[8:])), uint64(binary.LittleEndian.Uint32(content[12:]))
	body := content[setHeader:]
	if rows == 0 || columns == 0 || rows > uint64(len(body))/4/columns {
		return m, fmt.Errorf("is cut off: the header declares %d x %d values, the file has %d bytes",
			rows, columns, len(content))
	}
	m = matrix[T]{rows: int(rows), columns: int(columns), values: make([]T, rows*columns)}
	for i := range m.values {
		m.values[i] = value(binary.LittleEndian.Uint32(body[4*i:]))
	}
	return m, nil
}

const (
	randomQueries = 1000
	randomTopics  = 256
	// topicSpread is the approximate distance of a generated vector from its "topic". The vectors are
	// generated in groups, and a topic is the unit vector at the center of a group.
	topicSpread = 0.8
)

// randomDataset returns random vectors that form clusters around randomTopics centers, without ground
// truth. The same arguments always yield the same vectors.
func randomDataset(rows, dim int) *dataset {
	random := rand.New(rand.NewPCG(3, uint64(dim)))
	topics := matrix[float32]{rows: randomTopics, columns: dim, values: make([]float32, randomTopics*dim)}
	for i := range topics.rows {
		scatter(topics.row(i), nil, 1, random)
	}
	around := func(rows int) matrix[float32] {
		m := matrix[float32]{rows: rows, columns: dim, values: make([]float32, rows*dim)}
		for i := range rows {
			scatter(m.row(i), topics.row(random.IntN(topics.rows)), topicSpread, random)
		}
		return m
	}
	return &dataset{queries: around(randomQueries), base: around(rows)}
}

// scatter sets v to center plus Gaussian noise whose length is about spread, and normalizes the result. A
// nil center stands for the origin.
func scatter(v, center []float32, spread float64, random *rand.Rand) {
	spread /= math.Sqrt(float64(len(v)))
	var square float64
	for i := range v {
		x := spread * random.NormFloat64()
		if center != nil {
			x += float64(center[i])
		}
		v[i] = float32(x)
		square += x * x
	}
	if square == 0 {
		return
	}
	for i := range v {
		v[i] = float32(float64(v[i]) / math.Sqrt(square))
	}
}
