package client

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// readAll returns the frames of a stream, up to its end or the first error.
func readAll(stream []byte) (all []*frame) {
	frames := newFrameReader(bytes.NewReader(stream), func() {})
	for {
		f, err := frames.next()
		if err != nil {
			return all
		}
		all = append(all, f)
	}
}

// FuzzFrames checks that a truncated stream yields a prefix of the whole stream's frames,
// and never a partial one.
func FuzzFrames(f *testing.F) {
	f.Add([]byte("event: hello\ndata: {\"head\":1}\n\n: keepalive\n\nevent: state_updated\nid: 42\ndata: {\"offset\":42}\n\n"), uint16(60))
	f.Add([]byte("data: a\r\ndata:b\r\n\r\nid: x\n\n"), uint16(12))
	f.Fuzz(func(t *testing.T, stream []byte, cut uint16) {
		whole := readAll(stream)
		part := readAll(stream[:min(int(cut), len(stream))])
		if len(part) > len(whole) || len(part) > 0 && !reflect.DeepEqual(part, whole[:len(part)]) {
			t.Errorf("%d events of a part, %d of the whole", len(part), len(whole))
		}
		for _, event := range whole {
			for _, decode := range []func(*frame) (Event, error){decodeEvent, decodeGap, decodeProgress} {
				if e, err := decode(event); err == nil {
					_, _ = e.Vector()
				}
			}
		}
	})
}

// TestCodes checks that the client has a constant for every error code of the server.
func TestCodes(t *testing.T) {
	known := map[Code]bool{}
	for _, code := range []Code{ErrInvalidArgument, ErrDimMismatch, ErrSQLite, ErrUnauthorized, ErrForbidden, ErrNotFound, ErrNotEnabled, ErrMethodNotAllowed,
		ErrRequestTimeout, ErrRevisionMismatch, ErrAlreadyExists, ErrPayloadTooLarge, ErrUnsupportedMediaType, ErrUnprocessable,
		ErrIdempotencyMismatch, ErrIdempotencyExpired, ErrInternal, ErrNoLeader, ErrStaleRead, ErrOverloaded, ErrTimeout, ErrInsufficientStorage,
		ErrTransactionEnded, ErrRowsMismatch, ErrOutOfRange, ErrWrongType, ErrRateLimited, ErrDocumentsMismatch, ErrDraftsMissing} {
		known[code] = true
	}
	for _, code := range fault.Codes() {
		if !known[Code(code.String())] {
			t.Errorf("no constant for %s", code)
		}
	}
}
