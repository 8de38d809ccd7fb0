package vector

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/kissvdb/kissvdb/internal/durable"
)

// Commit replaces the store's collections with the restored collections. The caller must lock out readers.
// After an error the store is unusable, but the node can restart from the same snapshot.
func (x *Restore) Commit() error {
	s := x.s
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.collections.Scan {
		c.maintenance.drop()
		if err := c.data.Load().file.close(); err != nil {
			return fmt.Errorf("vector: restore: %w", err)
		}
	}
	if s.cfg.Dir != "" {
		if err := x.move(); err != nil {
			return fmt.Errorf("vector: restore: %w", err)
		}
	}
	s.clearCollections()
	s.deferred, s.expiring = map[string]*restored{}, newExpiring()
	for _, rc := range x.collections {
		if rc.deferred {
			s.deferred[rc.c.name] = rc
			continue
		}
		rc.c.data.Store(rc.data)
		s.addCollection(rc.c)
	}
	s.maintainer.wake()
	return nil
}

// move removes the directories of old collections and moves the restored ones into place.
func (x *Restore) move() error {
	entries, err := durable.ReadDir(x.s.cfg.Dir)
	if err != nil {
		return err
	}
	kept := map[string]bool{restoreDir: true}
	for _, rc := range x.collections {
		kept[rc.c.name] = rc.local
	}
	for _, e := range entries {
		if kept[e.Name()] || strings.HasPrefix(e.Name(), droppedPrefix) {
			continue
		}
		d := &directory{path: x.s.dirOf(e.Name())}
		if c, ok := x.s.collections.Get(e.Name()); ok {
			// Use the collection's own directory object, because the maintainer or a snapshot may still be
			// using it.
			d = c.directory
		}
		if err := d.move(x.s.dirOf(fmt.Sprintf("%s%d", droppedPrefix, rand.Uint64()))); err != nil {
			return err
		}
		x.s.maintainer.removeDirectory(d)
	}
	for _, rc := range x.collections {
		if rc.local {
			continue
		}
		if err := rc.c.directory.move(rc.c.path); err != nil {
			return err
		}
	}
	if err := durable.RemoveAll(x.s.dirOf(restoreDir)); err != nil {
		return err
	}
	return durable.SyncDir(x.s.cfg.Dir)
}

// Discard abandons the restore. The store does not change, except that Restore.Local may already have
// truncated the collections' files to their sizes in the snapshot. The next start can still load these
// files.
func (x *Restore) Discard() error {
	var errs []error
	for _, rc := range x.collections {
		if rc.data != nil {
			errs = append(errs, rc.data.file.close())
		}
	}
	if x.s.cfg.Dir != "" {
		errs = append(errs, durable.RemoveAll(x.s.dirOf(restoreDir)))
	}
	return errors.Join(errs...)
}
