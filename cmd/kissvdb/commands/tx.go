package commands

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// Tx runs a transaction.
type Tx struct {
	File string `arg:"" help:"File with the operations, in JSON. With -, the standard input."`
}

// Help returns the long text of --help.
func (*Tx) Help() string {
	return "Either all operations take effect, or none. " +
		"The file has the body of POST /v1/tx, or only its array of operations. Example:\n\n" +
		`  echo '[{"op":"state.put","key":"a","value":1},{"op":"state.delete","key":"b"}]' | kissvdb tx -`
}

// Run runs the transaction.
func (c *Tx) Run(ctx context.Context, s *Session) error {
	text, err := s.file(c.File)
	if err != nil {
		return err
	}
	text = trimBOM(text)
	if reason := jsonProblem(text); reason != "" {
		return usage.Invalid(c.File, reason)
	}
	body := any(json.RawMessage(text))
	if bytes.HasPrefix(bytes.TrimSpace(text), []byte("[")) {
		body = map[string]any{"operations": body}
	}
	var response struct {
		Results []json.RawMessage `json:"results"`
	}
	if err := s.Call(ctx, http.MethodPost, "/v1/tx?strict=1", body, &response); err != nil {
		return err
	}
	return s.Out.Note(response, "%s done", results.Count(len(response.Results), "operation"))
}

// file reads the named file, or standard input if name is "-".
func (s *Session) file(name string) ([]byte, error) {
	if name == "-" {
		return s.read("<file>", name)
	}
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, fmt.Errorf("%w; - reads the standard input", err)
	}
	return text, nil
}
