package sqlmath

import (
	"encoding/binary"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cespare/xxhash/v2"
)

// TestMath checks that the functions agree with Go's math package, whose results may be off in the last
// digits.
func TestMath(t *testing.T) {
	t.Parallel()
	reference := map[string]func(float64) float64{
		"exp": math.Exp, "ln": math.Log, "log": math.Log10, "log10": math.Log10, "log2": math.Log2, "sin": math.Sin, "cos": math.Cos, "tan": math.Tan,
		"asin": math.Asin, "acos": math.Acos, "atan": math.Atan, "sinh": math.Sinh, "cosh": math.Cosh, "tanh": math.Tanh,
		"asinh": math.Asinh, "acosh": math.Acosh, "atanh": math.Atanh,
	}
	for name, fn := range mathFunctions() {
		rng := rand.New(rand.NewPCG(1, 2))
		worst := 0.0
		for i := range 3000 {
			x := math.Ldexp(rng.Float64()*2-1, rng.IntN(24)-12)
			if i < 8 {
				x = []float64{0, 1, -1, math.Inf(1), math.Inf(-1), math.NaN(), 1e300, 1e-300}[i]
			}
			got, want := fn(x), reference[name](x)
			if math.IsNaN(got) && math.IsNaN(want) || got == want {
				continue
			}
			if x == 1e300 && (name == "sin" || name == "cos" || name == "tan") {
				continue // The argument reduction is inexact for such large values.
			}
			off := math.Abs(got-want) / math.Max(math.Abs(want), 1e-300)
			if !(off < 1e-12) && !(math.Abs(got-want) < 1e-19) {
				t.Errorf("%s(%v) = %v, want %v", name, x, got, want)
			}
			worst = math.Max(worst, off)
		}
		t.Logf("%s: %g", name, worst)
	}
}

// TestMathExact checks results that have a short exact value.
func TestMathExact(t *testing.T) {
	t.Parallel()
	one := mathFunctions()
	for _, tc := range []struct{ got, want float64 }{
		{pow(2, 10), 1024}, {pow(10, 15), 1e15}, {pow(10, -3), 0.001}, {pow(-3, 3), -27}, {pow(9, 0.5), 3}, {pow(2, -1074), 5e-324}, {pow(2, 1024), math.Inf(1)},
		{one["log10"](1000), 3}, {one["log2"](8), 3}, {one["ln"](1), 0}, {one["exp"](0), 1}, {one["exp"](1), math.E}, {one["log"](1e-5), -5},
		{logarithm(3, 81), 4}, {one["ln"](5e-324), -744.4400719213812}, {one["sin"](math.Pi / 6), 0.5}, {one["cos"](0), 1}, {atan2(1, 1), math.Pi / 4}, {atan2(0, -1), math.Pi}, {atan2(-1, -1), -3 * math.Pi / 4},
	} {
		if tc.got != tc.want {
			t.Errorf("got %v, want %v", tc.got, tc.want)
		}
	}
}

// TestMathPortable checks that results have the same bits on every processor.
func TestMathPortable(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(3, 4))
	d := xxhash.New()
	functions := mathFunctions()
	for range 2000 {
		x, y := math.Ldexp(rng.Float64()*2-1, rng.IntN(24)-12), rng.Float64()*8
		results := []float64{pow(math.Abs(x), y), atan2(x, y), logarithm(y+1.5, math.Abs(x))}
		for _, name := range slices.Sorted(maps.Keys(functions)) {
			results = append(results, functions[name](x))
		}
		for _, v := range results {
			if math.IsNaN(v) {
				v = 0
			}
			_, _ = d.Write(binary.LittleEndian.AppendUint64(nil, math.Float64bits(v)))
		}
	}
	if got := d.Sum64(); got != 0x9c68cf8da6513a1f {
		t.Errorf("got %#x", got)
	}
}

func BenchmarkMath(b *testing.B) {
	for b.Loop() {
		pow(1.234, 5.678)
	}
}
