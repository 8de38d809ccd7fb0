package api

import (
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

// The headers of SQL requests. They are no members of the body, because refusals have them too, and
// because nodes of 0.3 must ignore them.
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

// decodeTimeout decodes how long the SQL of a request may run. tx may be nil. It must be called before r.deadline.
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
		// The request may wait that long for the lock, run that long, and wait twice as long for slower members.
		r.timeout += 4 * limits.Timeout()
		w.setWriteDeadline(time.Now().Add(2 * r.timeout))
	}
	return nil
}

// decodeStep decodes which step of its transaction a request follows, and whether it may be a draft.
func decodeStep(header http.Header, tx *node.SQLTransaction) error {
	if text := header.Get(stepHeader); text != "" {
		var ok bool
		if tx.After, ok = parsePosition(text); !ok {
			return fault.New(fault.InvalidArgument,
				"%s is %q, it must be that of a response in the transaction", stepHeader, wire.Clip(text))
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

// setStep sets the headers with the position of a transaction, if it has one.
func setStep(w *response, tx *node.SQLTransaction) {
	if at := tx.After; !at.IsZero() {
		w.Header()[stepHeader] = []string{fmt.Sprintf("%x-%x-%x", at.Step, at.Time, at.Chain)}
	}
	if tx.Drafts > 0 {
		w.Header()[draftsHeader] = []string{strconv.Itoa(tx.Drafts)}
	}
}

func parsePosition(text string) (at record.SQLPosition, ok bool) {
	fields := strings.SplitN(text, "-", 3)
	var numbers [3]uint64
	for i, field := range fields {
		var err error
		if numbers[i], err = strconv.ParseUint(field, 16, 64); err != nil {
			return at, false
		}
	}
	at = record.SQLPosition{Step: numbers[0], Time: int64(numbers[1]), Chain: numbers[2]}
	return at, len(fields) == len(numbers) && at.IsValid()
}
