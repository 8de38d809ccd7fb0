package vector

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/vector/hnsw"
	"github.com/kissvdb/kissvdb/internal/durable"
)

// errDropped ends the maintenance of a dropped collection.
var errDropped = errors.New("the collection was dropped")

// withDirectory calls fn, or returns errDropped if the collection has been dropped. The writer is locked
// out during the call, so the collection's directory cannot be renamed.
func (k *maintainer) withDirectory(c *collection, fn func() error) error {
	k.s.mu.Lock()
	defer k.s.mu.Unlock()
	if c.maintenance.dropped.Load() {
		return errDropped
	}
	return fn()
}

// write creates a file in the directory of the collection.
func (k *maintainer) write(c *collection, name string, fill func(io.Writer) error) error {
	rename := func(from, to string) error {
		return k.withDirectory(c, func() error { return os.Rename(from, to) })
	}
	err := durable.WriteBy(rename, filepath.Join(c.path, name), fill)
	if err != nil && c.maintenance.dropped.Load() {
		return errDropped
	}
	return err
}

// save writes g, the graph at position slot of the index, to a new file. It then updates the manifest and
// removes the graph's previous file.
func (k *maintainer) save(c *collection, d *data, slot int, g *hnsw.Graph) error {
	if c.path == "" {
		return nil
	}
	if err := k.s.cfg.Space.MakeRoom(k.ctx, g.Bytes(), roomPatience); err != nil {
		return err
	}
	claim, err := k.s.cfg.Space.Claim(g.Bytes())
	if err != nil {
		return err
	}
	defer claim.Release()
	files := slices.Clone(d.graphs)
	number := c.maintenance.droppedGraph + 1
	for _, f := range files {
		number = max(number, f.number()+1)
	}
	saved := graphFile{Name: fmt.Sprintf("%s%06d%s", graphPrefix, number, graphSuffix)}
	err = k.write(c, saved.Name, func(w io.Writer) error {
		return g.Encode(&counter{w: claim.Writer(w), n: &saved.Bytes})
	})
	if err != nil {
		return err
	}
	var old string
	if slot < len(files) {
		old, files[slot] = files[slot].Name, saved
	} else {
		files = append(files, saved)
	}
	d.graphs = files
	if slot == 0 {
		d.saved = g.Len()
	}
	if err := k.saveManifest(c, d); err != nil || old == "" {
		return err
	}
	return k.withDirectory(c, func() error { return c.directory.remove(old) })
}

func (k *maintainer) saveManifest(c *collection, d *data) error {
	return k.write(c, manifestName, c.manifest(d).write)
}

// counter counts the bytes that are written.
type counter struct {
	w io.Writer
	n *int64
}

func (c *counter) Write(b []byte) (int, error) {
	n, err := c.w.Write(b)
	*c.n += int64(n)
	return n, err
}
