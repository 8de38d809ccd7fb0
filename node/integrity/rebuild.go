package integrity

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
	"github.com/kissvdb/kissvdb/internal/durable"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node/host"
	"github.com/kissvdb/kissvdb/replication"
)

// A member whose data is damaged replaces that data with a copy from the other members. The member writes
// rebuildFile and stops. On its next start, it moves the data to another directory and joins the cluster as an
// empty node. It has lost the record of its earlier votes, so it remains a non-voter until it has caught up.
// rebuildFile is removed only then, so that the procedure continues after a crash.

const (
	rebuildFile = "REBUILD"
	asidePrefix = "damaged-"
	// haltedPrefix names the directory for the old data of a halted or stuck node. That data may contain
	// acknowledged writes, so only an operator removes it.
	haltedPrefix = "halted-"
)

// These are the reasons for a rebuild other than damage.
var (
	errRequested = errors.New("an operator has requested the rebuild")
	errNoRoom    = errors.New("the disk has no room to catch up beside the old data")
)

// asideName returns the name of a directory for the data that is replaced.
func asideName(dir string, reason error) string {
	prefix := asidePrefix
	if errors.Is(reason, errRequested) || replication.HasHalted(filepath.Join(dir, "raft")) {
		prefix = haltedPrefix
	}
	return prefix + time.Now().UTC().Format("20060102T150405.000")
}

// Plan is the content of the rebuild file.
type Plan struct {
	Reason   string   `json:"reason"`
	Contacts []string `json:"contacts"` // peer addresses of the other members
	NonVoter bool     `json:"non_voter,omitempty"`
	Aside    string   `json:"aside"`           // the directory for the damaged data
	Moved    bool     `json:"moved,omitempty"` // the data was moved to Aside
	// Discard is true if the old data is deleted before the copy begins, because the copy needs its space.
	Discard bool `json:"discard,omitempty"`
}

func readRebuildPlan(dir string) (*Plan, error) {
	b, err := os.ReadFile(filepath.Join(dir, rebuildFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	p := &Plan{}
	if err == nil {
		err = json.Unmarshal(b, p)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", rebuildFile, err)
	}
	return p, nil
}

func (p *Plan) save(dir string) error {
	return durable.Write(filepath.Join(dir, rebuildFile), func(w io.Writer) error {
		return json.NewEncoder(w).Encode(p)
	})
}

// Rebuilder manages the files of a rebuild.
type Rebuilder struct {
	dir  string
	log  *slog.Logger
	plan atomic.Pointer[Plan]
}

// NewRebuilder returns the Rebuilder of a data directory.
func NewRebuilder(dir string, log *slog.Logger) *Rebuilder { return &Rebuilder{dir: dir, log: log} }

// Running returns the plan of the rebuild in progress, or nil if there is no rebuild.
func (r *Rebuilder) Running() *Plan { return r.plan.Load() }

// FreeSpace removes the directories to which earlier rebuilds have moved damaged data. It does nothing while a
// rebuild is in progress.
func (r *Rebuilder) FreeSpace() error {
	if r.Running() != nil {
		return nil
	}
	return r.RemoveDamaged()
}

// RemoveDamaged is like FreeSpace, but includes the damaged data of the rebuild in progress.
func (r *Rebuilder) RemoveDamaged() error { return r.removeSetAside("") }

// Schedule arranges that the next start replaces the damaged data of this node, and returns the error with which
// the node should stop. contacts lists the peer addresses of the members to copy from. If contacts is empty, no
// rebuild is scheduled and the node keeps its data.
func (r *Rebuilder) Schedule(contacts []string, nonVoter bool, reason error) error {
	if len(contacts) == 0 {
		return fmt.Errorf("no other voter has a copy, so nothing was changed: "+
			"restore a backup or, if this is a member of a cluster, start it with --join: %w", reason)
	}
	p := &Plan{Reason: reason.Error(), Contacts: contacts, NonVoter: nonVoter, Aside: asideName(r.dir, reason)}
	p.Discard = errors.Is(reason, errNoRoom)
	if err := p.save(r.dir); err != nil {
		return errors.Join(reason, err)
	}
	if !errors.Is(reason, errRequested) && !p.Discard {
		r.log.Error("the data of this node is damaged: it will be replaced with a copy from the other members",
			"reason", reason)
	}
	return fmt.Errorf("%w: %w", ErrDamaged, reason)
}

// Resume starts or continues a scheduled rebuild, and returns its plan; nil if there is none.
// sqlPath is the configured path of the SQL database, if any.
func (r *Rebuilder) Resume(sqlPath string) (*Plan, error) {
	p, err := readRebuildPlan(r.dir)
	if p == nil || err != nil {
		return nil, err
	}
	if !p.Moved {
		if err := r.setAside(p.Aside, sqlPath); err != nil {
			return nil, fmt.Errorf("move the damaged data: %w", err)
		}
		p.Moved = true
		if err := p.save(r.dir); err != nil {
			return nil, err
		}
	}
	if p.Discard {
		if err := r.discard(sqlPath); err != nil {
			return nil, fmt.Errorf("remove the old data: %w", err)
		}
	}
	r.log.Warn("the data of this node is being replaced with a copy from the other members",
		"reason", p.Reason, "old_data", filepath.Join(r.dir, p.Aside))
	r.plan.Store(p)
	return p, nil
}

// discard deletes the data that setAside has moved.
func (r *Rebuilder) discard(sqlPath string) error {
	err := r.RemoveDamaged()
	if sqlPath != "" {
		err = errors.Join(err, dbfile.RemoveQuarantined(sqlPath))
	}
	return err
}

// setAside moves the data to the directory name, which may already contain some of it.
func (r *Rebuilder) setAside(name, sqlPath string) error {
	aside := filepath.Join(r.dir, name)
	if err := durable.MkdirAll(aside, 0o700); err != nil {
		return err
	}
	for _, sub := range host.StoreDirs() {
		err := os.Rename(filepath.Join(r.dir, sub), filepath.Join(aside, sub))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if sqlPath != "" {
		if err := dbfile.Quarantine(sqlPath); err != nil {
			return err
		}
	}
	return errors.Join(durable.SyncDir(aside), durable.SyncDir(r.dir))
}

// removeSetAside removes all directories of damaged data except keep.
func (r *Rebuilder) removeSetAside(keep string) error {
	entries, err := os.ReadDir(r.dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), asidePrefix) && e.Name() != keep {
			err = errors.Join(err, os.RemoveAll(filepath.Join(r.dir, e.Name())))
		}
	}
	return err
}

// finish removes the rebuild file once this node has caught up with the cluster and, unless it is a read
// replica, has become a voter again.
func (r *Rebuilder) finish(ctx context.Context, replica *replication.Replica) {
	p := r.plan.Load()
	if p == nil {
		return
	}
	select {
	case <-ctx.Done():
		return
	case <-replica.Recovered():
	}
	for !replica.Status().Settled {
		if !task.Sleep(ctx, comparePause) {
			return
		}
	}
	err := os.Remove(filepath.Join(r.dir, rebuildFile))
	if err == nil {
		// Remove the data that earlier rebuilds have set aside.
		err = r.removeSetAside(p.Aside)
	}
	if err != nil {
		r.log.Warn("cannot remove a file of the rebuild", "error", err)
	}
	r.plan.Store(nil)
	r.log.Warn("the rebuild of this node is complete; the old data can be removed",
		"old_data", filepath.Join(r.dir, p.Aside))
}
