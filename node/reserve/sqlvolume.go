package reserve

import (
	"context"
	"fmt"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node/cluster"
	"github.com/kissvdb/kissvdb/replication"
)

// If the SQL database has a volume of its own, a lack of space there refuses only SQL. The node that receives a request
// decides that, because the leader could refuse a forwarded batch only together with the other writes in it.

const sqlVolumeAdvice = "drop or empty SQL tables, or use a larger disk"

// AdmitSQL returns an error if the volumes of the SQL database have no room for rec, which this node is about to
// propose.
func (r *Reserves) AdmitSQL(rec []byte) error {
	sql, refusal := r.cfg.Store.SQLUsage(), r.sqlRefusal.Load()
	// Classifying rec decodes all of its parameters, so that is done only if a volume could refuse it.
	if !sql.HasVolume() && refusal == nil || !writesSQL(rec) {
		return nil
	}
	switch v := sql.Volume(); {
	case record.FreesSpace(rec):
		refusal = v.Check(0, true)
	case v.Low():
		refusal = fault.New(fault.InsufficientStorage,
			"%s has %d MiB free on the disk of its SQL database and keeps %d MiB in reserve: %s",
			r.cfg.Members.Self(), v.Free>>20, (v.Reserve()+v.Owed)>>20, sqlVolumeAdvice)
	}
	if refusal == nil {
		return nil
	}
	return refusal
}

// SQLIsLow reports whether AdmitSQL refuses statements that add data.
func (r *Reserves) SQLIsLow() bool {
	return r.sqlRefusal.Load() != nil || r.cfg.Store.SQLUsage().Volume().Low()
}

// writesSQL reports whether rec has statements that write, as opposed to only beginning or ending a transaction.
func writesSQL(rec []byte) bool {
	if record.KindOf(rec) == record.KindSQLStep {
		step, err := record.DecodeSQLStep(rec)
		return err == nil && step.Op == record.StepExec
	}
	return record.HasSQL(rec) && record.KindOf(rec) != record.KindSQLBegin
}

func hasRoomForSQL(v cluster.Voter) bool { return !v.SQLDiskLow }

// sqlRefusalOf returns an error if a majority of the voters is reachable, but no majority has room for SQL.
func sqlRefusalOf(voters cluster.Voters) *fault.Error {
	if !voters.MajorityIsReachable() || voters.Majority(hasRoomForSQL) {
		return nil
	}
	low := voters.IDs(func(v cluster.Voter) bool { return v.SQLDiskLow })
	return fault.New(fault.InsufficientStorage,
		"the disk of the SQL database is nearly full on %s: %s", strings.Join(low, " and "), sqlVolumeAdvice)
}

// leaveLowSQLVolume hands the leadership over if a majority has room for SQL, but this node has none.
func (r *Reserves) leaveLowSQLVolume(ctx context.Context, members []replication.MemberStatus) {
	if !r.cfg.Members.Leads() || !r.cfg.Store.SQLUsage().Volume().Low() {
		return
	}
	voters := cluster.VotersOf(members)
	// A successor whose other disk is short would pass the leadership back.
	successors := voters.IDs(func(v cluster.Voter) bool { return hasRoomForSQL(v) && v.AtEase() })
	if len(successors) > 0 && voters.Majority(hasRoomForSQL) {
		r.cfg.Members.HandOverAmong(ctx, successors, "low disk for SQL")
	}
}

// checkSQLVolume returns an error unless the leader's SQL database, which has at most the given size, could replace the
// database on this node's volume. A leader before version 0.7 reports no size, and passes.
func (r *Reserves) checkSQLVolume(ctx context.Context, leader replication.Member, atMost int64) error {
	capacity := max(r.cfg.Store.SQLUsage().VolumeCapacity(), 0)
	if atMost <= capacity {
		return nil
	}
	switch info := r.ask(ctx, leader); {
	case info.DiskFootprint == 0:
		return errUnknownSize
	case info.SQLBytes > capacity:
		return fault.New(fault.InsufficientStorage,
			"the SQL database needs %d MiB, and its disk has room for %d MiB", info.SQLBytes>>20, capacity>>20)
	}
	return nil
}

// sqlVolumeWarning returns a warning if the volume of the SQL database is nearly full, and otherwise "".
func (r *Reserves) sqlVolumeWarning() string {
	sql := r.cfg.Store.SQLUsage()
	switch v := sql.Volume(); {
	case sql.AwaitsVolume.Load():
		return "the disk of the SQL database is full, and this node applies no changes until it has room"
	case v.Available() < 2*v.Reserve():
		return fmt.Sprintf("the disk of the SQL database has %d MiB free: below %d MiB, SQL that adds data is refused; %s",
			v.Free>>20, (v.Reserve()+v.Owed)>>20, sqlVolumeAdvice)
	}
	return ""
}
