package archive

import (
	"io"
	"net/http"
	"sync"
)

// uploadGuard is a transport that stops all reads of a request's body once the request has failed or its
// response is closed. If the service answers early, net/http may otherwise still be reading the body while
// the S3 library rewinds it for a retry, or while its buffer is reused for the next chunk.
type uploadGuard struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t uploadGuard) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body == nil || r.Body == http.NoBody {
		return t.next.RoundTrip(r)
	}
	body, request := &upload{ReadCloser: r.Body}, *r
	request.Body = body
	response, err := t.next.RoundTrip(&request)
	if err != nil {
		body.end()
		return nil, err
	}
	response.Body = uploadResponse{response.Body, body}
	return response, nil
}

// upload is the body of a request. The body is in memory, so Read never holds mu for long.
type upload struct {
	io.ReadCloser
	mu    sync.Mutex
	ended bool
}

func (u *upload) Read(b []byte) (int, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.ended {
		return 0, http.ErrBodyReadAfterClose
	}
	return u.ReadCloser.Read(b)
}

func (u *upload) end() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.ended = true
}

// uploadResponse is the body of the response to an upload.
type uploadResponse struct {
	io.ReadCloser
	to *upload
}

func (a uploadResponse) Close() error {
	defer a.to.end()
	return a.ReadCloser.Close()
}
