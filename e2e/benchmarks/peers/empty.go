package main

import (
	"fmt"
	"net/http"
)

// newEmpty returns a server that does no work, accessed through KissVDB's Go client. It shows the limit that HTTP and the
// clients set. The program is this command's own executable.
func newEmpty(program, address string) *cluster {
	return library(&cluster{name: "empty", nodes: []*node{{address: address, args: []string{program, "empty", address}}}})
}

// serveEmpty describes itself as the leader of a cluster, and answers every other request with the same item.
func serveEmpty(address string) error {
	view := fmt.Appendf(nil, `{"leader":"n1","members":[{"id":"n1","url":"http://%s"}]}`, address)
	item := fmt.Appendf(nil, `{"key":%q,"value":%q,"revision":1,"expires_at_ms":null}`, key(0), value())
	return http.ListenAndServe(address, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body := item
		if r.URL.Path == "/v1/cluster" {
			body = view
		}
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Kiss-Node", "n1") // The clients reject a response without it.
		_, _ = w.Write(body)              // The client reports a broken connection.
	}))
}
