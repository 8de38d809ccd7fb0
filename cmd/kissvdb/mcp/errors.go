package mcp

import (
	"context"
	"errors"
	"fmt"

	"github.com/kissvdb/kissvdb/api/client"
)

func errArguments(format string, args ...any) error {
	return &client.Error{Code: client.ErrInvalidArgument, Message: fmt.Sprintf(format, args...)}
}

// An advisedError tells the agent what to do. The messages of the nodes speak of routes and commands, not of tools.
type advisedError struct {
	error
	advice string
}

func (e advisedError) Unwrap() error { return e.error }

func advise(err error, advice string) error { return advisedError{err, advice} }

// explain replaces or adds to the errors that any tool can have. ctx is the call's context.
func (s *Server) explain(ctx context.Context, err error) error {
	switch {
	case errors.Is(err, client.ErrUnknownOutcome):
		return err
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return &client.Error{Code: client.ErrTimeout, Message: "the call has not finished within a minute; ask for less at a time"}
	case errors.Is(err, client.ErrUnauthorized):
		return advise(err, "The user must give kissvdb mcp a valid key or token: "+
			"with --token-file, or as KISSVDB_API_KEY in the env block of the application's configuration.")
	}
	return err
}

// describeError returns err in the form of the errors of the HTTP API, with its advice as a note.
func describeError(err error) result {
	described := result{"error": "unreachable", "message": err.Error()}
	if errors.Is(err, client.ErrUnknownOutcome) {
		const advice = "; the write may have taken effect, so check before you repeat it"
		described = result{"error": client.ErrUnknownOutcome, "message": err.Error() + advice}
	} else if refused, ok := errors.AsType[*client.Error](err); ok {
		described = result{"error": refused.Code, "message": refused.Message}
	}
	if advised, ok := errors.AsType[advisedError](err); ok {
		described.addNote(advised.advice)
	}
	return described
}
