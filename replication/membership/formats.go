package membership

import (
	"sync"

	"github.com/kissvdb/kissvdb/replication/peer"
)

// formatReport is the part of a hello, or of its reply, from which the founders of a cluster learn which format of
// entries they all understand. Releases before 0.6 do not send it.
type formatReport struct {
	// Format is the sender's Settings.Format.
	Format uint64 `json:"format,omitempty"`
	// FoundersFormat is the lowest Settings.Format of all founders, or 0 if the sender does not know it.
	FoundersFormat uint64 `json:"founders_format,omitempty"`
}

// founderFormats collects the formats of a cluster's founders. A node that bootstraps has heard from all of them. It
// saves their lowest format, and passes that format on to the other founders. A founderFormats is safe for
// concurrent use.
type founderFormats struct {
	cfg *Config

	mu       sync.Mutex
	reported map[string]uint64 // the format that each node has last reported, by node id
	learned  uint64            // the highest formatReport.FoundersFormat that a peer has reported
}

func newFounderFormats(cfg *Config) *founderFormats {
	return &founderFormats{cfg: cfg, reported: map[string]uint64{cfg.ID: cfg.Format}}
}

// report returns what this node tells its peers.
func (f *founderFormats) report() formatReport {
	return formatReport{Format: f.cfg.Format, FoundersFormat: f.lowest(f.cfg.founders())}
}

// note records the report of a peer, unless the cluster has been founded. sameList is true if the peer has the same
// list of founders as this node.
func (f *founderFormats) note(id string, r formatReport, sameList bool) {
	if f.cfg.Identity.Cluster().Known() {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reported[id] = r.Format
	if sameList {
		f.learned = max(f.learned, r.FoundersFormat)
	}
}

// lowest returns the lowest format of the given founders, or 0 if a founder's format is unknown.
func (f *founderFormats) lowest(founders []peer.Member) uint64 {
	saved := f.cfg.Identity.State().FoundersFormat
	f.mu.Lock()
	defer f.mu.Unlock()
	lowest := f.cfg.Format
	for _, m := range founders {
		format, heard := f.reported[m.ID]
		if !heard {
			format = max(saved, f.learned)
		}
		lowest = min(lowest, format)
	}
	return lowest
}

// FoundersFormat returns the lowest Settings.Format among the members of a cluster that has no id yet, or 0 if a
// member's format is unknown. It does not contact the members.
func (g *Gossip) FoundersFormat() uint64 {
	var members []peer.Member
	for _, s := range g.cfg.Roster.Servers() {
		members = append(members, g.cfg.Roster.Member(s))
	}
	return g.formats.lowest(members)
}
