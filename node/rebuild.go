package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/internal/durable"
	"github.com/kissvdb/kissvdb/replication"
)

// A member whose data is damaged replaces it with a copy from the others. It writes a
// rebuild file and stops. When it is opened again, it moves the data to another folder
// and joins as an empty node: without a vote until it has caught up, because its
// earlier votes are lost. The rebuild file remains until then, so that the procedure
// continues after a crash.

// ErrDamaged is wrapped by the error of a node that stopped because its data is
// damaged. Opening the node again starts the rebuild.
var ErrDamaged = errors.New("the data of this node is damaged")

// isDamage reports whether err means that a file does not contain what was written.
func isDamage(err error) bool {
	return errors.Is(err, replication.ErrDamaged) || errors.Is(err, event.ErrCorrupt) || errors.Is(err, vector.ErrCorrupt)
}

const (
	rebuildFile = "REBUILD"
	asidePrefix = "damaged-"
)

// dataFolders returns the folders of a data directory that hold the store.
func dataFolders() []string { return []string{"raft", "state", "events", "vectors", "sqlite"} }

// rebuild is the content of the rebuild file.
type rebuild struct {
	Reason   string   `json:"reason"`
	Contacts []string `json:"contacts"` // peer addresses of the other members
	NonVoter bool     `json:"non_voter,omitempty"`
	Aside    string   `json:"aside"`           // the folder for the damaged data
	Moved    bool     `json:"moved,omitempty"` // the data is there
}

