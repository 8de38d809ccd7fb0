package offline

import (
	"context"
	"iter"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/node/archive"
)

// Data is the state of a store at a restore point.
type Data struct {
	Contents
	SQLFile string // the path of the SQLite database, which must not be modified
	// Differences is nil unless the replay has continued past a stamp that does not match.
	Differences *Differences

	store *fsm.FSM
	view  fsm.View
}

// An Item is a key with its value, or a vector with its metadata.
type Item struct {
	ID        string
	JSON      string // the value or metadata; empty for a vector without metadata
	Vector    []float32
	ExpiresAt uint64 // the expiry in Unix milliseconds, or zero for no expiry
}

// Read restores source into the temporary directory cfg.Dir, and calls fn with the restored data. The data is
// valid until fn returns. The memory that Read uses does not grow with the data; see fsm.Config.Spill.
func Read(ctx context.Context, cfg Config, source archive.Target, to RestorePoint, fn func(*Data) error) error {
	cfg.Events = event.Config{SegmentBytes: segmentBytes}
	return read(ctx, cfg, source, to, fn)
}

func read(ctx context.Context, cfg Config, source archive.Target, to RestorePoint, fn func(*Data) error) error {
	d := &Data{SQLFile: filepath.Join(cfg.Dir, "sqlite", "sql.db")}
	r := &restore{
		ctx: ctx, cfg: cfg,
		sql: sqlite.Config{Open: true, Path: d.SQLFile}, spill: true, source: source, to: to,
	}
	return r.run(func(uint64) (err error) {
		d.Contents = Contents{
			Snapshot: r.snapshot, Entries: r.entries, Complete: !r.incomplete,
			Documents: map[string]int{}, Vectors: []VectorCount{}, Tables: map[string]int{},
		}
		if d.Differences, err = r.differences(); err != nil {
			return err
		}
		d.store = r.FSM
		// Keeping the view is safe, because no more entries are applied.
		r.View(func(v *fsm.View) { d.view = *v })
		if err := d.read(ctx, r.FSM); err != nil {
			return err
		}
		return fn(d)
	})
}

// Items returns the keys that begin with prefix, in byte order. Document keys are included only if prefix
// begins with "doc:".
func (d *Data) Items(prefix string) iter.Seq2[Item, error] {
	return func(yield func(Item, error) bool) {
		for item := range d.view.State.All(prefix) {
			_, _, document := record.SplitDocumentKey(item.Key())
			if item.Expired(d.view.Time) || strings.HasPrefix(item.Key(), "docidx:") {
				continue
			}
			if document && !strings.HasPrefix(prefix, "doc:") {
				continue
			}
			if !yield(Item{ID: item.Key(), JSON: item.Value(), ExpiresAt: item.ExpiresAt}, nil) {
				return
			}
		}
		if err := d.store.SpillError(); err != nil {
			yield(Item{}, err)
		}
	}
}

// Points returns the vectors of a collection, in the byte order of their ids.
func (d *Data) Points(collection string) iter.Seq2[Item, error] {
	return func(yield func(Item, error) bool) {
		if err := d.view.Vectors.Load(collection); err != nil {
			yield(Item{}, err)
			return
		}
		reader, ok := d.view.Vectors.Reader(collection, d.view.Offset, d.view.Time)
		if !ok {
			return
		}
		var ids []string
		for id := range reader.Metadata() {
			ids = append(ids, id)
		}
		slices.Sort(ids)
		for _, id := range ids {
			p, _, _ := d.view.Vectors.Get(collection, id, d.view.Time)
			err := p.Load()
			if !yield(Item{ID: p.ID, JSON: p.Meta, Vector: p.Vector, ExpiresAt: p.ExpiresAt}, err) {
				return
			}
		}
	}
}
