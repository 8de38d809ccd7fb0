package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/authority"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer"
)

// callTimeout is how long a command waits for a node.
const callTimeout = 10 * time.Second

// retryTimeout is how long a command retries while the cluster is unavailable.
const retryTimeout = 10 * time.Second

// urls returns the nodes that the user has named, or the one on this machine.
func (c *Cluster) urls() []string {
	if len(c.Endpoints) > 0 {
		return c.Endpoints
	}
	return []string{devFallback(c.url())}
}

// newClient returns a client of the nodes that the user has named. Without any, it only
// asks the one on this machine, and repeats requests for retryFor. It must be closed.
func (c *Cluster) newClient(retryFor time.Duration) (*client.Client, error) {
	if len(c.Endpoints) > 0 {
		return c.open(c.Endpoints, max(retryFor, retryTimeout))
	}
	return c.openAt(c.urls()[0], retryFor)
}

// openAt returns a client that asks only one node. It must be closed.
func (t *Target) openAt(url string, retryFor time.Duration) (*client.Client, error) {
	opened, err := t.open([]string{url}, retryFor)
	if err != nil {
		return nil, err
	}
	return opened.At(url), nil
}

// open returns a client of a cluster. It must be closed.
func (t *Target) open(urls []string, retryFor time.Duration) (*client.Client, error) {
	cfg := client.Config{Endpoints: urls, APIKey: string(t.APIKey), RetryFor: retryFor}
	if t.secure() || slices.ContainsFunc(urls, func(url string) bool { return strings.HasPrefix(url, "https:") }) {
		dial, err := t.dialTLS()
		if err != nil {
			return nil, err
		}
		cfg.HTTP = &http.Client{Transport: &http.Transport{
			DialTLSContext:      dial,
			IdleConnTimeout:     callTimeout,
			MaxIdleConnsPerHost: transfer.Concurrency,
		}}
	}
	return client.Open(cfg)
}

func (t *Target) secure() bool { return t.TLSCert != "" || t.TLSCA != "" }

// url returns the address at which this machine reaches the node.
func (t *Target) url() string {
	host := string(t.Bind)
	switch {
	case host == "0.0.0.0":
		host = "127.0.0.1"
	case isUnspecified(host):
		host = "::1"
	}
	return scheme(t.secure()) + "://" + net.JoinHostPort(host, strconv.FormatInt(t.Port, 10))
}

func scheme(secure bool) string {
	if secure {
		return "https"
	}
	return "http"
}

// dialer opens the connections of a client.
type dialer func(ctx context.Context, network, address string) (net.Conn, error)

// dialTLS returns a dialer for HTTPS. It accepts the certificate in the node's own
// settings for any host, because the node on this machine is reached by its address.
// Any other certificate must be valid for the host and signed by an authority in TLSCA,
// or by one of the system's.
func (t *Target) dialTLS() (dialer, error) {
	var own []byte
	if t.TLSCert != "" {
		text, err := authority.ReadPEM(string(t.TLSCert))
		if err != nil {
			return nil, &usageError{"TLS_CERT (--tls-cert)", err.Error()}
		}
		block, _ := pem.Decode(text)
		if block == nil {
			return nil, &usageError{"TLS_CERT (--tls-cert)", "holds no certificate"}
		}
		own = block.Bytes
	}
	var roots *x509.CertPool // nil = the system's
	if t.TLSCA != "" {
		text, err := authority.ReadPEM(string(t.TLSCA))
		if err != nil {
			return nil, &usageError{"TLS_CA (--tls-ca)", err.Error()}
		}
		if roots = x509.NewCertPool(); !roots.AppendCertsFromPEM(text) {
			return nil, &usageError{"TLS_CA (--tls-ca)", "holds no certificate"}
		}
	}
	verify := func(state tls.ConnectionState, host string) error {
		leaf := state.PeerCertificates[0]
		if own != nil && bytes.Equal(leaf.Raw, own) {
			return nil
		}
		chain := x509.NewCertPool()
		for _, certificate := range state.PeerCertificates[1:] {
			chain.AddCert(certificate)
		}
		_, err := leaf.Verify(x509.VerifyOptions{DNSName: host, Roots: roots, Intermediates: chain})
		var unknownCA x509.UnknownAuthorityError
		var wrongHost x509.HostnameError
		switch {
		case errors.As(err, &unknownCA):
			return fmt.Errorf("%w: --tls-ca (TLS_CA) names the authority that signed it", err)
		case errors.As(err, &wrongHost):
			return fmt.Errorf("%w: --endpoints or --bind (BIND_ADDR) names the host to ask", err)
		}
		return err
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		// VerifyConnection replaces the checks that InsecureSkipVerify disables. Its
		// argument has no server name if the host is an address.
		config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: host, InsecureSkipVerify: true,
			VerifyConnection: func(state tls.ConnectionState) error { return verify(state, host) }}
		conn, err := (&tls.Dialer{Config: config}).DialContext(ctx, network, address)
		var plain tls.RecordHeaderError
		if errors.As(err, &plain) {
			return nil, errors.New("the node does not speak HTTPS: " +
				"ask it without --tls-ca (TLS_CA) and --tls-cert (TLS_CERT)")
		}
		return conn, err
	}, nil
}
