package embedding

import (
	"context"
	"math"
	"strings"
	"unicode/utf8"
)

const (
	// A text is refused after so many rounds of embedder.judge. Errors that also occur at random take more.
	trialRounds       = 2
	brokenTrialRounds = 4

	// A refused passage of more than minSplitBytes is halved up to maxHalvings times.
	minSplitBytes = 200
	maxHalvings   = 3
	// cutDistance is how far from the middle of a text halve looks for white space.
	cutDistance = 24
)

// verdict is the outcome of a trial. Exactly one of its fields is set.
type verdict struct {
	vector  []float32
	refusal *providerError // the text is to blame
	outage  *providerError // the provider is to blame
}

// try decides whether p is to blame for failure, and adds a vector or a refusal to results. The result is the error of
// an outage.
func (e *embedder) try(ctx context.Context, p passage, failure *providerError, results *providerResults) *providerError {
	v := e.judge(ctx, p, failure)
	if v.refusal != nil && v.refusal.maySayTooLong() && p.size() > minSplitBytes {
		v = e.embedHalves(ctx, p, maxHalvings)
	}
	switch {
	case v.outage != nil:
		return v.outage
	case v.refusal != nil && v.refusal.maySayTooLong():
		results.refusals[p.id] = v.refusal.message + " (if the passage is too long for the model, lower passage_bytes, " +
			"which is --passage-bytes in kissvdb embed set)"
	case v.refusal != nil:
		results.refusals[p.id] = v.refusal.message
	default:
		if _, outage := e.insist(ctx, probeText); outage != nil { // The vector may come from another model.
			return outage
		}
		results.vectors[p.id] = v.vector
	}
	return nil
}

// judge sends p again after a failure. In round n, a fresh probe has to succeed n times, and then p has to fail n
// times. No provider that fails at random or at regular intervals is likely to produce that pattern.
func (e *embedder) judge(ctx context.Context, p passage, failure *providerError) verdict {
	rounds := trialRounds
	if failure.cause == broken {
		rounds = brokenTrialRounds
	}
	for n := 1; n <= rounds; n++ {
		for range n {
			if outage := e.checkHealth(ctx); outage != nil {
				return verdict{outage: outage}
			}
		}
		for range n {
			v := e.attempt(ctx, p)
			if v.refusal == nil {
				return v
			}
			failure = v.refusal
		}
	}
	if outage := e.checkHealth(ctx); outage != nil {
		return verdict{outage: outage}
	}
	return verdict{refusal: failure}
}

// attempt sends p once. A refusal in its result is only a suspicion.
func (e *embedder) attempt(ctx context.Context, p passage) verdict {
	switch vector, err := e.insist(ctx, e.input(p)); {
	case err == nil:
		return verdict{vector: vector}
	case err.blamesTexts():
		return verdict{refusal: err}
	default:
		return verdict{outage: err}
	}
}

// embedHalves returns the mean of the vectors for both halves of p, weighted by their lengths. A half that fails is
// halved again, up to the given number of halvings in all.
func (e *embedder) embedHalves(ctx context.Context, p passage, halvings int) verdict {
	mean := make([]float32, len(e.index.probe))
	for _, text := range halve(p.text) {
		half := passage{text: text, title: p.title}
		v := e.attempt(ctx, half)
		switch {
		case v.refusal == nil:
		case halvings > 1 && v.refusal.maySayTooLong():
			v = e.embedHalves(ctx, half, halvings-1)
		default:
			v = e.judge(ctx, half, v.refusal)
		}
		if v.vector == nil {
			return v
		}
		weight := float64(len(text)) / float64(len(p.text))
		if norm := math.Sqrt(dot(v.vector, v.vector)); norm > 0 {
			for i, value := range v.vector {
				mean[i] += float32(float64(value) / norm * weight)
			}
		}
	}
	return verdict{vector: mean}
}

// halve cuts text near its middle, between two words if possible. It returns one part if text is too short for that.
// text must neither begin nor end with white space.
func halve(text string) []string {
	if len(text) < 4*utf8.UTFMax {
		return []string{text}
	}
	middle := len(text) / 2
	cut := runeStart(text, middle)
	for distance := min(cutDistance, middle/2); distance >= 0; distance-- {
		for _, at := range []int{middle - distance, middle + distance} {
			if strings.IndexByte(" \t\n", text[at]) >= 0 {
				cut = at
			}
		}
	}
	return []string{strings.TrimSpace(text[:cut]), strings.TrimSpace(text[cut:])}
}

// checkHealth returns an error unless the provider embeds a text that no cache can have.
func (e *embedder) checkHealth(ctx context.Context) *providerError {
	_, err := e.insist(ctx, freshProbe())
	return err
}

// insist embeds one text. It waits for a provider that is busy for a few times, because a trial may need more requests
// than a quota allows in a row.
func (e *embedder) insist(ctx context.Context, text string) ([]float32, *providerError) {
	const attempts = 20
	for attempt := 1; ; attempt++ {
		reply, err := e.request(ctx, requestTimeout, text)
		if err == nil {
			return reply.vectors[0], nil
		}
		if err.cause != throttled || attempt == attempts {
			return nil, err
		}
		_ = e.pause.extend(err)
	}
}
