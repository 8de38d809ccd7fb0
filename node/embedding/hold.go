package embedding

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/fsm/state"
)

// reasonToHold returns why the next index would answer far worse than the active index, or "" if it would not.
//
// A few documents cannot hold a switch. Otherwise any user who may write one could prevent a change of the model.
func (b *builder) reasonToHold(ctx context.Context) (string, error) {
	refused := 0
	err := b.eachFate(ctx, b.index.failurePrefix(), func(f fate) error {
		if f == refusedByProvider {
			refused++
		}
		return nil
	})
	if err != nil {
		return "", err
	}
	answered, fates := 0, map[fate]int{}
	err = b.eachFate(ctx, b.index.source.Active.manifestPrefix(), func(f fate) error {
		fates[f]++
		if f != neverAnswered {
			answered++
		}
		if fates[stillAnswered] > 0 && answered >= 2*refused {
			return errEnough
		}
		return nil
	})
	switch {
	case errors.Is(err, errEnough):
		return "", nil
	case err != nil:
		return "", err
	case answered < 2*refused:
		return fmt.Sprintf("the provider has refused %d of the %d documents that the active setting answers",
			refused, answered), nil
	case fates[lost] > 0:
		return "the next setting has none of the documents that the active setting answers", nil
	}
	return "", nil
}

// fate is what a switch would do to a document.
type fate int

const (
	neverAnswered fate = iota // The active index has no passage of it.
	stillAnswered
	onlyTitle         // Both indexes have only its title, which says nothing about the fields.
	refusedByProvider // At least half of its passages are refused, and more than in the active index.
	lost              // The next index has none of its text for another reason.
)

// eachFate calls visit with the fate of each document that has a manifest or a failure under the given prefix.
func (b *builder) eachFate(ctx context.Context, prefix string, visit func(fate) error) error {
	return b.eachPage(ctx, prefix, func(items []*state.Item) error {
		b.workUntil(time.Now())
		for _, item := range items {
			f, err := b.fateOf(ctx, member(item.Value(), "id"))
			if err == nil {
				err = visit(f)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

func (b *builder) fateOf(ctx context.Context, id string) (fate, error) {
	before, err := b.readCoverage(ctx, b.index.source.Active, id)
	if err != nil || len(before.fields) == 0 {
		return neverAnswered, err
	}
	after, err := b.readCoverage(ctx, b.index, id)
	if err != nil {
		return neverAnswered, err
	}
	// If the fields are misspelled, a title takes the place of the text, which must not pass for the document.
	hadText := slices.ContainsFunc(before.fields, func(field string) bool { return field != b.index.Setting.TitleField })
	switch {
	case after.refused > before.refused && after.refused >= len(after.fields):
		return refusedByProvider, nil
	case slices.ContainsFunc(after.fields, b.index.Setting.embeds):
		return stillAnswered, nil
	case hadText || len(after.fields) == 0:
		return lost, nil
	}
	return onlyTitle, nil
}

// coverage describes the current passages of a document in an index.
type coverage struct {
	fields  []string // the field of each passage that has a point
	refused int
}

func (s *Service) readCoverage(ctx context.Context, x *index, id string) (c coverage, err error) {
	item, has, err := s.readHoldings(ctx, x, id)
	if err != nil {
		return c, err
	}
	for _, p := range x.parse(id, item).passages {
		if _, stored := has.points[p.id]; stored {
			c.fields = append(c.fields, p.field)
		}
	}
	f, _ := decode[failure](has.failure)
	c.refused = len(f.Passages)
	return c, nil
}

// explainHold returns the error of a held switch. detail is the other error of the next index, which may be empty.
func explainHold(reason, detail string) string {
	if detail != "" {
		reason += " (" + detail + ")"
	}
	return "the switch is held, because " + reason + ": store a corrected setting, or force the switch with " +
		"kissvdb embed drop and kissvdb embed set"
}
