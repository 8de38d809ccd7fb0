package commands

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/authority"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// callTimeout is how long a command waits for a node.
const callTimeout = 10 * time.Second

// retryTimeout is how long a command retries while the cluster is unavailable.
const retryTimeout = 10 * time.Second

// Target holds the flags with which a command connects to the local node. They reuse the node's own
// settings, so a command finds a node that runs with the same environment.
type Target struct {
	settings.Endpoint
	TLSCA settings.Path `name:"tls-ca" env:"TLS_CA" placeholder:"FILE" group:"HTTP API:" help:"Authorities to trust instead of the system's, in PEM format. Implies HTTPS."`

	keyless bool // true if an empty --api-key asks for requests without a key
}

// Cluster holds the flags with which a command connects to a cluster.
type Cluster struct {
	Endpoints settings.Endpoints `env:"KISSVDB_ENDPOINTS" placeholder:"URL,..." group:"HTTP API:" help:"Nodes of the cluster; one is enough. Unset is the node on this machine, with the same settings."`
	Target
}

// AfterApply discards KISSVDB_ENDPOINTS if the command line selects the local node with --port, --bind or
// --unsafe-bind. It also notes an empty --api-key.
func (c *Cluster) AfterApply(ctx *kong.Context) error {
	if countFlags(ctx, "endpoints") == 0 && countFlags(ctx, "port", "bind", "unsafe-bind") > 0 {
		c.Endpoints = nil
	}
	c.keyless = c.APIKey == "" && countFlags(ctx, "api-key") > 0
	return nil
}

// parseCluster returns the cluster that the given flags and the environment select.
func parseCluster(flags []string, env settings.Environment) (*Cluster, error) {
	cluster := &Cluster{}
	parser, err := newParser(cluster, env, io.Discard, func(int) {})
	if err != nil {
		return nil, err
	}
	_, err = parser.Parse(flags)
	return cluster, err
}

// urls returns the endpoints that the user has specified, or else the URL of the local node.
func (c *Cluster) urls() []string {
	if len(c.Endpoints) > 0 {
		return c.Endpoints
	}
	return []string{devFallback(c.url())}
}

// newClient returns a client, which the caller must close. If the user has specified endpoints, the client
// connects to them, and retries a request for the longer of retryFor and retryTimeout. Otherwise it talks
// only to the local node and retries for retryFor; in that case a negative retryFor disables retries.
func (c *Cluster) newClient(retryFor time.Duration) (*client.Client, error) {
	if len(c.Endpoints) > 0 {
		return c.open(c.Endpoints, max(retryFor, retryTimeout))
	}
	return c.openAt(c.urls()[0], retryFor)
}

// openAt returns a client that talks only to the node at url. The caller must close the client.
func (t *Target) openAt(url string, retryFor time.Duration) (*client.Client, error) {
	opened, err := t.open([]string{url}, retryFor)
	if err != nil {
		return nil, err
	}
	return opened.At(url), nil
}

// open returns a client for the cluster at urls. The caller must close the client.
func (t *Target) open(urls []string, retryFor time.Duration) (*client.Client, error) {
	cfg, err := t.clientConfig(urls, retryFor)
	if err != nil {
		return nil, err
	}
	return client.Open(cfg)
}

// clientConfig returns the configuration of a client for the cluster at urls.
func (t *Target) clientConfig(urls []string, retryFor time.Duration) (client.Config, error) {
	cfg := client.Config{Endpoints: urls, APIKey: string(t.APIKey), RetryFor: retryFor}
	if dev := t.devAccess(urls); dev != nil {
		cfg.APIKey, cfg.HTTP = string(dev.apiKey), dev.httpClient()
		return cfg, nil
	}
	if t.secure() || slices.ContainsFunc(urls, func(url string) bool { return strings.HasPrefix(url, "https:") }) {
		dial, err := t.dialTLS()
		if err != nil {
			return cfg, err
		}
		cfg.HTTP = &http.Client{Transport: &http.Transport{
			DialTLSContext:      dial,
			IdleConnTimeout:     callTimeout,
			MaxIdleConnsPerHost: bulk.Concurrency,
		}}
	}
	return cfg, nil
}

// devAccess returns nil unless the user has left the key to the "kissvdb dev --app" at urls.
func (t *Target) devAccess(urls []string) *devAccess {
	if t.APIKey != "" || t.keyless {
		return nil
	}
	return findDevAccess(urls)
}

func (t *Target) secure() bool { return t.TLSCert != "" || t.TLSCA != "" }

// url returns the address at which this machine reaches the node.
func (t *Target) url() string {
	host := string(t.Bind)
	switch {
	case host == "0.0.0.0":
		host = "127.0.0.1"
	case settings.IsUnspecified(host):
		host = "::1"
	}
	return settings.NodeURL(t.secure(), host, t.Port)
}

// dialer opens the connections of a client.
type dialer func(ctx context.Context, network, address string) (net.Conn, error)

// dialTLS returns a dialer for HTTPS. The dialer accepts the certificate in TLSCert for any host, because
// the local node is reached by IP address rather than by name. Any other certificate must be valid for the
// host and signed by a CA in TLSCA or, if TLSCA is unset, by a CA that the system trusts.
func (t *Target) dialTLS() (dialer, error) {
	var own []byte
	if t.TLSCert != "" {
		text, err := authority.ReadPEM(string(t.TLSCert))
		if err != nil {
			return nil, settings.UnusableFile("TLS_CERT (--tls-cert)", err)
		}
		block, _ := pem.Decode(text)
		if block == nil {
			return nil, usage.Invalid("TLS_CERT (--tls-cert)", "holds no certificate")
		}
		own = block.Bytes
	}
	var roots *x509.CertPool // nil selects the system's root CAs
	if t.TLSCA != "" {
		text, err := authority.ReadPEM(string(t.TLSCA))
		if err != nil {
			return nil, settings.UnusableFile("TLS_CA (--tls-ca)", err)
		}
		if roots = x509.NewCertPool(); !roots.AppendCertsFromPEM(text) {
			return nil, usage.Invalid("TLS_CA (--tls-ca)", "holds no certificate")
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
		// VerifyConnection replaces the checks that InsecureSkipVerify disables. The host is passed
		// explicitly because the connection state has no server name when the host is an IP address.
		config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: host, InsecureSkipVerify: true,
			VerifyConnection: func(state tls.ConnectionState) error { return verify(state, host) }}
		conn, err := (&tls.Dialer{Config: config}).DialContext(ctx, network, address)
		if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
			return nil, errors.New("the node does not speak HTTPS: " +
				"ask it without --tls-ca (TLS_CA) and --tls-cert (TLS_CERT)")
		}
		return conn, err
	}, nil
}

// transferRetryTimeout is how long an import or export retries when the cluster is not
// available.
const transferRetryTimeout = time.Minute
