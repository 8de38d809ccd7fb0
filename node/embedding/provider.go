package embedding

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
)

const (
	// probeText is embedded to find out whether the provider works, and with which model. Its vector is stored, so it
	// must not change.
	probeText = "KissVDB recognizes a model by the vector of this sentence."
	// minProbeCosine is the similarity at which two vectors of probeText come from the same model.
	minProbeCosine = 0.99

	connectTimeout = 5 * time.Second
	// loadTimeout is how long a provider may take to load a model.
	loadTimeout   = 2 * time.Minute
	maxRetryAfter = 10 * time.Minute
	// An answer may have answerOverhead bytes, and bytesPerValue for each value of its vectors.
	answerOverhead = 1 << 20
	bytesPerValue  = 64
	// maxMessage is the number of characters that an error quotes from an answer.
	maxMessage = 300
)

// cause says what can be concluded from a failed request.
type cause int

const (
	// These causes are never the fault of the texts.
	unreachable   cause = iota // This node cannot connect to the provider.
	misconfigured              // The key, the address or the model is wrong.
	throttled                  // The provider is busy, or a quota is used up.

	// These causes may be the fault of one text, or of the number of texts.
	rejected  // The provider calls the request invalid.
	forbidden // The key lacks a permission, or a content filter objects to a text.
	timedOut
	broken // The provider has failed or sent nonsense, as llama.cpp does for a long text.
)

// providerError is the failure of a request to the provider.
type providerError struct {
	cause      cause
	status     int // zero unless the provider has answered with a status other than 200
	message    string
	retryAfter time.Duration // zero if the provider has not said
}

func (e *providerError) Error() string { return e.message }

// blamesTexts reports whether a request with other texts might have succeeded.
func (e *providerError) blamesTexts() bool { return e.cause >= rejected }

// maySayTooLong reports whether some provider fails in this way if a text is too long.
func (e *providerError) maySayTooLong() bool { return e.cause == rejected || e.cause == broken }

// provesWorking reports whether the outcome of a request shows that the provider works. A provider that asks for
// patience does work, and would ask the same of another node.
func provesWorking(err *providerError) bool { return err == nil || err.cause == throttled }

func failed(c cause, format string, args ...any) *providerError {
	return &providerError{cause: c, message: fmt.Sprintf(format, args...)}
}

var errOtherModel = failed(misconfigured, "the provider answers with another model than the one that has embedded "+
	"the passages: restore that model, or run kissvdb embed drop and kissvdb embed set")

// freshProbe returns a text that shows whether the provider works. Unlike probeText, a gateway cannot answer it from
// its cache.
func freshProbe() string {
	return fmt.Sprintf("KissVDB checks the provider with the number %d.", rand.Uint32())
}

// provider is a client of an API like OpenAI's. It is safe for concurrent use.
type provider struct {
	base, key string
	// transport is used without an http.Client, and therefore follows no redirects.
	transport          *http.Transport
	requests, failures atomic.Uint64
	lastWorked         atomic.Pointer[time.Time] // nil until a request has shown that the provider works

	// running ends the requests that have outlived their callers. waking has the name of each model for which such a
	// request may be running.
	running context.Context
	waking  sync.Map
}

// newProvider returns a provider that runs no request of its own after ctx has ended.
func newProvider(ctx context.Context, cfg Config) *provider {
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: cfg.Dial, TLSHandshakeTimeout: connectTimeout,
		MaxIdleConnsPerHost: 64, IdleConnTimeout: time.Minute,
	}
	if cfg.Dial == nil {
		transport.DialContext = (&net.Dialer{Timeout: connectTimeout}).DialContext
	}
	return &provider{base: cfg.URL, key: cfg.APIKey, transport: transport, running: ctx}
}

// embed returns a vector for each text. Unless x is still without a probe, it fails with errOtherModel if a vector
// has another dimension than x, or if the last text is probeText and its vector has changed.
func (p *provider) embed(ctx context.Context, x *index, texts ...string) ([][]float32, *providerError) {
	p.requests.Add(1)
	vectors, err := p.exchange(ctx, x, texts)
	if err == nil && x.probe != nil {
		last := len(texts) - 1
		if len(vectors[last]) != len(x.probe) || texts[last] == probeText && !sameModel(vectors[last], x.probe) {
			vectors, err = nil, errOtherModel
		}
	}
	if err != nil && !errors.Is(context.Cause(ctx), context.Canceled) {
		p.failures.Add(1)
	}
	if provesWorking(err) {
		p.lastWorked.Store(new(time.Now()))
	}
	return vectors, err
}

// wakeAndEmbed is like embed, but one request for each model goes on after ctx has ended. Ollama stops loading a model
// when the caller hangs up, so callers with little patience would never get an answer.
func (p *provider) wakeAndEmbed(ctx context.Context, x *index, texts ...string) ([][]float32, *providerError) {
	if p.running.Err() != nil {
		return p.embed(ctx, x, texts...)
	}
	if _, taken := p.waking.LoadOrStore(x.Setting.Model, true); taken {
		return p.embed(ctx, x, texts...)
	}
	var (
		vectors [][]float32
		err     *providerError
		done    = make(chan struct{})
	)
	go func() {
		defer close(done)
		defer p.waking.Delete(x.Setting.Model)
		loading, cancel := context.WithTimeout(p.running, loadTimeout)
		defer cancel()
		vectors, err = p.embed(loading, x, texts...)
	}()
	select {
	case <-done:
		return vectors, err
	case <-ctx.Done():
		return nil, transportError(ctx.Err())
	}
}

// workedWithin reports whether a request that has ended at most d ago has shown that the provider works.
func (p *provider) workedWithin(d time.Duration) bool {
	last := p.lastWorked.Load()
	return last != nil && time.Since(*last) <= d
}

