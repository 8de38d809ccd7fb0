package engine

import "math"

// A single step of SQLite's virtual machine can call a function that processes megabytes, so
// the sizes of arguments and results count as steps too. Like the steps, they are the same on
// every node.
const (
	// BytesPerStep is roughly how many bytes a function reads in the time of a step.
	BytesPerStep = 16
	// WrittenPerStep is roughly how many bytes a function writes in the time of a step.
	WrittenPerStep = 8
	// MovedPerStep is roughly how many bytes are compared or copied in the time of a step.
	MovedPerStep = 256
	// wordsPerStep is roughly how many bytes of text are tokenized and indexed in the time of a step.
	wordsPerStep = 1
	// matchesPerStep converts the cost of LIKE, GLOB and REGEXP to VM steps. The cost is estimated as the
	// length of the text times the square of the pattern's length. Squaring penalizes long patterns, which
	// can be crafted to force a comparison at every position of the text. Short patterns rarely need that
	// many comparisons.
	matchesPerStep = 1024
	// shortPair applies to SQL functions such as instr and replace, whose cost is the length of the first
	// argument times the length of the second. This many bytes of the second argument are left out of that
	// calculation. See pairsPerStep.
	shortPair = 16
)

// pairsPerStep returns how many pairs of bytes the named SQL function processes in the time of a step, if
// its work is the product of the lengths of its first two arguments. It returns 0 for other functions.
func pairsPerStep(function string) int {
	switch function {
	case "_instrFunc", "_replaceFunc":
		return 1024
	case "_jsonPatchFunc":
		return 32
	case "_trimFunc", "_decimalMulFunc":
		return 1
	}
	return 0
}

// Meter counts the work that SQL functions and virtual tables do on a connection, expressed in VM steps.
type Meter struct {
	Steps int
	limit int // the number of steps after which the statement is interrupted

	Counts      HiddenWork // which kinds of work within a VM step are counted; reset by StopMeter
	HiddenSteps int        // the cost of the work that m.Counts selects, converted to VM steps
	Commanded   bool       // FTS5 has run a command, which may have changed a setting
}

// Start resets the meter for a statement that is allowed the given number of steps.
func (m *Meter) Start(limit int) { *m = Meter{limit: limit, Counts: m.Counts} }

// StopMeter removes the meter's limit and clears any interrupt that the limit has caused, so that internal
// statements can run.
func (h *Host) StopMeter() {
	h.Meter.limit, h.Meter.Counts = math.MaxInt, HiddenWork{}
	h.clearInterrupt()
}
