// Package coding compresses responses and decompresses requests.
package coding

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// A Coding is an HTTP content coding, as named in Content-Encoding.
type Coding uint8

// The supported codings.
const (
	None Coding = iota
	Gzip
	Zstd
)

var names = [...][]string{Gzip: {"gzip"}, Zstd: {"zstd"}}

// Accepted returns the client's preferred supported coding.
func Accepted(accept []string) (best Coding) {
	if len(accept) == 0 || len(accept) == 1 && accept[0] == "identity" {
		return None
	}
	bestWeight := 0.0
	for part := range strings.SplitSeq(strings.Join(accept, ","), ",") {
		name, params, _ := strings.Cut(part, ";")
		weight := 1.0
		if q, ok := strings.CutPrefix(strings.TrimSpace(params), "q="); ok {
			weight, _ = strconv.ParseFloat(q, 64)
		}
		c := None
		switch strings.ToLower(strings.TrimSpace(name)) {
		case "gzip", "x-gzip":
			c = Gzip
		case "zstd":
			c = Zstd
		}
		if c != None && weight > 0 && (weight > bestWeight || weight == bestWeight && c > best) {
			best, bestWeight = c, weight
		}
	}
	return best
}

// A Compressor compresses one response at a time.
type Compressor interface {
	io.WriteCloser
	Reset(io.Writer)
}

// compressors holds a pool of Compressors for each Coding, because each Compressor uses a few hundred
// kilobytes.
var compressors = [...]sync.Pool{
	Gzip: {New: func() any {
		w, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // This fails only for an unknown level.
		return w
	}},
	Zstd: {New: func() any {
		w, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
			zstd.WithWindowSize(256<<10), zstd.WithLowerEncoderMem(true)) // This fails only for invalid options.
		return w
	}},
}

// Vary tells caches that the response with this header depends on the codings that the client accepts. It is idempotent.
func Vary(header http.Header) {
	if !slices.Contains(header["Vary"], "Accept-Encoding") {
		header.Add("Vary", "Accept-Encoding")
	}
}

// Compress sets the Content-Encoding header of w and returns a writer that compresses the body. The caller
// must pass that writer to Finish.
func (c Coding) Compress(w http.ResponseWriter) Compressor {
	Vary(w.Header())
	w.Header()["Content-Encoding"] = names[c]
	compressor := compressors[c].Get().(Compressor)
	compressor.Reset(w)
	return compressor
}

// Finish closes compressor, which completes the body, and returns it to its pool.
func (c Coding) Finish(compressor Compressor) error {
	defer compressors[c].Put(compressor)
	return compressor.Close()
}

// maxWindow is the largest zstd window that a request body may use. It bounds the memory needed for
// decompression.
const maxWindow = 8 << 20

// Declared returns the coding of a request body.
func Declared(header http.Header) (Coding, error) {
	switch encoding := header.Get("Content-Encoding"); strings.ToLower(encoding) {
	case "", "identity":
		return None, nil
	case "gzip", "x-gzip":
		return Gzip, nil
	case "zstd":
		return Zstd, nil
	default:
		return None, fault.New(fault.UnsupportedMediaType,
			"content encoding %q is not supported, only gzip and zstd", wire.Clip(encoding))
	}
}

// Decompress writes at most limit bytes of the decompressed body to w, and returns their number. c must not be None.
func (c Coding) Decompress(w io.Writer, body []byte, limit int64) (int64, error) {
	if c == Gzip {
		r, err := gzip.NewReader(bytes.NewReader(body))
		if errors.Is(err, io.EOF) {
			return 0, nil // The body is empty.
		}
		if err != nil {
			return 0, err
		}
		return io.Copy(w, io.LimitReader(r, limit))
	}
	r, err := zstd.NewReader(bytes.NewReader(body),
		zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(maxWindow))
	if err != nil {
		return 0, err
	}
	defer r.Close()
	return io.Copy(w, io.LimitReader(r, limit))
}
