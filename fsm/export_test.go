package fsm

import "github.com/kissvdb/kissvdb/fsm/record"

// Prepare completes e as EncodeEntry does, but lets the test choose the entry's time. The entry's secret, if it needs
// one, derives from source and from the entry's index, so that a test can be repeated.
func (f *FSM) Prepare(e *record.Entry, source record.Secret) {
	if f.needsSecret(e.Records) {
		e.Secret = source.Derive(record.AppendUint(nil, f.view.Index))
	}
	f.prepare(e)
}
