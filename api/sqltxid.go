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
	// draftsMark precedes the id of a transaction whose begin has announced drafts. Nodes of 0.4 read
	// the id as a number, so they accept it with the mark.
	draftsMark = "0"

	// A request that waits for drafts doubles its pauses between these limits, which makes about 2.5 s.
	minDraftsPause = 5 * time.Millisecond
	maxDraftsPause = 2 * time.Second
)

// A transactionID is a parsed id of an SQL transaction. The log does not show whether a node has drafts, so
// the id carries what a node must know to commit all statements or none. See docs/decisions/0045-drafts.md.
type transactionID struct {
	plain  string             // as node.SQLTransaction.ID returns it
	marked bool               // there may be drafts, of which only Kiss-Step tells
	floor  record.SQLPosition // the position of the last draft when the id was passed on; zero = none
}

// parseTransactionID parses the forms ID, 0ID and ID.POSITION. Any other text is taken for a plain id.
func parseTransactionID(text string) transactionID {
	if plain, ok := strings.CutPrefix(text, draftsMark); ok && node.IsSQLTransactionID(plain) {
		return transactionID{plain: plain, marked: true}
	}
	if plain, position, found := strings.Cut(text, "."); found {
		if floor, ok := parsePosition(position); ok {
			return transactionID{plain: plain, floor: floor}
		}
	}
	return transactionID{plain: text}
}

// awaitDrafts returns when the log has the statements of tx up to floor, which their client is sending. If
// they do not arrive, the error is fault.DraftsMissing.
func awaitDrafts(ctx context.Context, tx node.SQLTransaction, floor record.SQLPosition) error {
	tx.After = floor
	for pause := minDraftsPause; ; pause *= 2 {
		_, err := tx.Flush(ctx)
		if fault.Is(err, fault.TransactionEnded) {
			return nil // The request is refused in turn, unless it repeats one that has succeeded.
		}
		if !fault.Is(err, fault.DraftsMissing) || pause > maxDraftsPause || !task.Sleep(ctx, pause) {
			return err
		}
	}
}

// refuseBlindCommit returns the error of a commit that has a marked id and no position. Only the log can tell
// whether the transaction is still open.
func refuseBlindCommit(ctx context.Context, tx *node.SQLTransaction) error {
	if _, err := tx.Flush(ctx); err != nil {
		return err
	}
	return fault.New(fault.DraftsMissing, "the transaction may have drafts, so its commit needs %s: "+
		"commit through the client that began it, or turn the drafts of that client off", stepHeader)
}
