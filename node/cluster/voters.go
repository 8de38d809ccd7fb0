package cluster

import (
	"github.com/kissvdb/kissvdb/replication"
	"github.com/kissvdb/kissvdb/replication/election"
)

// Voter is a voting member as a poll has found it. Its Info is zero unless it is reachable.
type Voter struct {
	ID        string
	Leads     bool
	Reachable bool
	Info
}

// Voters holds all voters of a cluster, including those that are down.
type Voters []Voter

// VotersOf returns the voters among the result of Members.Poll.
func VotersOf(members []replication.MemberStatus) (voters Voters) {
	for _, m := range members {
		if m.Voter {
			voters = append(voters, Voter{ID: m.ID, Leads: m.Role == "leader", Reachable: m.Reachable, Info: DecodeInfo(m.Info)})
		}
	}
	return voters
}

// IDs returns the ids of the reachable voters that satisfy the condition.
func (vs Voters) IDs(condition func(Voter) bool) (ids []string) {
	for _, v := range vs {
		if v.Reachable && condition(v) {
			ids = append(ids, v.ID)
		}
	}
	return ids
}

// Majority reports whether the reachable voters that satisfy the condition are a majority of all voters.
func (vs Voters) Majority(condition func(Voter) bool) bool {
	return len(vs.IDs(condition)) >= election.Majority(len(vs))
}

// MajorityIsReachable reports whether a majority of the voters has answered.
func (vs Voters) MajorityIsReachable() bool { return vs.Majority(func(Voter) bool { return true }) }
