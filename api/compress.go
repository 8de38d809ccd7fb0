package api

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// minCompressed is the minimum size of a response that is compressed.
const minCompressed = 1 << 10

// coding is a content coding.
type coding uint8

const (
	codingNone coding = iota
	codingGzip
	codingZstd
)

var codings = [...][]string{codingGzip: {"gzip"}, codingZstd: {"zstd"}}

// acceptedCoding returns the client's preferred supported coding.
func acceptedCoding(accept []string) (best coding) {
	if len(accept) == 0 || len(accept) == 1 && accept[0] == "identity" {
		return codingNone
	}
	bestWeight := 0.0
	for part := range strings.SplitSeq(strings.Join(accept, ","), ",") {
		name, params, _ := strings.Cut(part, ";")
		weight := 1.0
		if q, ok := strings.CutPrefix(strings.TrimSpace(params), "q="); ok {
			weight, _ = strconv.ParseFloat(q, 64)
		}
		c := codingNone
		switch strings.ToLower(strings.TrimSpace(name)) {
		case "gzip", "x-gzip":
			c = codingGzip
		case "zstd":
			c = codingZstd
		}
		if c != codingNone && weight > 0 && (weight > bestWeight || weight == bestWeight && c > best) {
			best, bestWeight = c, weight
		}
	}
	return best
}

// compressor compresses one response at a time.
type compressor interface {
	io.WriteCloser
	Reset(io.Writer)
}

// compressors are pooled because each uses some hundred kilobytes.
var compressors = [...]sync.Pool{
	codingGzip: {New: func() any {
		w, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // fails for unknown levels only
		return w
	}},
	codingZstd: {New: func() any {
		w, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
			zstd.WithWindowSize(256<<10), zstd.WithLowerEncoderMem(true)) // fails for options out of range only
		return w
	}},
}

// maxWindow is the maximum window size of a compressed body, which determines the
// memory to decompress it.
const maxWindow = 8 << 20

// decompress returns a reader of the decompressed body.
func decompress(r *http.Request) (decoded io.ReadCloser, err error) {
	switch encoding := r.Header.Get("Content-Encoding"); strings.ToLower(encoding) {
	case "", "identity":
		return r.Body, nil
	case "gzip", "x-gzip":
		decoded, err = gzip.NewReader(r.Body)
	case "zstd":
		var d *zstd.Decoder
		d, err = zstd.NewReader(r.Body,
			zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(maxWindow))
		if err == nil {
			decoded = d.IOReadCloser()
		}
	default:
		return nil, fault.New(fault.UnsupportedMediaType,
			"content encoding %q is not supported, only gzip and zstd", wire.Clip(encoding))
	}
	return decoded, err
}
