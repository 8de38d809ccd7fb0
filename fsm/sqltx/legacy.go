package sqltx

import (
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// This file is needed only for logs from before record.FormatScheduled. In those logs, the leader does not
// record which SQL requests are slow, so each node decides for itself.

// runMetered runs r while counting its VM steps, so that this node decides for itself whether r is slow. A
// slow request takes the write lock and runs in the background instead.
func (s *Scheduler) runMetered(
	c *record.Change, index uint64, r *request,
) (res record.Result, complete bool, err error) {
	run := func(sql sqlite.Runner) { res, err = s.machine.Run(index, &r.Request, sql) }
	reading := s.db.Quickly(s.Audit.override(r), run)
	s.Audit.noteReading(c, index, r, reading)
	if res.Fault != nil {
		s.Audit.noteRisk(c)
	}
	if !reading.Slow || err != nil {
		return res, true, err
	}
	return res, false, s.Table.beginSlow(c, index, r.clone(), r.Format)
}
