package api

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// compressFrom is the minimum size of a response that is compressed.
const compressFrom = 1 << 10

// coding is a compression format.
type coding uint8

const (
	codingNone coding = iota
	codingGzip
	codingZstd
)

var codings = [...][]string{codingGzip: {"gzip"}, codingZstd: {"zstd"}}

// acceptedCoding returns the client's preferred supported format.
func acceptedCoding(accept []string) (best coding) {
	if len(accept) == 0 || len(accept) == 1 && accept[0] == "identity" {
		return codingNone
	}
	most := 0.0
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
		if c != codingNone && weight > 0 && (weight > most || weight == most && c > best) {
			best, most = c, weight
		}
	}
	return best
}

// encoder compresses responses, one after the other.
type encoder interface {
	io.WriteCloser
	Reset(io.Writer)
}

// encoders are pooled because each uses some hundred kilobytes.
var encoders = [...]sync.Pool{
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

// compress makes the rest of the response compressed, if the client supports it.
func (rw *response) compress() {
	if rw.accepts == codingNone {
		return
	}
	header := rw.Header()
	header.Add("Vary", "Accept-Encoding")
	header["Content-Encoding"] = codings[rw.accepts]
	rw.encoder = encoders[rw.accepts].Get().(encoder)
	rw.encoder.Reset(rw.ResponseWriter)
}

// write appends to the response.
func (rw *response) write(b []byte) error {
	var err error
	if rw.encoder == nil {
		_, err = rw.Write(b)
	} else {
		rw.begin(http.StatusOK)
		_, err = rw.encoder.Write(b)
	}
	return err
}

// endEncoding ends a compressed response and releases the encoder.
func (rw *response) endEncoding() error {
	if rw.encoder == nil {
		return nil
	}
	err := rw.encoder.Close()
	encoders[rw.accepts].Put(rw.encoder)
	rw.encoder = nil
	return err
}

// maxWindow is the maximum window size of a compressed body, which determines the
// memory to decompress it.
const maxWindow = 8 << 20

// decode returns a reader of the decompressed body.
func decode(r *http.Request) (decoded io.ReadCloser, err error) {
	switch encoding := r.Header.Get("Content-Encoding"); strings.ToLower(encoding) {
	case "", "identity":
		return r.Body, nil
	case "gzip", "x-gzip":
		decoded, err = gzip.NewReader(r.Body)
	case "zstd":
		var d *zstd.Decoder
		if d, err = zstd.NewReader(r.Body, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(maxWindow)); err == nil {
			decoded = d.IOReadCloser()
		}
	default:
		return nil, fault.New(fault.UnsupportedMediaType, "content encoding %q is not supported, only gzip and zstd", clip([]byte(encoding)))
	}
	return decoded, err
}
