package write

// Urgency is the priority of a record while the leader's disk fills up. The higher the urgency, the less free space
// the leader needs to accept the record. A leader that accepts an urgency also accepts all higher urgencies.
type Urgency uint8

const (
	// Growing is the urgency of records that make the store larger. They are refused first.
	Growing Urgency = iota
	// Freeing is the urgency of records that delete data, or add very little.
	Freeing
	// Ending is the urgency of records that end work that is already running. They are accepted for as long as the
	// log can be written.
	Ending
)

// urgency returns the lowest urgency among the records of the proposals.
func (w *Writer) urgency(proposals ...*proposal) Urgency {
	lowest := Ending
	for _, p := range proposals {
		for _, rec := range p.records {
			lowest = min(lowest, w.cfg.Urgency(rec))
		}
	}
	return lowest
}
