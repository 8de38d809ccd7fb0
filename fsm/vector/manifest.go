package vector

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/vector/hnsw"
	"github.com/kissvdb/kissvdb/internal/durable"
)

// The directory of a collection contains
//
//	manifest.json      the properties of the collection and its graphs
//	vectors.bin        its points
//	graph-000001.hnsw  a graph over rows of vectors.bin; it never changes
//
// The manifest is replaced whenever a graph is finished. It contains nothing that could
// not be restored from vectors.bin.
const (
	manifestName = "manifest.json"
	maxManifest  = 1 << 20
	graphPrefix  = "graph-"
	graphSuffix  = ".hnsw"
)

// manifest is the content of manifest.json.
type manifest struct {
	Collection  string      `json:"collection"`
	Dim         int         `json:"dim"`
	Metric      string      `json:"metric"`
	CreatedMS   int64       `json:"created_at_ms"`
	Incarnation uint64      `json:"incarnation"` // offset of the event that created the collection
	File        uint64      `json:"file"`        // id in the header of vectors.bin
	Covered     uint32      `json:"covered"`     // number of leading rows that the graphs cover
	Graphs      []graphFile `json:"graphs"`
	Sum         uint32      `json:"crc32c"` // checksum of the manifest, computed with Sum set to 0
}

// graphFile is a graph on disk.
type graphFile struct {
	Name  string `json:"name"`
	Bytes int64  `json:"bytes"`
}

// number returns the sequence number in the graph's file name, or 0 if the name has another form.
func (g graphFile) number() (n int) {
	if rest, ok := strings.CutPrefix(g.Name, graphPrefix); ok {
		if _, err := fmt.Sscanf(rest, "%d"+graphSuffix, &n); err != nil {
			return 0
		}
	}
	return n
}

// writeManifest writes the manifest for d to dir. It is for newly created data that the maintainer does not
// use yet.
func (c *collection) writeManifest(dir string, d *data) error {
	return durable.Write(filepath.Join(dir, manifestName), c.manifest(d).write)
}

// manifest returns the manifest that describes c and the saved graphs of d.
func (c *collection) manifest(d *data) manifest {
	return manifest{
		Collection: c.name, Dim: c.dim, Metric: c.metric.String(), CreatedMS: c.createdMS,
		Incarnation: c.incarnation, File: d.file.header.id,
		Covered: d.index.Load().covered, Graphs: append([]graphFile{}, d.graphs...),
	}
}

func (m manifest) write(w io.Writer) error {
	text, err := m.encode()
	if err == nil {
		_, err = w.Write(text)
	}
	return err
}

// encode sets the checksum and returns the text.
func (m *manifest) encode() ([]byte, error) {
	m.Sum = 0
	text, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return nil, err
	}
	m.Sum = crc32.Checksum(text, castagnoli)
	text, err = json.MarshalIndent(m, "", "  ")
	return append(text, '\n'), err
}

// manifest reads the directory's manifest. It returns an error unless the manifest belongs to the
// vectors.bin with header h.
func (d *directory) manifest(h header) (manifest, error) {
	f, err := durable.Await(func() (*os.File, error) { return d.open(manifestName) })
	if err != nil {
		return manifest{}, err
	}
	defer f.Close() // The file is only read, so the error can be ignored.
	text, err := io.ReadAll(io.LimitReader(f, maxManifest))
	if err != nil {
		return manifest{}, err
	}
	var m manifest
	if err := json.Unmarshal(text, &m); err != nil {
		return manifest{}, corrupt("manifest: %v", err)
	}
	if whole, err := m.encode(); err != nil || !bytes.Equal(whole, text) {
		return manifest{}, corrupt("manifest checksum mismatch")
	}
	if m.Incarnation != h.incarnation || m.File != h.id {
		return manifest{}, fmt.Errorf("%s describes a different vector file", manifestName)
	}
	return m, nil
}

// loadGraphs loads the graphs that an earlier run of this node has built for the data.
// Graphs that cannot be read are rebuilt.
func (s *Store) loadGraphs(c *collection, d *data) {
	m, err := c.directory.manifest(d.file.header)
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			s.log.Info("rebuilding the graphs", "collection", c.name, "reason", err)
		}
		return
	}
	graphs := make([]*hnsw.Graph, 0, len(m.Graphs))
	for _, file := range m.Graphs {
		g, err := loadGraph(filepath.Join(c.path, filepath.Base(file.Name)), c.dim, m.Covered)
		if err != nil {
			s.log.Warn("rebuilding a graph", "collection", c.name, "file", file.Name, "error", err)
			return
		}
		graphs = append(graphs, g)
	}
	d.useGraphs(graphs, m.Graphs, m.Covered)
}

// removeLeftovers removes what a crash may have left in the collection's directory: incomplete files, and
// graphs that are not in the manifest. It is called right after d has been opened.
func (s *Store) removeLeftovers(c *collection, d *data) error {
	entries, err := durable.ReadDir(c.path)
	if err != nil {
		return err
	}
	kept := map[string]bool{fileName: true, manifestName: true}
	for _, g := range d.graphs {
		kept[g.Name] = true
	}
	for _, e := range entries {
		if kept[e.Name()] {
			continue
		}
		if err := durable.RemoveAll(filepath.Join(c.path, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// useGraphs installs loaded graphs as the index of d, which must not be in use yet.
func (d *data) useGraphs(graphs []*hnsw.Graph, files []graphFile, covered uint32) {
	if len(graphs) == 0 {
		return
	}
	d.graphs, d.saved = files, graphs[0].Len()
	d.index.Store(&index{graphs: graphs, covered: covered, quantizer: graphs[len(graphs)-1].Quantizer()})
}

func loadGraph(path string, dim int, covered uint32) (*hnsw.Graph, error) {
	f, err := durable.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close() // The file is only read, so the error can be ignored.
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	return decodeGraph(f, info.Size(), dim, covered)
}

// decodeGraph reads a graph, and checks that it has dimension dim and that every row in it satisfies row <
// covered.
func decodeGraph(r io.Reader, size int64, dim int, covered uint32) (*hnsw.Graph, error) {
	g, err := hnsw.Decode(r, size, covered)
	if err != nil {
		return nil, err
	}
	if g.Quantizer().Dim() != dim {
		return nil, corrupt("graph has %d dimensions, expected %d", g.Quantizer().Dim(), dim)
	}
	return g, nil
}