func (p *provider) exchange(ctx context.Context, x *index, texts []string) ([][]float32, *providerError) {
	req, err := p.newRequest(ctx, &x.Setting, texts)
	if err != nil {
		return nil, failed(misconfigured, "EMBED_URL is not a valid URL")
	}
	res, err := p.transport.RoundTrip(req)
	if err != nil {
		return nil, transportError(err)
	}
	defer res.Body.Close()
	limit := answerOverhead + len(texts)*cmp.Or(len(x.probe), record.MaxDim)*bytesPerValue
	body, err := io.ReadAll(io.LimitReader(res.Body, int64(limit)))
	if err != nil {
		return nil, transportError(err)
	}
	if res.StatusCode != http.StatusOK {
		refusal := failed(causeOf(res.StatusCode), "the provider answers with status %d: %s", res.StatusCode, p.quote(body))
		refusal.status, refusal.retryAfter = res.StatusCode, retryAfter(res.Header, time.Now())
		return nil, refusal
	}
	vectors, err := decodeVectors(body, len(texts))
	if err != nil {
		return nil, failed(broken, "the provider's answer %v: %.100s", err, p.quote(body))
	}
	return vectors, nil
}

func (p *provider) newRequest(ctx context.Context, s *Setting, texts []string) (*http.Request, error) {
	address, err := url.JoinPath(p.base, "embeddings")
	if err != nil {
		return nil, err
	}
	body := encode(struct {
		Model      string   `json:"model"`
		Input      []string `json:"input"`
		Dimensions int      `json:"dimensions,omitzero"`
	}{s.Model, texts, s.Dimensions})
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	// This header is not sent. It lets the transport repeat the request if the provider has closed an idle connection.
	req.Header["Idempotency-Key"] = nil
	if p.key != "" {
		req.Header.Set("Authorization", "Bearer "+p.key)
	}
	return req, nil
}

func transportError(err error) *providerError {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return failed(unreachable, "the provider at EMBED_URL cannot be reached: %v", err)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return failed(timedOut, "the provider has not answered in time")
	}
	return failed(broken, "the request to the provider has failed: %v", err)
}

func causeOf(status int) cause {
	switch status {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity:
		return rejected
	case http.StatusForbidden:
		return forbidden
	case http.StatusRequestTimeout, http.StatusTooManyRequests, http.StatusServiceUnavailable:
		return throttled
	case http.StatusFailedDependency: // Text Embeddings Inference sends this if its model fails.
		return broken
	}
	if status >= http.StatusInternalServerError {
		return broken
	}
	return misconfigured
}

// quote returns the message in the body of an answer as one short line, without the key.
func (p *provider) quote(body []byte) string {
	text := string(body)
	// Formatting removes optional escapes, such as \/, which would disguise the key.
	if formatted, err := jsontext.AppendFormat(nil, body); err == nil {
		text = string(formatted)
		text = cmp.Or(member(text, "error.message"), member(text, "error"), member(text, "message"), text)
	}
	if p.key != "" {
		text = strings.ReplaceAll(text, p.key, "[EMBED_API_KEY]")
	}
	words := strings.FieldsFunc(fmt.Sprintf("%.*s", maxMessage, text), func(r rune) bool { return r <= ' ' })
	return cmp.Or(strings.ToValidUTF8(strings.Join(words, " "), "?"), "no message")
}

// retryAfter returns the pause for which the headers of an answer ask, or zero.
func retryAfter(header http.Header, now time.Time) time.Duration {
	var seconds float64
	if ms, err := strconv.ParseFloat(header.Get("Retry-After-Ms"), 64); err == nil {
		seconds = ms / 1000
	} else if date, err := http.ParseTime(header.Get("Retry-After")); err == nil {
		seconds = date.Sub(now).Seconds()
	} else {
		seconds, _ = strconv.ParseFloat(header.Get("Retry-After"), 64)
	}
	if seconds < 0 || math.IsNaN(seconds) {
		return 0
	}
	return time.Duration(min(seconds, maxRetryAfter.Seconds()) * float64(time.Second))
}

// decodeVectors returns the vectors in an answer, in the order of the texts. They have one dimension, and none is
// zero. The error completes a sentence about the answer.
func decodeVectors(body []byte, texts int) ([][]float32, error) {
	type item struct {
		Index  int       `json:"index"`
		Vector []float32 `json:"embedding"`
	}
	var answer struct {
		Data []item `json:"data"`
	}
	if err := json.Unmarshal(body, &answer); err != nil {
		return nil, errors.New("is not a list of embeddings")
	}
	if len(answer.Data) != texts {
		return nil, fmt.Errorf("has %d vectors for %d texts", len(answer.Data), texts)
	}
	slices.SortFunc(answer.Data, func(a, b item) int { return cmp.Compare(a.Index, b.Index) })
	vectors := make([][]float32, texts)
	for i, item := range answer.Data {
		switch length := dot(item.Vector, item.Vector); {
		case item.Index != i:
			return nil, fmt.Errorf("has no vector with the index %d", i)
		case len(item.Vector) != len(answer.Data[0].Vector):
			return nil, errors.New("has vectors of different dimensions")
		case length == 0 || math.IsInf(length, 0):
			return nil, errors.New("has a vector that is zero or infinite")
		}
		vectors[i] = item.Vector
	}
	return vectors, nil
}

// sameModel reports whether two vectors of probeText come from the same model.
func sameModel(a, b []float32) bool {
	return len(a) == len(b) && dot(a, b) >= minProbeCosine*math.Sqrt(dot(a, a)*dot(b, b))
}

func dot(a, b []float32) (sum float64) {
	for i := range a {
		sum += float64(a[i]) * float64(b[i])
	}
	return sum
}
