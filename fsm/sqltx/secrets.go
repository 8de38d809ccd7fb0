package sqltx

import "github.com/kissvdb/kissvdb/fsm/record"

// From record.FormatSecrets on, the random numbers of a step derive from two inputs:
//
//   - The secret of the transaction comes from the entry in which the transaction began. Snapshots contain it, but no
//     client learns it.
//   - The salt of the step is drawn when the step runs, so that no earlier snapshot contains it. A logged step takes its
//     salt from its entry. The salt of a draft is drawn by the node that runs it, and the client keeps it for a redo.
//     The position of a step covers its salt, so two runs with equal positions have equal numbers.
//
// The steps of a slow request all begin with the request, and need no salt.

// The purposes for which a transaction uses the secret of an entry. The numbers must not change.
const (
	forTransaction = 1
	forSalt        = 2
)

// derive returns the secret that the transaction with the given id takes from the current entry for a purpose.
func derive(c *record.Change, purpose byte, id uint64) record.Secret {
	return c.Secret.Derive(record.AppendUint([]byte{purpose}, id))
}

// beginHistory returns the history of a new transaction whose steps have the given record format.
func (tb *Table) beginHistory(c *record.Change, index, format uint64) history {
	id := tb.newID(c, index)
	if format < record.FormatSecrets {
		return newHistory(id, record.Secret{})
	}
	return newHistory(id, derive(c, forTransaction, id))
}
