package commands

import (
	"context"
	"errors"
	"net/url"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// Exit codes.
const (
	exitOK          = 0
	exitError       = 1
	exitUsage       = 2
	exitNotFound    = 3
	exitConflict    = 4 // the request conflicts with existing data
	exitUnavailable = 5
)

// exitCode returns the exit code for err. The argument verb is the command that failed, or nil if the
// command line could not be parsed. For compatibility, the commands that existed in version 0.1 fail only
// with exitError or exitUsage.
func exitCode(verb runner, err error) int {
	if _, ok := errors.AsType[*usage.Error](err); ok {
		return exitUsage
	}
	switch verb.(type) {
	case *Serve, *Dev, *Health, *Status,
		*Verify, *Vacuum, *Certs, *Bench, *Version:
		return exitError
	}
	var refused *client.Error
	var failed *url.Error // a request that got no response
	switch {
	case errors.As(err, &refused):
		return refusalCode(refused.Code)
	case errors.Is(err, client.ErrUnknownOutcome), errors.Is(err, context.DeadlineExceeded), errors.As(err, &failed):
		return exitUnavailable
	}
	return exitError
}

// refusalCode maps an error code of the API to an exit code.
func refusalCode(code client.Code) int {
	switch code {
	case client.ErrNotFound:
		return exitNotFound
	case client.ErrRevisionMismatch, client.ErrAlreadyExists, client.ErrOutOfRange, client.ErrWrongType,
		client.ErrDocumentsMismatch, client.ErrLocked, client.ErrLockLost:
		return exitConflict
	case client.ErrNoLeader, client.ErrStaleRead, client.ErrOverloaded, client.ErrRateLimited,
		client.ErrRequestTimeout, client.ErrTimeout, client.ErrUnavailable:
		return exitUnavailable
	}
	return exitError
}
