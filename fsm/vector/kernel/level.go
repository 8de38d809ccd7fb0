package kernel

// level is an instruction set. Each level includes the ones below it.
type level int

const (
	levelGo level = iota
	levelAVX2
)

func (l level) String() string { return [...]string{"go", "avx2"}[l] }

// chunk is the maximum number of rows per call into assembly. The scheduler cannot
// preempt assembly, and a stop-the-world pause waits for it.
const chunk = 256
