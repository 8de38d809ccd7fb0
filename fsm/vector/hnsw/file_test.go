package hnsw

import (
	"bytes"
	"encoding/binary"
	"errors"
	"flag"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/cespare/xxhash/v2"

	"github.com/kissvdb/kissvdb/fsm/vector/sq8"
)

var update = flag.Bool("update", false, "write the golden files; only for a layout that was never released")

// tinyRows is the number of rows of the tiny graphs.
const tinyRows = 48

// tiny returns graphs with all features of a file: several layers, duplicates, outliers and
// tombstones.
func tiny(t testing.TB) map[string]*Graph {
	w := cosineCorpus(20, tinyRows, 3)
	for row := 40; row < tinyRows; row++ { // two lists of duplicates
		copy(w.base.at(row), w.base.at(row%2))
		w.base.scales[row] = w.base.scales[row%2]
	}
	p := Params{Dim: 3, Metric: sq8.Cosine, M: 4, EfConstruction: 20, Seed: 1}
	duplicates := mustBuild(t, p, nil, rowNumbers(0, tinyRows), w.base, Workers{})

	w = dotCorpus(21, tinyRows, 3)
	p.Metric = sq8.Dot
	far := *mustBuild(t, p, nil, rowNumbers(0, 40), w.base, Workers{})
	far.outliers = []uint32{43, 44, 45}
	some := far.Renumber(func(row uint32) (uint32, bool) { return row, row%5 != 3 })
	return map[string]*Graph{
		"twins":    duplicates,
		"outliers": some,
		"empty":    mustBuild(t, p, nil, nil, w.base, Workers{}),
	}
}

func decode(data []byte) (*Graph, error) {
	return Decode(bytes.NewReader(data), int64(len(data)), tinyRows)
}

// TestFile checks that graphs survive encoding and decoding.
func TestFile(t *testing.T) {
	t.Parallel()
	w := dotCorpus(22, 1500, 20)
	graphs := tiny(t)
	graphs["large"] = w.build(t)
	for name, g := range graphs {
		t.Run(name, func(t *testing.T) {
			data := encoded(t, g)
			read, err := Decode(iotest.OneByteReader(bytes.NewReader(data)), int64(len(data)), 1500)
			if err != nil {
				t.Fatal(err)
			}
			if !bytes.Equal(encoded(t, read), data) {
				t.Error("the decoded value encodes differently")
			}
			sameAnswers(t, g, read)
		})
	}
}

// sameAnswers checks that two graphs have the same content and return the same results.
func sameAnswers(t *testing.T, g, read *Graph) {
	t.Helper()
	if read.Len() != g.Len() || read.params.Dim != g.params.Dim || read.params != g.params || !slices.Equal(read.Outliers(), g.Outliers()) {
		t.Errorf("%d nodes, outliers %v, %+v", read.Len(), read.Outliers(), read.params)
	}
	for node := range uint32(g.Len()) {
		row := g.Row(node)
		at, ok := read.Node(row)
		if read.Row(node) != row || row != None && (!ok || at != node) {
			t.Errorf("node %d has row %d, it had %d", node, read.Row(node), row)
		}
	}
	w := dotCorpus(23, 1, g.params.Dim)
	odd := func(row uint32) bool { return row%2 == 1 }
	for i := range w.queries.Len() {
		query := w.queries.at(i)
		for _, s := range []Search{{Ef: 20}, {Ef: 5, Admit: odd, Share: .5}, {Ef: 30, Budget: 20}} {
			s.Vector = query
			want, wantDone := g.Search(&s, nil)
			got, done := read.Search(&s, nil)
			if done != wantDone || !slices.Equal(got, want) {
				t.Errorf("found %v, %t; it was %v, %t", got, done, want, wantDone)
			}
		}
		if want, got := g.ScanAll(query, odd, 10, nil), read.ScanAll(query, odd, 10, nil); !slices.Equal(got, want) {
			t.Errorf("a scan found %v, it was %v", got, want)
		}
	}
}

