package fsm

import "github.com/kissvdb/kissvdb/fsm/record"

// Prepare adds the stamp and the schedule to an entry whose time the test has chosen.
func (f *FSM) Prepare(e *record.Entry) { f.prepare(e) }
