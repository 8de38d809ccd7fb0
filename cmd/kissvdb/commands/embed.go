package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
)

// Embedded holds the arguments of the commands that print the status of a collection's embedding.
type Embedded struct {
	Collection string `arg:"" help:"Name of the collection of documents."`
	Wait       bool   `help:"Show the progress until all earlier changes are embedded or set aside. Fail if a switch is held."`
}

// SetEmbedding sets how a collection of documents is embedded.
type SetEmbedding struct {
	Model          string   `required:"" placeholder:"NAME" help:"The provider's name for the embedding model."`
	Fields         []string `required:"" placeholder:"FIELD" help:"Fields that hold the texts."`
	TitleField     string   `placeholder:"FIELD" help:"Field with a title that precedes each passage, for the model and for the words."`
	FilterFields   []string `placeholder:"FIELD" help:"Fields that the filters of questions and the rules of tokens may use."`
	Dimensions     int64    `min:"0" max:"65536" default:"0" help:"How many numbers each vector has; 0 = the model's default."`
	PassageBytes   int64    `min:"1" max:"1000000000" default:"1000" help:"Maximum size of a passage."`
	MaxPassages    int64    `min:"1" max:"1000000000" default:"2000" help:"A document with more passages is set aside."`
	PassagePrefix  string   `placeholder:"TEXT" help:"Text that the model expects before a passage."`
	QuestionPrefix string   `placeholder:"TEXT" help:"Text that the model expects before a question."`
	Embedded
}

// Help returns the long text of --help.
func (*SetEmbedding) Help() string {
	return "The nodes send the texts to the provider at their EMBED_URL, and follow every change of the documents. " +
		"An earlier setting is replaced as a whole, once all passages are embedded again. Example:\n\n" +
		"  kissvdb embed set articles --model nomic-embed-text --fields text --title-field title --wait"
}

// Run stores the setting.
func (c *SetEmbedding) Run(ctx context.Context, s *Session) error {
	status, err := s.Documents(c.Collection).SetEmbedding(ctx, client.Embedding{
		Model: c.Model, Fields: c.Fields, TitleField: c.TitleField, FilterFields: c.FilterFields,
		Dimensions: int(c.Dimensions), PassageBytes: int(c.PassageBytes), MaxPassages: int(c.MaxPassages),
		PassagePrefix: c.PassagePrefix, QuestionPrefix: c.QuestionPrefix,
	})
	if err != nil {
		return err
	}
	if empty := s.explainNoMatch(ctx, c.Collection, nil); empty {
		return c.report(ctx, s, &status)
	}
	s.noteUnknownFields(ctx, c.Collection, "--fields", c.Fields)
	if c.TitleField != "" {
		s.noteUnknownFields(ctx, c.Collection, "--title-field", []string{c.TitleField})
	}
	s.noteUnknownFields(ctx, c.Collection, "--filter-fields", c.FilterFields)
	if err := c.report(ctx, s, &status); err != nil {
		return err
	}
	// During a switch, the setting that was just stored is the next setting.
	stored := cmp.Or(status.Next, &status.EmbeddingProgress)
	if strings.HasPrefix(stored.Error, noText) {
		fmt.Fprintf(s.Stderr, "warning: %s %s\n", noText, strings.Join(c.Fields, ", "))
	}
	return nil
}

// noText begins the error in the status of a setting that has nothing to embed.
const noText = "no document has text in the fields"

// ShowEmbedding prints the progress of a collection's embedding.
type ShowEmbedding struct {
	Embedded
	Reading
}

// Help returns the long text of --help.
func (*ShowEmbedding) Help() string {
	return "With -o json, also the whole setting. Example:\n\n  kissvdb embed status articles --wait"
}

// Run gets the status.
func (c *ShowEmbedding) Run(ctx context.Context, s *Session) error {
	status, err := s.Documents(c.Collection).Embedding(ctx)
	if err != nil {
		return err
	}
	return c.report(ctx, s, &status)
}

