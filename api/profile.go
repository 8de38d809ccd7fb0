package api

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"runtime/pprof"
	"runtime/trace"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// These are the default and the maximum duration of a CPU profile or an execution trace.
const (
	defaultProfileSeconds = 30
	maxProfileSeconds     = 300
)

// profileHandler serves the profiles of the process like package net/http/pprof. It requires read access to
// all data, and does not expose the command line, which may contain the API key.
type profileHandler struct{ policy streamPolicy }

// get sends the profile named in the path, in the format of go tool pprof, or as text with debug=1. If the
// path names no profile, get lists the available profiles.
func (h *profileHandler) get(w *response, r *request) error {
	name, err := pathParam(r.Request, "*")
	if err == nil {
		err = checkProfiling(r)
	}
	if err != nil {
		return err
	}
	seconds, err := r.query.uint("seconds", defaultProfileSeconds)
	if err != nil {
		return err
	}
	if seconds == 0 || seconds > maxProfileSeconds {
		return fault.New(fault.InvalidArgument, "seconds must be from 1 to %d", maxProfileSeconds)
	}
	debug, err := r.query.uint("debug", 0)
	if err != nil {
		return err
	}
	var profile bytes.Buffer
	contentType := binaryType
	switch named := pprof.Lookup(name); {
	case name == "":
		contentType = textType
		profile.WriteString("profile\ntrace\n")
		for _, p := range pprof.Profiles() {
			fmt.Fprintln(&profile, p.Name())
		}
	case named != nil:
		err = named.WriteTo(&profile, int(min(debug, 2)))
		if debug > 0 {
			contentType = textType
		}
	case r.Method == http.MethodHead && (name == "profile" || name == "trace"):
	case name == "profile":
		err = h.record(w, r, seconds, func() error { return pprof.StartCPUProfile(&profile) }, pprof.StopCPUProfile)
	case name == "trace":
		err = h.record(w, r, seconds, func() error { return trace.Start(&profile) }, trace.Stop)
	default:
		return fault.New(fault.NotFound, "there is no profile of this name: /debug/pprof/ lists them")
	}
	if err != nil {
		return err
	}
	if name != "" {
		audit(w, r, nil, "profile", name)
	}
	err = h.policy.download(w, r, contentType, func(body io.Writer) error {
		_, err := profile.WriteTo(body)
		return err
	})
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	return nil
}

// record calls start, waits for the given number of seconds, and calls stop. It stops early if the client
// disconnects or the server drains.
func (h *profileHandler) record(w *response, r *request, seconds uint64, start func() error, stop func()) error {
	resume := h.policy.suspendDeadline(w)
	defer resume()
	if err := start(); err != nil {
		return fault.New(fault.Overloaded, "another recording is running: %v", err)
	}
	defer stop()
	select {
	case <-time.After(time.Duration(seconds) * time.Second):
	case <-r.Context().Done():
	case <-h.policy.draining.Done():
	}
	return nil
}

// checkProfiling rejects remote clients if the node has no API key. A request that a local proxy has
// forwarded counts as remote.
func checkProfiling(r *request) error {
	if r.bearer.principal != nil {
		return nil
	}
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	local := err == nil && from.Addr().Unmap().IsLoopback()
	if !local || r.Header.Get("X-Forwarded-For") != "" || r.Header.Get("Forwarded") != "" {
		return fault.New(fault.Forbidden,
			"without an API key, profiles are only for clients on the node's own machine: set RUSTKISS_API_KEY")
	}
	return nil
}
