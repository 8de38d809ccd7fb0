package commands

import (
	"errors"
	"regexp"

	"github.com/kissvdb/kissvdb/api/client"
)

// hints maps error codes to advice for the user. ErrInsufficientStorage and ErrNotEnabled have no hint,
// because the node's message already says what is missing and what to do about it.
var hints = map[client.Code]string{
	client.ErrUnauthorized:     "--api-key (RUSTKISS_API_KEY) takes the API key or a token",
	client.ErrForbidden:        "kissvdb token creates a token with access to it",
	client.ErrNotFound:         "kissvdb list, doc list, vector list and status show what exists",
	client.ErrMethodNotAllowed: "the node may be older than this program",
	client.ErrNoLeader:         "kissvdb status shows which nodes are missing, and --local reads without them",
	client.ErrStaleRead:        "try again, or read with --local",
	client.ErrOverloaded:       "try again later",
	client.ErrRevisionMismatch: "read it again; -o json prints the revision",
	client.ErrInternal:         "see the node's log for details",
	client.ErrPayloadTooLarge:  "kissvdb import sends large files in parts",
}

// unknownCall matches the refusals of a call whose text is not in the database, which no other token would help.
var unknownCall = regexp.MustCompile(`the set ".*" has no statement |there is no set "|is not the name of a statement`)

// resourceAsCollection matches the refusal of a collection that is named as in import and export, such as doc/books.
var resourceAsCollection = regexp.MustCompile(`^collection "(doc/|vector/).* is not a valid name`)

func hintFor(refused *client.Error) string {
	if refused.Code == client.ErrForbidden && unknownCall.MatchString(refused.Message) {
		return "check the name, and that kissvdb deploy has stored the statement"
	}
	if match := resourceAsCollection.FindStringSubmatch(refused.Message); match != nil {
		return "name the collection without " + match[1]
	}
	return hints[refused.Code]
}

// explain returns the message of err, with a hint on what to do next.
func explain(err error) string {
	text := err.Error()
	if errors.Is(err, client.ErrTransactionEnded) {
		return text + "; nothing of the transaction is written"
	}
	if refused, ok := errors.AsType[*client.Error](err); ok {
		if hint := hintFor(refused); hint != "" {
			text += "; " + hint
		}
	}
	if errors.Is(err, client.ErrUnknownOutcome) {
		text += "; it may have taken effect, so check before you retry"
	}
	return text
}