// RetryEmbedding queues the passages and documents that were set aside again.
type RetryEmbedding struct{ Embedded }

// Help returns the long text of --help.
func (*RetryEmbedding) Help() string { return "Example:\n\n  kissvdb embed retry articles --wait" }

// Run requests the retry.
func (c *RetryEmbedding) Run(ctx context.Context, s *Session) error {
	status, err := s.Documents(c.Collection).RetryEmbedding(ctx)
	if err != nil {
		return err
	}
	return c.report(ctx, s, &status)
}

// DropEmbedding deletes the setting and the passages of a collection.
type DropEmbedding struct {
	Collection string `arg:"" help:"Name of the collection of documents."`
}

// Help returns the long text of --help.
func (*DropEmbedding) Help() string {
	return "The documents stay. Example:\n\n  kissvdb embed drop articles"
}

// Run deletes the setting.
func (c *DropEmbedding) Run(ctx context.Context, s *Session) error {
	deleted, err := s.Documents(c.Collection).DropEmbedding(ctx)
	return s.printDeleted(deleted, err, "the embedding of "+c.Collection)
}

// report prints the status. If the user has asked to wait, it first waits for the embedding and updates the status.
func (c *Embedded) report(ctx context.Context, s *Session, status *client.EmbeddingStatus) (err error) {
	if c.Wait {
		if *status, err = c.wait(ctx, s); err != nil && !errors.Is(err, client.ErrSwitchHeld) {
			return err
		}
	}
	if err := s.Out.Note(status, "%s", describeStatus(c.Collection, *status)); err != nil {
		return err
	}
	failures := status.Failures
	if status.Next != nil {
		failures = slices.Concat(failures, status.Next.Failures)
	}
	for _, failure := range failures {
		fmt.Fprintf(s.Stderr, "warning: set aside in %q: %s\n", failure.ID, results.Printable(failure.Error))
	}
	if status.Next == nil || !status.Next.Held {
		return nil
	}
	if c.Wait {
		return errors.New(results.Printable(status.Next.Error))
	}
	fmt.Fprintf(s.Stderr, "warning: %s\n", results.Printable(status.Next.Error))
	return nil
}

// wait prints the progress to standard error when it changes, at most once a second, until the embedding is ready.
func (c *Embedded) wait(ctx context.Context, s *Session) (client.EmbeddingStatus, error) {
	last, printed := "", time.Now()
	status, err := s.Documents(c.Collection).WaitForEmbedding(ctx, func(status client.EmbeddingStatus) {
		if line := describeStatus(c.Collection, status); line != last && time.Since(printed) >= time.Second {
			fmt.Fprintln(s.Stderr, line)
			last, printed = line, time.Now()
		}
	})
	if errors.Is(err, context.Canceled) {
		err = errors.New("the wait was interrupted; the nodes go on embedding")
	}
	return status, err
}

// describeStatus returns the status as one line.
func describeStatus(collection string, status client.EmbeddingStatus) string {
	state := "in progress"
	if status.Ready {
		state = "ready"
	} else if status.Next != nil && status.Next.Held {
		state = "switch held"
	}
	parts := []string{collection + ": " + state, describeProgress(&status.EmbeddingProgress)}
	if status.Next != nil {
		parts = append(parts, "switching to "+describeProgress(status.Next))
	}
	return results.Printable(strings.Join(parts, "; "))
}

func describeProgress(p *client.EmbeddingProgress) string {
	text := fmt.Sprintf("%s with %s, %d queued, %d failed",
		p.Model, results.Count(p.Passages, "passage"), p.Queued, p.Failed)
	// While nothing waits, the last error is one of the failures, which are printed separately. So is the reason
	// for which a switch is held.
	if p.Error != "" && !p.Held && (p.Queued > 0 || p.Failed == 0) {
		text += " (last error: " + p.Error + ")"
	}
	return text
}