// TestGolden reads files of an earlier version. It pins their format, not the graphs that a
// build produces.
func TestGolden(t *testing.T) {
	t.Parallel()
	for name, g := range tiny(t) {
		path := filepath.Join("testdata", name+".graph")
		if *update {
			if err := os.WriteFile(path, encoded(t, g), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		read, err := decode(data)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if !bytes.Equal(encoded(t, read), data) {
			t.Errorf("%s is written otherwise", name)
		}
		var rows, want []uint32
		for row := range uint32(tinyRows) {
			if _, ok := read.Node(row); ok {
				rows = append(rows, row)
			}
			if name == "twins" || name == "outliers" && row < 40 && row%5 != 3 {
				want = append(want, row)
			}
		}
		if p := read.params; !slices.Equal(rows, want) || p.Dim != 3 || p.M != 4 || p.EfConstruction != 20 || p.Seed != 1 || (p.Metric == sq8.Cosine) != (name == "twins") {
			t.Errorf("%s: rows %v, %+v", name, rows, p)
		}
		if outliers := read.Outliers(); name == "outliers" && !slices.Equal(outliers, []uint32{44, 45}) {
			t.Errorf("outliers %v", outliers)
		}
		query := []float32{1, 0, 0, 0, 0, 0, 0, 0}
		found, done := read.Search(&Search{Vector: query, Ef: tinyRows}, nil)
		checkFound(t, found, tinyRows, nil)
		if !done || len(found) < len(want)*9/10 {
			t.Errorf("%s: %d found, done %t", name, len(found), done)
		}
	}
}

// TestCorrupt checks that truncated files and flipped bits are errors.
func TestCorrupt(t *testing.T) {
	t.Parallel()
	for name, g := range tiny(t) {
		data := encoded(t, g)
		for cut := 0; cut < len(data); cut += 37 {
			if _, err := decode(data[:cut]); !errors.Is(err, errCorrupt) {
				t.Errorf("%s cut at %d: %v", name, cut, err)
			}
			if _, err := Decode(bytes.NewReader(data[:cut]), int64(len(data)), tinyRows); !errors.Is(err, errCorrupt) {
				t.Errorf("%s ends at %d: %v", name, cut, err)
			}
		}
		for at := 0; at < len(data); at += 3 {
			damaged := slices.Clone(data)
			damaged[at] ^= 1 << (at % 8)
			if _, err := decode(damaged); err == nil {
				t.Errorf("%s: byte %d is damaged, no error", name, at)
			}
		}
		if _, err := decode(append(slices.Clone(data), 0)); !errors.Is(err, errCorrupt) {
			t.Errorf("%s and a byte more: %v", name, err)
		}
		if _, err := Decode(bytes.NewReader(data), int64(len(data)), tinyRows-10); name != "empty" && !errors.Is(err, errCorrupt) {
			t.Errorf("%s over too few rows: %v", name, err)
		}
		for _, size := range []int64{-1, 0, 1 << 62} {
			if _, err := Decode(bytes.NewReader(data), size, tinyRows); err == nil {
				t.Errorf("%s of size %d: no error", name, size)
			}
		}
		broken := errors.New("broken disk")
		r := io.MultiReader(bytes.NewReader(data[:len(data)/2]), iotest.ErrReader(broken))
		if _, err := Decode(r, int64(len(data)), tinyRows); !errors.Is(err, broken) {
			t.Errorf("%s on a broken disk: %v", name, err)
		}
	}
}

// fullDisk is a writer that fails when it is full. Its value is the number of bytes left.
type fullDisk int

var errFull = errors.New("the disk is full")

func (d *fullDisk) Write(b []byte) (int, error) {
	if *d -= fullDisk(len(b)); *d < 0 {
		return 0, errFull
	}
	return len(b), nil
}

func TestEncodeFails(t *testing.T) {
	t.Parallel()
	g := tiny(t)["twins"]
	for room := range len(encoded(t, g)) {
		if disk := fullDisk(room); !errors.Is(g.Encode(&disk), errFull) {
			t.Fatalf("no error with room for %d bytes", room)
		}
	}
}

// sections returns the start and the size of each section of a graph file. The sizes exclude the checksums.
// It stops at the first section that, according to the header, does not fit in the file.
func sections(data []byte) (starts, sizes []int) {
	if len(data) < headerSize+hashSize {
		return nil, nil
	}
	u32 := func(at int) int { return int(binary.LittleEndian.Uint32(data[at:])) }
	flags, dim, m, nodes, outliers, layers := u32(12), u32(16), u32(20), u32(36), u32(40), u32(52)
	sizes = []int{headerSize, sq8.BinarySize(dim, sq8.Dot), nodes * ((dim + 31) / 32 * 32), 4 * nodes, 4 * outliers}
	if flags&flagDuplicates != 0 {
		sizes = append(sizes, 4*nodes)
	}
	for i := range min(layers, maxLayers) {
		positions := u32(56 + 4*i)
		if i == 0 {
			sizes = append(sizes, 8*m*positions, positions)
		} else {
			sizes = append(sizes, 4*m*positions, positions, 4*positions, 4*positions)
		}
	}
	at := 0
	for i, size := range sizes {
		if size < 0 || size > len(data)-at-hashSize {
			return starts, sizes[:i]
		}
		starts = append(starts, at)
		at += size + hashSize
	}
	return starts, sizes
}

// fixChecksums corrects the checksum of every section, so that its content is parsed.
func fixChecksums(data []byte) []byte {
	data = slices.Clone(data)
	starts, sizes := sections(data)
	for i, start := range starts {
		end := start + sizes[i]
		binary.LittleEndian.PutUint64(data[end:], xxhash.Sum64(data[start:end]))
	}
	return data
}

// forged returns a file with one number replaced, and valid checksums.
func forged(data []byte, section, offset int, x uint32) []byte {
	starts, _ := sections(data)
	data = slices.Clone(data)
	binary.LittleEndian.PutUint32(data[starts[section]+offset:], x)
	return fixChecksums(data)
}

// TestForged checks that inconsistent files with valid checksums are rejected without large
// allocations.
func TestForged(t *testing.T) {
	graphs := tiny(t)
	duplicates, outliers := encoded(t, graphs["twins"]), encoded(t, graphs["outliers"])
	if !bytes.Equal(fixChecksums(duplicates), duplicates) || !bytes.Equal(fixChecksums(outliers), outliers) {
		t.Fatal("sections are taken to lie elsewhere")
	}
	for name, data := range map[string][]byte{
		"version":           forged(duplicates, 0, 8, 2),
		"flags":             forged(duplicates, 0, 12, 7),
		"no dimension":      forged(duplicates, 0, 16, 0),
		"dimension":         forged(duplicates, 0, 16, 1<<31),
		"many links":        forged(duplicates, 0, 20, 1<<30),
		"no links":          forged(duplicates, 0, 20, 0),
		"efConstruction":    forged(duplicates, 0, 24, None),
		"many nodes":        forged(duplicates, 0, 36, 1<<31-1),
		"too many nodes":    forged(duplicates, 0, 36, None),
		"many outliers":     forged(duplicates, 0, 40, None),
		"entry":             forged(duplicates, 0, 48, 40),
		"no layers":         forged(duplicates, 0, 52, 0),
		"many layers":       forged(duplicates, 0, 52, 1000),
		"positions":         forged(duplicates, 0, 56, tinyRows-1),
		"more above":        forged(duplicates, 0, 60, tinyRows+1),
		"layers not in use": forged(duplicates, 0, 56+4*31, 1),
		"range":             forged(duplicates, 1, 12, 0),
		"row":               forged(duplicates, 3, 0, tinyRows),
		"row twice":         forged(duplicates, 3, 4, binary.LittleEndian.Uint32(section(duplicates, 3))),
		"outlier":           forged(outliers, 4, 4, tinyRows),
		"outlier none":      forged(outliers, 4, 4, None),
		"outlier order":     forged(outliers, 4, 0, 47),
		"outlier is a row":  forged(outliers, 4, 0, 1),
		"duplicate":         forged(duplicates, 5, 0, tinyRows),
		"own duplicate":     forged(duplicates, 5, 0, 0),
		"link":              forged(duplicates, 6, 0, tinyRows),
		"kept":              forged(duplicates, 7, 0, None),
		"node above":        forged(duplicates, 10, 0, tinyRows),
		"below":             forged(duplicates, 11, 0, tinyRows),
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := decode(data)
		runtime.ReadMemStats(&after)
		if err == nil {
			t.Errorf("%s: no error", name)
		}
		if grown := after.TotalAlloc - before.TotalAlloc; grown > 1<<20 {
			t.Errorf("%s: %d bytes allocated for %d", name, grown, len(data))
		}
	}
}

func section(data []byte, i int) []byte {
	starts, sizes := sections(data)
	return data[starts[i] : starts[i]+sizes[i]]
}
