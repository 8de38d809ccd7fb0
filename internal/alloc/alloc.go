// Package alloc tells how much of Go's heap an allocation takes, so that the stores can account for their memory.
package alloc

const (
	// pageBytes is the unit in which the runtime allocates objects that are larger than its largest size class.
	pageBytes = 8 << 10
	// Up to denseBytes, the size classes are about denseStep bytes apart.
	denseBytes = 256
	denseStep  = 16
)

// Size returns the number of bytes that the runtime sets aside for an object of n bytes. It rounds up to a size
// class, which can add a fifth. For the smallest objects, the result may be up to 15 bytes too high.
func Size(n int) int64 {
	if n <= denseBytes {
		return roundUp(n, denseStep)
	}
	for _, class := range [...]uint16{
		288, 320, 352, 384, 416, 448, 480, 512, 576, 640, 704, 768, 896, 1024, 1152, 1280, 1408, 1536, 1792, 2048,
		2304, 2688, 3072, 3200, 3456, 4096, 4864, 5376, 6144, 6528, 6784, 6912, 8192, 9472, 9728, 10240, 10880,
		12288, 13568, 14336, 16384, 18432, 19072, 20480, 21760, 24576, 27264, 28672, 32768,
	} {
		if n <= int(class) {
			return int64(class)
		}
	}
	return roundUp(n, pageBytes)
}

func roundUp(n, unit int) int64 { return int64((n + unit - 1) / unit * unit) }
