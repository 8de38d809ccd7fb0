package api

import (
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/node/backup"
)

// backupHandlers serves /v1/backup and /v1/backups.
type backupHandlers struct {
	service *backup.Service
	// offset returns the newest offset that the node has applied.
	offset func() uint64
	// halted is canceled when the node halts because its data differs from the cluster's.
	halted context.Context
	policy streamPolicy
}

// full sends a full backup as a single file.
func (h *backupHandlers) full(w *response, r *request) error {
	return h.send(w, r, archive.Write, h.service.Full)
}

// incremental sends the files that the client's backup repository lacks. The request body lists the files
// that the repository already has.
func (h *backupHandlers) incremental(w *response, r *request) error {
	body, err := r.readJSON()
	if err != nil {
		return err
	}
	stored, err := decodeStoredFiles(body)
	if err != nil {
		return fault.New(fault.InvalidArgument, "the body is not a valid list of files: %v", err)
	}
	return h.send(w, r, archive.WriteChanges, func(ctx context.Context) (*archive.Backup, error) {
		return h.service.Changes(ctx, stored)
	})
}

// decodeStoredFiles decodes the body of a request for an incremental backup. It leaves out the files of which a
// backup can omit nothing, because a long list of empty objects would take 20 times its size.
func decodeStoredFiles(body []byte) (stored archive.Stored, err error) {
	var list struct{ Files jsontext.Value }
	if err := json.Unmarshal(body, &list); err != nil || wire.IsNull(list.Files) {
		return nil, err
	}
	if list.Files.Kind() != '[' {
		return nil, errors.New("files must be an array")
	}
	for element := range wire.Elements(list.Files) {
		var file archive.StoredFile
		if err := json.Unmarshal(element, &file); err != nil {
			return nil, err
		}
		if file.ID != "" && file.Size > 0 {
			stored = append(stored, file)
		}
	}
	return stored, nil
}

// send obtains a backup from the take callback, and streams it to the client with the write callback. If
// writing fails, the connection is aborted, so that the client detects the truncation.
func (h *backupHandlers) send(w *response, r *request, write func(io.Writer, archive.Info, io.Reader) error,
	take func(context.Context) (*archive.Backup, error),
) error {
	// Do not apply the request timeout, because taking a snapshot of a large store can last longer than
	// that timeout.
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(h.policy.draining, cancel)()
	resume := h.policy.suspendDeadline(w)
	b, err := take(ctx)
	resume()
	if err != nil {
		return err
	}
	defer b.Close()
	audit(w, r, nil, "backup", "download")
	w.setOffset(b.Offset)
	w.Header().Set("Content-Disposition", fmt.Sprintf(`attachment; filename="kissvdb-%d.backup"`, b.Offset))
	send := func(body io.Writer) error { return write(body, b.Info, b) }
	if err := h.policy.download(w, r, binaryType, send); err != nil {
		w.log.Warn("a backup was cut off", "request_id", w.requestID, "error", err)
		panic(http.ErrAbortHandler)
	}
	return nil
}

// list lists the contents of the continuous backup.
func (h *backupHandlers) list(w *response, r *request) error {
	saved, err := h.service.List(r.deadline())
	if err != nil {
		return err
	}
	return w.reply(h.offset(), saved)
}

// start starts a full backup, which is stored in the same place as the continuous backup.
func (h *backupHandlers) start(w *response, r *request) error {
	if err := context.Cause(h.halted); err != nil {
		return err
	}
	if err := h.service.Start(); err != nil {
		return err
	}
	audit(w, r, nil, "backup", "continuous")
	return w.reply(h.offset(), map[string]bool{"running": true})
}
