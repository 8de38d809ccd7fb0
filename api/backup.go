package api

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node/archive"
)

var backupType = []string{"application/octet-stream"}

// backup answers with a file that holds all data.
func (s *Server) backup(rw *response, r *http.Request) error {
	return s.sendBackup(rw, r, archive.Write, s.node.Backups.Full)
}

// backupChanges answers with what is not in a repository that has the files in the body.
func (s *Server) backupChanges(rw *response, r *http.Request) error {
	body, err := rw.readJSON(r)
	if err != nil {
		return err
	}
	var stored struct{ Files archive.Stored }
	if err := json.Unmarshal(body, &stored); err != nil {
		return fault.New(fault.InvalidArgument, "the body is no list of files: %v", err)
	}
	return s.sendBackup(rw, r, archive.WriteChanges, func(ctx context.Context) (*archive.Backup, error) {
		return s.node.Backups.Changes(ctx, stored.Files)
	})
}

// sendBackup sends the backup that take returns. When something goes wrong on the way, the
// connection breaks off: what has arrived is no backup, and its reader says so.
func (s *Server) sendBackup(rw *response, r *http.Request, write func(io.Writer, archive.Info, io.Reader) error,
	take func(context.Context) (*archive.Backup, error),
) error {
	// First the node writes down its state, which takes longer than a request may if it is large.
	wait, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(s.streams, cancel)()
	b, err := take(wait)
	if err != nil {
		return err
	}
	defer b.Close()
	rw.streaming = true
	rw.setOffset(b.Offset)
	rw.Header()["Content-Type"] = backupType
	rw.Header().Set("Content-Disposition", fmt.Sprintf(`attachment; filename="kissvdb-%d.backup"`, b.Offset))
	rw.WriteHeader(http.StatusOK)
	if r.Method == http.MethodHead {
		return nil
	}
	w, end := s.newPatientWriter(rw)
	defer end()
	if err := write(w, b.Info, b); err != nil {
		s.log.Warn("a backup was cut off", "request_id", rw.id, "error", err)
		panic(http.ErrAbortHandler)
	}
	return nil
}

// listBackups lists what the continuous backup has.
func (s *Server) listBackups(rw *response, r *http.Request) error {
	ctx, cancel := s.deadline(r)
	defer cancel()
	saved, err := s.node.Backups.List(ctx)
	if err != nil {
		return err
	}
	rw.setOffset(s.node.Offset())
	return rw.sendValue(saved)
}

// startBackup begins a full backup to where the continuous one is kept.
func (s *Server) startBackup(rw *response, _ *http.Request) error {
	if err := s.node.Backups.Start(); err != nil {
		return err
	}
	rw.setOffset(s.node.Offset())
	return rw.sendValue(map[string]bool{"running": true})
}

// patientWriter gives a client time for each write, not for all of them, until ctx ends.
type patientWriter struct {
	server *Server
	ctx    context.Context
	rw     *response
	ctl    *http.ResponseController
}

// newPatientWriter returns a writer for a response that ends with the node at the latest,
// and a function to call after the last write.
func (s *Server) newPatientWriter(rw *response) (w *patientWriter, end func()) {
	w = &patientWriter{server: s, ctx: s.streams, rw: rw, ctl: http.NewResponseController(rw.ResponseWriter)}
	stop := afterDone(s.streams, func() { s.writeUntil(w.ctl, time.Now().Add(time.Second)) })
	return w, func() {
		stop()
		s.writeUntil(w.ctl, time.Time{})
	}
}

// Write implements io.Writer.
func (w *patientWriter) Write(b []byte) (int, error) {
	if err := w.ctx.Err(); err != nil {
		return 0, err
	}
	w.server.writeUntil(w.ctl, time.Now().Add(w.server.cfg.StreamWriteTimeout))
	return w.rw.Write(b)
}
