package api

import (
	"context"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node"
)

const (
	// draftsMark is prepended to the id of a transaction that was begun with "Kiss-Drafts: allow". Nodes of
	// version 0.4 parse the id as a number, so they accept the leading zero.
	draftsMark = "0"

	// minDraftsPause and maxDraftsPause bound the exponential backoff of awaitDrafts, which waits about 2.5
	// seconds in total.
	minDraftsPause = 5 * time.Millisecond
	maxDraftsPause = 2 * time.Second
)

// A transactionID is the parsed id of an SQL transaction. A transaction may have drafts: statements that
// one node has answered before they are in the log. Other nodes cannot see drafts, so the id carries the
// information that they need to commit either all statements or none. See docs/decisions/0045-drafts.md.
type transactionID struct {
	// plain is the id as node.SQLTransaction.ID returns it.
	plain string
	// marked is true if the id began with draftsMark. The transaction may then have drafts, so its commit
	// needs Kiss-Step.
	marked bool
	// lastDraft is the position of the newest draft at the time when the client shared the id. It is zero
	// if the id includes no position.
	lastDraft record.SQLPosition
}

// parseTransactionID parses the forms ID, 0ID and ID.POSITION. Any other text is taken for a plain id.
func parseTransactionID(text string) transactionID {
	if plain, ok := strings.CutPrefix(text, draftsMark); ok && node.IsSQLTransactionID(plain) {
		return transactionID{plain: plain, marked: true}
	}
	if plain, position, found := strings.Cut(text, "."); found {
		if lastDraft, ok := parsePosition(position); ok {
			return transactionID{plain: plain, lastDraft: lastDraft}
		}
	}
	return transactionID{plain: text}
}

// awaitDrafts waits until the log contains the statements of tx up to the position lastDraft. The client
// that began the transaction is expected to send them. If they do not arrive in time, the error is
// fault.DraftsMissing.
func awaitDrafts(ctx context.Context, tx node.SQLTransaction, lastDraft record.SQLPosition) error {
	tx.After = lastDraft
	for pause := minDraftsPause; ; pause *= 2 {
		_, err := tx.Flush(ctx)
		if fault.Is(err, fault.TransactionEnded) {
			// Let the request proceed. It fails with the same error, unless it is a retry of a request that
			// succeeded.
			return nil
		}
		if !fault.Is(err, fault.DraftsMissing) || pause > maxDraftsPause || !task.Sleep(ctx, pause) {
			return err
		}
	}
}

// refuseCommitWithoutStep returns the error for a commit that lacks Kiss-Step although its transaction may
// have drafts. It first calls Flush, which goes through the log, to find out whether the transaction has
// already ended.
func refuseCommitWithoutStep(ctx context.Context, tx *node.SQLTransaction) error {
	if _, err := tx.Flush(ctx); err != nil {
		return err
	}
	return fault.New(fault.DraftsMissing, "the transaction may have drafts, so its commit needs %s: "+
		"commit through the client that began it, or turn the drafts of that client off", stepHeader)
}
