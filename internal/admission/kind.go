package admission

import "math/bits"

// Kind identifies reads that are likely to cost the same. It is a hash of their properties, which are added to the
// zero Kind one after another.
type Kind uint64

// With returns the kind that also has the property s.
func (k Kind) With(s string) Kind {
	for i := range len(s) {
		k = k.mix(uint64(s[i]))
	}
	return k.mix(1 << 8)
}

// WithSize returns the kind that also has the magnitude of n as a property. Magnitudes differ by a factor of four.
func (k Kind) WithSize(n int) Kind { return k.mix(uint64(bits.Len(uint(n))+1) / 2) }

// WithCode returns the kind that also has the property code.
func (k Kind) WithCode(code byte) Kind { return k.mix(uint64(code)) }

// WithFlag returns the kind that also has the property b.
func (k Kind) WithFlag(b bool) Kind {
	if b {
		return k.mix(1)
	}
	return k.mix(0)
}

func (k Kind) mix(v uint64) Kind {
	const multiplier = 0x9e3779b97f4a7c15 // 2^64 divided by the golden ratio
	return Kind(bits.RotateLeft64((uint64(k)+v+1)*multiplier, 29))
}
