package archive

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// earlyTransport responds before it has read the request body, and retains the body.
type earlyTransport struct {
	err  error
	body io.Reader
}

func (h *earlyTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if h.body = r.Body; h.err != nil {
		return nil, h.err
	}
	return &http.Response{StatusCode: http.StatusServiceUnavailable, Body: http.NoBody}, nil
}

func TestUploadEndsWithItsAttempt(t *testing.T) {
	t.Parallel()
	for _, failure := range []error{nil, io.ErrUnexpectedEOF} {
		hasty := &earlyTransport{err: failure}
		request := httptest.NewRequestWithContext(t.Context(), http.MethodPut, "/chunk", strings.NewReader("data"))
		if response, err := (uploadGuard{hasty}).RoundTrip(request); err == nil {
			if _, err := hasty.body.Read(make([]byte, 1)); err != nil {
				t.Errorf("while the response is open: %v", err)
			}
			response.Body.Close()
		}
		if n, err := hasty.body.Read(make([]byte, 1)); n > 0 || err == nil {
			t.Errorf("after an attempt with the error %v: read %d bytes, %v", failure, n, err)
		}
	}
}
