package client

import (
	"context"
	"net/http"
	"time"
)

// An Embedding is the setting by which the cluster splits the documents of a collection into passages and embeds
// them. Model and Fields are required.
type Embedding struct {
	// Model is the provider's name for the embedding model.
	Model string `json:"model"`
	// Fields lists the paths of the texts. Each leads to a string or to an array of strings.
	Fields []string `json:"fields"`
	// FilterFields lists the fields that the filter of a [Question] and the rules of a token may use.
	FilterFields []string `json:"filter_fields,omitzero"`
	// Dimensions, if not zero, asks the provider for vectors of this length.
	Dimensions int `json:"dimensions,omitzero"`
	// PassageBytes is the maximum size of a passage. Zero means 1,000.
	PassageBytes int `json:"passage_bytes,omitzero"`
	// MaxPassages is the number of passages above which a document is set aside. Zero means 2,000.
	MaxPassages int `json:"max_passages,omitzero"`
	// PassagePrefix and QuestionPrefix precede the texts that are sent to the provider, as some models require.
	PassagePrefix  string `json:"passage_prefix,omitzero"`
	QuestionPrefix string `json:"question_prefix,omitzero"`
	// TitleField, if not empty, is the path of a title whose first 200 bytes precede each passage, for the model
	// and for the words.
	TitleField string `json:"title_field,omitzero"`
}

// EmbeddingProgress is a setting, and how far the cluster has got with it.
type EmbeddingProgress struct {
	Embedding
	Passages int                `json:"passages"`          // the number of passages that have a vector
	Queued   int                `json:"queued"`            // the number of documents that wait
	Failed   int                `json:"failed"`            // the number of passages and documents that were set aside
	Failures []EmbeddingFailure `json:"failures,omitzero"` // the first few of those
	Error    string             `json:"error,omitzero"`    // the last error, if any
	// Held is true if the cluster does not switch to this setting, because answers would be lost. Error says why.
	Held bool `json:"held,omitzero"`
}

// An EmbeddingFailure says why a document, or one of its passages, was set aside.
type EmbeddingFailure struct {
	ID    string `json:"id"`
	Error string `json:"error"`
}

// EmbeddingStatus describes the setting that answers questions, and the setting that is about to replace it.
type EmbeddingStatus struct {
	EmbeddingProgress
	// Next is nil unless a switch to another setting is pending.
	Next *EmbeddingProgress `json:"next,omitzero"`
	// Ready is true if no switch is pending, and every change that the client has seen is embedded or set aside.
	Ready bool `json:"ready"`
}

// SetEmbedding makes the cluster embed the collection's documents in the background, and follow their changes. An
// earlier setting keeps answering questions until its successor is complete. The same setting again changes nothing.
func (d Documents) SetEmbedding(ctx context.Context, setting Embedding) (status EmbeddingStatus, err error) {
	body, err := encode(setting)
	if err != nil {
		return status, err
	}
	err = d.sendEmbed(ctx, request{kind: write, method: http.MethodPut, body: body}, &status)
	return status, err
}

// Embedding returns the collection's setting and its progress. Without a setting, the error is [ErrNotFound].
func (d Documents) Embedding(ctx context.Context) (status EmbeddingStatus, err error) {
	err = d.sendEmbed(ctx, request{method: http.MethodGet}, &status)
	return status, err
}

// WaitForEmbedding waits until no switch is pending, and the changes from before the call are embedded or set aside.
// An outage of the provider does not end the wait, but a held switch does: its status is returned with the error
// [ErrSwitchHeld]. If progress is not nil, it receives each status after which the wait goes on.
func (d Documents) WaitForEmbedding(ctx context.Context, progress func(EmbeddingStatus)) (EmbeddingStatus, error) {
	const minPause, maxPause = 20 * time.Millisecond, 500 * time.Millisecond
	d.client = d.client.KeepUser()
	if status, err := d.Embedding(ctx); err != nil {
		return status, err
	}
	// Keep asking about the offset of that response, because a busy collection is never ready at the latest offset.
	d.client = d.client.Local().MinOffset(d.client.Offset())
	for pause := minPause; ; pause = min(2*pause, maxPause) {
		status, err := d.Embedding(ctx)
		if err != nil || status.Ready {
			return status, err
		}
		if status.Next != nil && status.Next.Held {
			return status, newError(ErrSwitchHeld, "%s", status.Next.Error)
		}
		if progress != nil {
			progress(status)
		}
		if !sleep(ctx, pause) {
			return status, ctx.Err()
		}
	}
}

// RetryEmbedding queues the passages and documents that were set aside again.
func (d Documents) RetryEmbedding(ctx context.Context) (status EmbeddingStatus, err error) {
	err = d.sendEmbed(ctx, request{kind: write, method: http.MethodPost, path: "/retry"}, &status)
	return status, err
}

// DropEmbedding deletes the collection's setting and passages, but not its documents. It reports whether there was
// a setting.
func (d Documents) DropEmbedding(ctx context.Context) (bool, error) {
	var out struct{ Deleted bool }
	err := d.sendEmbed(ctx, request{kind: write, method: http.MethodDelete}, &out)
	return out.Deleted, err
}

// sendEmbed sends a request whose path is relative to /v1/embed/{collection}.
func (d Documents) sendEmbed(ctx context.Context, r request, into any) error {
	route, err := path("embed", d.name)
	if err != nil {
		return err
	}
	r.path = route + r.path
	return explainMissingRoute(d.client.do(ctx, &r, into), "embed documents")
}
