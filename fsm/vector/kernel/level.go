package kernel

// level is an instruction set. Each level includes the ones below it.
type level int

const (
	levelGo   level = iota
	levelSIMD       // AVX2 and FMA on amd64, NEON on arm64
)

func (l level) String() string { return [...]string{"go", "simd"}[l] }

// chunk is the maximum number of rows per call into assembly. The scheduler cannot
// preempt assembly, and a stop-the-world pause waits for it.
const chunk = 256
