package api

import (
	"bytes"
	"fmt"
	"net/http"
	"net/netip"
	"runtime/pprof"
	"runtime/trace"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// Profiles of the process, as package net/http/pprof has them, but only for the API key and
// without the command line, which may have the key.

// A CPU profile or an execution trace takes profileTime unless the request says otherwise.
const (
	profileTime    = 30
	maxProfileTime = 300
)

// getProfile sends a profile in the format of go tool pprof, or as text with debug=1. Without a
// name, it lists them.
func (s *Server) getProfile(rw *response, r *http.Request) error {
	name, err := rw.pathParam(r, "*")
	if err == nil {
		err = rw.checkProfiling(r)
	}
	if err != nil {
		return err
	}
	seconds, err := rw.query.uint("seconds", profileTime)
	if err != nil {
		return err
	}
	if seconds == 0 || seconds > maxProfileTime {
		return fault.New(fault.InvalidArgument, "seconds must be from 1 to %d", maxProfileTime)
	}
	debug, err := rw.query.uint("debug", 0)
	if err != nil {
		return err
	}
	var profile bytes.Buffer
	contentType := backupType
	switch known := pprof.Lookup(name); {
	case name == "":
		contentType = textType
		profile.WriteString("profile\ntrace\n")
		for _, p := range pprof.Profiles() {
			fmt.Fprintln(&profile, p.Name())
		}
	case known != nil:
		err = known.WriteTo(&profile, int(min(debug, 2)))
		if debug > 0 {
			contentType = textType
		}
	case r.Method == http.MethodHead && (name == "profile" || name == "trace"):
	case name == "profile":
		err = s.record(r, seconds, func() error { return pprof.StartCPUProfile(&profile) }, pprof.StopCPUProfile)
	case name == "trace":
		err = s.record(r, seconds, func() error { return trace.Start(&profile) }, trace.Stop)
	default:
		return fault.New(fault.NotFound, "there is no profile of this name: /debug/pprof/ lists them")
	}
	if err != nil {
		return err
	}
	rw.streaming = true // its duration says nothing
	rw.Header()["Content-Type"] = contentType
	rw.WriteHeader(http.StatusOK)
	w, end := s.newPatientWriter(rw)
	defer end()
	if _, err := w.Write(profile.Bytes()); err != nil {
		panic(http.ErrAbortHandler)
	}
	return nil
}

// record runs a recording for some seconds, or until the client or the node ends.
func (s *Server) record(r *http.Request, seconds uint64, start func() error, stop func()) error {
	if err := start(); err != nil {
		return fault.New(fault.Overloaded, "another recording is running: %v", err)
	}
	defer stop()
	select {
	case <-time.After(time.Duration(seconds) * time.Second):
	case <-r.Context().Done():
	case <-s.streams.Done():
	}
	return nil
}

// checkProfiling refuses clients on other machines if there is no API key. A proxy on this
// machine speaks for others.
func (rw *response) checkProfiling(r *http.Request) error {
	if rw.bearer.principal != nil {
		return nil
	}
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil || !from.Addr().Unmap().IsLoopback() || r.Header.Get("X-Forwarded-For") != "" || r.Header.Get("Forwarded") != "" {
		return fault.New(fault.Forbidden, "without an API key, profiles are only for clients on the node's own machine: set RUSTKISS_API_KEY")
	}
	return nil
}
