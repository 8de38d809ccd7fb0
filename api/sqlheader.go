package api

import (
	"encoding/hex"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// These are the headers of SQL requests and responses. Headers are used instead of JSON fields for two reasons:
// error responses must carry these values too, and nodes of version 0.3 ignore headers that they do not know.
const (
	stepHeader     = "Kiss-Step"
	draftsHeader   = "Kiss-Drafts"
	lockWaitHeader = "Kiss-Busy-Timeout"
	timeoutHeader  = "Kiss-Statement-Timeout"
)

// decodeLockWait decodes how long a request may wait for the write lock.
func decodeLockWait(r *request) error {
	text := r.Header.Get(lockWaitHeader)
	if text == "" {
		return nil
	}
	ms, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return fault.New(fault.InvalidArgument,
			"%s is %q, it must be a number of milliseconds", lockWaitHeader, wire.Clip(text))
	}
	r.write.LockWaitMS = record.Some(ms)
	return nil
}

// decodeTimeout decodes how long the SQL of a request may run. tx may be nil. decodeTimeout must be called
// before r.deadline, because it may extend the request timeout.
func decodeTimeout(w *response, r *request, tx *node.SQLTransaction) error {
	limits := &r.write.SQLLimits
	if values := r.Header[timeoutHeader]; values != nil {
		ms, err := strconv.ParseInt(values[0], 10, 64)
		if err != nil || ms < 1 || ms > record.MaxSQLTimeoutMS {
			return fault.New(fault.InvalidArgument, "%s is %q, it must be a number of milliseconds from 1 to %d",
				timeoutHeader, wire.Clip(values[0]), record.MaxSQLTimeoutMS)
		}
		limits.TimeoutMS = ms
	}
	if tx != nil {
		*limits = tx.Limit(*limits)
	}
	if limits.Lifted() {
		// Extend the request timeout by four times the statement timeout: once to wait for the write lock,
		// once to run the statement, and twice to wait for slower cluster members.
		r.timeout += 4 * limits.Timeout()
		w.setWriteDeadline(time.Now().Add(2 * r.timeout))
	}
	return nil
}

// decodeStep copies two headers into tx: Kiss-Step, the position of the transaction's previous statement,
// and Kiss-Drafts, which allows the node to respond before the statement is replicated.
func decodeStep(header http.Header, tx *node.SQLTransaction) error {
	if text := header.Get(stepHeader); text != "" {
		var ok bool
		if tx.After, tx.Salt, ok = parseStep(text); !ok {
			return fault.New(fault.InvalidArgument,
				"%s is %q, but must be copied from a response in the same transaction", stepHeader, wire.Clip(text))
		}
	}
	switch text := header.Get(draftsHeader); {
	case text == "":
	case text != "allow" || tx.After.IsZero():
		return fault.New(fault.InvalidArgument, "%s must be \"allow\", and needs %s", draftsHeader, stepHeader)
	default:
		tx.MayDraft = true
	}
	return nil
}

// setStep sets Kiss-Step to the position of tx, and Kiss-Drafts to the number of its statements that may
// not be replicated yet. It omits a header whose value is zero.
func setStep(w *response, tx *node.SQLTransaction) {
	if !tx.After.IsZero() {
		w.Header()[stepHeader] = []string{formatStep(tx.After, tx.Salt)}
	}
	if tx.Drafts > 0 {
		w.Header()[draftsHeader] = []string{strconv.Itoa(tx.Drafts)}
	}
}

// formatStep returns the value of Kiss-Step: the three numbers of a position, and the salt of a draft unless it is zero.
func formatStep(at record.SQLPosition, salt record.Secret) string {
	if salt.IsZero() {
		return fmt.Sprintf("%x-%x-%x", at.Step, at.Time, at.Chain)
	}
	return fmt.Sprintf("%x-%x-%x-%x", at.Step, at.Time, at.Chain, salt[:])
}

// parseStep is the inverse of formatStep.
func parseStep(text string) (at record.SQLPosition, salt record.Secret, ok bool) {
	var numbers [3]uint64
	fields := strings.SplitN(text, "-", len(numbers)+1)
	if len(fields) < len(numbers) {
		return at, salt, false
	}
	for i := range numbers {
		var err error
		if numbers[i], err = strconv.ParseUint(fields[i], 16, 64); err != nil {
			return at, salt, false
		}
	}
	if len(fields) > len(numbers) {
		decoded, err := hex.DecodeString(fields[len(numbers)])
		if err != nil || len(decoded) != len(salt) {
			return at, salt, false
		}
		salt = record.Secret(decoded)
	}
	at = record.SQLPosition{Step: numbers[0], Time: int64(numbers[1]), Chain: numbers[2]}
	return at, salt, at.IsValid()
}