func readRebuild(dir string) (*rebuild, error) {
	b, err := os.ReadFile(filepath.Join(dir, rebuildFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	r := &rebuild{}
	if err == nil {
		err = json.Unmarshal(b, r)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", rebuildFile, err)
	}
	return r, nil
}

func (r *rebuild) save(dir string) error {
	return durable.Write(filepath.Join(dir, rebuildFile), func(w io.Writer) error {
		return json.NewEncoder(w).Encode(r)
	})
}

// scheduleRebuild arranges that the next start replaces the damaged data of this node,
// and returns the error to stop with. A single node keeps its data.
func (n *Node) scheduleRebuild(ctx context.Context, reason error) error {
	return n.saveRebuild(&rebuild{
		Reason:   reason.Error(),
		Contacts: contacts(n.members(ctx), n.cfg.ID),
		NonVoter: staysNonVoter(n.replica.Status(), n.cfg.NonVoter),
	}, reason)
}

// contacts returns the peer addresses of the other members. There are none if no other
// member is a voter, because then no leader could admit this node again.
func contacts(members []replication.MemberStatus, self string) (addresses []string) {
	led := false
	for _, m := range members {
		if m.ID != self {
			addresses = append(addresses, m.Address)
			led = led || m.Voter
		}
	}
	if !led {
		return nil
	}
	return addresses
}

// staysNonVoter reports whether a node will have no vote. Before its membership is
// settled, this is what its configuration says.
func staysNonVoter(s replication.Status, told bool) bool {
	if !s.Settled {
		return told
	}
	return !s.Voter
}

// othersHaveQuorum reports whether a majority of the voters is reachable without node
// self.
func othersHaveQuorum(members []replication.MemberStatus, self string) bool {
	voters, there := 0, 0
	for _, m := range members {
		if m.Voter {
			voters++
			if m.ID != self && m.Reachable {
				there++
			}
		}
	}
	return there > voters/2
}

// saveRebuild writes the rebuild file and returns the error to stop with.
func (n *Node) saveRebuild(r *rebuild, reason error) error {
	if len(r.Contacts) == 0 {
		return fmt.Errorf("no other voter has a copy, so nothing was changed: restore a backup or, if this is a member of a cluster, start it with --join: %w", reason)
	}
	r.Aside = asidePrefix + time.Now().UTC().Format("20060102T150405.000")
	if err := r.save(n.cfg.Dir); err != nil {
		return errors.Join(reason, err)
	}
	n.log.Error("the data of this node is damaged: it will be replaced with a copy from the other members", "reason", reason)
	return fmt.Errorf("%w: %w", ErrDamaged, reason)
}

// reportDamagedFile reports a damaged file that this node does not need to serve.
func (n *Node) reportDamagedFile(err error) {
	select {
	case n.damagedFile <- err:
	default: // one is enough
	}
}

// reportDamage is reportDamagedFile for an error of any kind, which it returns.
func (n *Node) reportDamage(err error) error {
	if isDamage(err) {
		n.reportDamagedFile(err)
	}
	return err
}

// sparePause is how often a member with damaged files checks whether the others can
// spare it.
const sparePause = 2 * time.Second

// watchDamagedFiles rebuilds a member with damaged files as soon as the others have a
// majority without it. Until then it serves its data, but does not lead, because new
// members copy the files of the leader. A single node continues.
func (n *Node) watchDamagedFiles(ctx context.Context) {
	var rotten error
	select {
	case <-ctx.Done():
		return
	case rotten = <-n.damagedFile:
	}
	n.hasDamage.Store(true)
	for members := n.members(ctx); len(members) > 1; members = n.members(ctx) {
		if othersHaveQuorum(members, n.cfg.ID) {
			n.stop(n.scheduleRebuild(ctx, rotten))
			return
		}
		if n.replica.Status().Leads {
			n.handOver(ctx, "damaged files")
		}
		if !sleep(ctx, sparePause) {
			return
		}
	}
}

// scheduleRebuildUnopened is scheduleRebuild for a node that could not be opened. It
// knows the other members only from its configuration.
func (n *Node) scheduleRebuildUnopened(reason error) error {
	r := &rebuild{Reason: reason.Error(), Contacts: n.cfg.Join, NonVoter: n.cfg.NonVoter}
	for _, p := range n.cfg.Peers {
		if p.ID != n.cfg.ID {
			r.Contacts = append(r.Contacts, p.Address)
		}
	}
	return n.saveRebuild(r, reason)
}

// prepareRebuild follows the rebuild file, if there is one.
func (n *Node) prepareRebuild() error {
	r, err := readRebuild(n.cfg.Dir)
	if r == nil || err != nil {
		return err
	}
	if !r.Moved {
		if err := n.setAside(r.Aside); err != nil {
			return fmt.Errorf("move the damaged data: %w", err)
		}
		r.Moved = true
		if err := r.save(n.cfg.Dir); err != nil {
			return err
		}
	}
	n.log.Warn("the data of this node is being replaced with a copy from the other members", "reason", r.Reason, "old_data", filepath.Join(n.cfg.Dir, r.Aside))
	// It must not found a cluster: two such nodes out of three would found one without
	// the third one's data.
	n.configuredJoin = &replication.JoinSetting{Join: n.cfg.Join, NonVoter: n.cfg.NonVoter}
	n.cfg.Peers, n.cfg.Join, n.cfg.NonVoter = nil, r.Contacts, r.NonVoter
	n.rebuilding.Store(r)
	return nil
}

// setAside moves the data to the folder name, which may already contain some of it.
func (n *Node) setAside(name string) error {
	aside := filepath.Join(n.cfg.Dir, name)
	if err := durable.MkdirAll(aside, 0o700); err != nil {
		return err
	}
	for _, folder := range dataFolders() {
		err := os.Rename(filepath.Join(n.cfg.Dir, folder), filepath.Join(aside, folder))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if path := n.cfg.SQL.Path; path != "" {
		if err := sqlite.Quarantine(path); err != nil {
			return err
		}
	}
	return errors.Join(durable.SyncDir(aside), durable.SyncDir(n.cfg.Dir))
}

// removeSetAside removes all folders of damaged data except one.
func (n *Node) removeSetAside(but string) error {
	entries, err := os.ReadDir(n.cfg.Dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), asidePrefix) && e.Name() != but {
			err = errors.Join(err, os.RemoveAll(filepath.Join(n.cfg.Dir, e.Name())))
		}
	}
	return err
}

// finishRebuild removes the rebuild file once this node has all data and its vote
// again.
func (n *Node) finishRebuild(ctx context.Context) {
	r := n.rebuilding.Load()
	if r == nil {
		return
	}
	select {
	case <-ctx.Done():
		return
	case <-n.replica.Recovered():
	}
	for !n.replica.Status().Settled {
		if !sleep(ctx, comparePause) {
			return
		}
	}
	err := os.Remove(filepath.Join(n.cfg.Dir, rebuildFile))
	if err == nil {
		err = n.removeSetAside(r.Aside) // of earlier rebuilds
	}
	if err != nil {
		n.log.Warn("cannot remove a file of the rebuild", "error", err)
	}
	n.rebuilding.Store(nil)
	n.log.Warn("this node has all data again; the old data can be removed", "old_data", filepath.Join(n.cfg.Dir, r.Aside))
}
