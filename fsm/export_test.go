package fsm

import "github.com/kissvdb/kissvdb/fsm/record"

// Prepare sets e.Stamp and e.Schedule as EncodeEntry does, but lets the test choose the entry's time.
func (f *FSM) Prepare(e *record.Entry) { f.prepare(e) }
