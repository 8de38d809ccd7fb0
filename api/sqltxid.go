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
	// draftsMark is prepended to the id of a transaction whose statements may be answered before they are
	// replicated, as requested with "Kiss-Drafts: allow". The mark is a zero so that nodes of version 0.4,
	// which parse the id as a number, still accept it.
	draftsMark = "0"

	// minDraftsPause and maxDraftsPause bound the exponential backoff of awaitDrafts, which waits about 2.5
	// seconds in total.
	minDraftsPause = 5 * time.Millisecond
	maxDraftsPause = 2 * time.Second
)

// A transactionID is the parsed id of an SQL transaction.
//
// A node may answer a statement before the statement is in the Raft log. Such a statement is called a draft.
// Other nodes cannot see drafts, so they could commit the transaction with statements missing. To prevent that,
// the id tells them that drafts may exist. See docs/decisions/0045-drafts.md.
type transactionID struct {
	// plain is the id as node.SQLTransaction.ID returns it.
	plain string
	// marked is true if the id began with draftsMark. The transaction may then have unreplicated
	// statements, so its commit must identify the last statement in the Kiss-Step header.
	marked bool
	// lastDraft is the POSITION in an id of the form ID.POSITION. A client creates such an id to share its
	// transaction with another program. POSITION identifies the last statement that was not yet replicated when
	// the client created the id.
	lastDraft record.SQLPosition
}

// parseTransactionID parses the forms ID, 0ID and ID.POSITION. Any other text is taken for a plain id.
func parseTransactionID(text string) transactionID {
	if plain, ok := strings.CutPrefix(text, draftsMark); ok && node.IsSQLTransactionID(plain) {
		return transactionID{plain: plain, marked: true}
	}
	if plain, position, found := strings.Cut(text, "."); found {
		if lastDraft, _, ok := parseStep(position); ok {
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
			// The transaction has ended, but let the request proceed. If it is a retry of a request that
			// succeeded, it gets the stored result; otherwise it fails with TransactionEnded anyway.
			return nil
		}
		if !fault.Is(err, fault.DraftsMissing) || pause > maxDraftsPause || !task.Sleep(ctx, pause) {
			return err
		}
	}
}

// refuseCommitWithoutStep returns the error for a commit that lacks the Kiss-Step header although its
// transaction may have unreplicated statements. Without the header, the node cannot tell whether it has all
// statements. If tx.Flush fails, for example because the transaction has already ended, that error is
// returned instead.
func refuseCommitWithoutStep(ctx context.Context, tx *node.SQLTransaction) error {
	if _, err := tx.Flush(ctx); err != nil {
		return err
	}
	return fault.New(fault.DraftsMissing, "the transaction may have drafts, so its commit needs %s: "+
		"commit through the client that began it, or turn the drafts of that client off", stepHeader)
}
