package record

// longText is the size of a text above which its escapes matter for the memory of a node.
const longText = 256 << 10

// EscapeBytes estimates how much the control characters in the long texts among values add to their size in JSON. They can
// make a text six times as large.
func EscapeBytes(values []SQLValue) (n int) {
	for i := range values {
		if values[i].Type != SQLText || len(values[i].Bytes) <= longText {
			continue
		}
		for _, c := range values[i].Bytes {
			if c < ' ' {
				n += len("u0000")
			}
		}
	}
	return n
}
