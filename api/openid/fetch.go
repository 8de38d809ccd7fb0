package openid

import (
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
)

const (
	// fetchTimeout limits a whole fetch, including the discovery.
	fetchTimeout = 5 * time.Second
	// maxResponseBytes limits the headers of a response, and its body after decompression.
	maxResponseBytes = 1 << 20
)

// Source says where a provider publishes its keys.
type Source struct {
	// Issuer identifies the provider. Unless KeysURL is set, it is the base URL of the discovery document.
	Issuer string
	// KeysURL is the URL of the key set. If it is empty, the discovery document names it.
	KeysURL string
}

// Reason says why a fetch has failed.
type Reason string

// These are the reasons for a failed fetch.
const (
	NoConnection Reason = "connection" // The name, the network or the certificate has failed.
	TimedOut     Reason = "timeout"    // The provider has not answered in time.
	BadStatus    Reason = "status"     // The provider has answered with an error or a redirect.
	BadContent   Reason = "content"    // The response is too large, or is not the expected document.
)

var (
	errStatus  = errors.New("unexpected status")
	errContent = errors.New("invalid response")
)

func reasonOf(err error) Reason {
	switch {
	case errors.Is(err, errStatus):
		return BadStatus
	case errors.Is(err, errContent):
		return BadContent
	case errors.Is(err, context.DeadlineExceeded):
		return TimedOut
	}
	return NoConnection
}

// CheckURL returns an error unless keys from address can be trusted, which needs HTTPS or a loopback address.
func CheckURL(address string) error {
	u, err := url.Parse(address)
	switch {
	case err != nil || u.Hostname() == "" || u.Scheme != "https" && u.Scheme != "http":
		return fmt.Errorf("%.200q is not a URL such as https://login.example.com", address)
	case u.User != nil:
		return fmt.Errorf("%.200q must not contain a user name or a password", u.Redacted())
	case u.Scheme == "http" && u.Hostname() != "localhost" && !net.ParseIP(u.Hostname()).IsLoopback():
		return fmt.Errorf("%.200q must use https, because its host is not a loopback address", address)
	}
	return nil
}

// fetch returns the usable keys that the provider publishes.
func (s Source) fetch(ctx context.Context) ([]*Key, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	// Unlike an http.Client, a transport follows no redirects.
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, MaxResponseHeaderBytes: maxResponseBytes}
	defer transport.CloseIdleConnections()

	address, err := s.discover(ctx, transport)
	if err != nil {
		return nil, err
	}
	var set struct {
		Keys []jsontext.Value `json:"keys"`
	}
	if err := getJSON(ctx, transport, address, &set); err != nil {
		return nil, fmt.Errorf("%s: %w", address, err)
	}
	if set.Keys == nil {
		return nil, fmt.Errorf("%s: %w: it has no list of keys", address, errContent)
	}
	var keys []*Key
	for _, text := range set.Keys {
		if key := parseKey(text); key != nil {
			keys = append(keys, key)
		}
	}
	return keys, nil
}

// discover returns the URL of the key set.
func (s Source) discover(ctx context.Context, transport http.RoundTripper) (string, error) {
	if s.KeysURL != "" {
		return s.KeysURL, nil
	}
	var document struct {
		Issuer  string `json:"issuer"`
		KeysURL string `json:"jwks_uri"`
	}
	address := strings.TrimSuffix(s.Issuer, "/") + "/.well-known/openid-configuration"
	if err := getJSON(ctx, transport, address, &document); err != nil {
		return "", fmt.Errorf("%s: %w", address, err)
	}
	if document.Issuer != s.Issuer {
		return "", fmt.Errorf("%s: %w: its issuer is %.200q, but OIDC_ISSUER is %q",
			address, errContent, document.Issuer, s.Issuer)
	}
	if err := CheckURL(document.KeysURL); err != nil {
		return "", fmt.Errorf("%s: %w: its jwks_uri %w", address, errContent, err)
	}
	return document.KeysURL, nil
}

func getJSON(ctx context.Context, transport http.RoundTripper, address string, document any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return err
	}
	request.Header.Set("User-Agent", "kissvdb")
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		if target := response.Header.Get("Location"); target != "" {
			return fmt.Errorf("%w %d: the redirect to %.200q is not followed", errStatus, response.StatusCode, target)
		}
		return fmt.Errorf("%w %d", errStatus, response.StatusCode)
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes+1))
	if err != nil {
		return err
	}
	if len(body) > maxResponseBytes {
		return fmt.Errorf("%w: it is larger than 1 MiB", errContent)
	}
	if err := json.Unmarshal(body, document); err != nil {
		return fmt.Errorf("%w: %w", errContent, err)
	}
	return nil
}
