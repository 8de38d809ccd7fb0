package peer

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"
)

// Credentials are a node's certificate, and the authorities that it trusts.
type Credentials struct {
	// Certificate is valid for servers and clients, and has this node's id as a DNS name.
	Certificate *tls.Certificate
	// Authorities holds the trusted certificate authorities. They must have signed the certificates of all nodes,
	// and must not sign certificates for anyone else.
	Authorities *x509.CertPool
}

// Check returns an error if the peers of node id would not accept the certificate.
func (c Credentials) Check(id string) error {
	leaf := c.Certificate.Leaf
	if !slices.Contains(leaf.DNSNames, id) {
		return fmt.Errorf("the certificate is for %q, not for node %q", leaf.DNSNames, id)
	}
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		if err := c.verify(leaf, c.Certificate.Certificate[1:], usage); err != nil {
			return err
		}
	}
	return nil
}

// verify checks that a trusted authority has signed leaf for usage, and that leaf is currently valid. The
// node id in the certificate is checked later, when the peer's preface has arrived.
func (c Credentials) verify(leaf *x509.Certificate, chain [][]byte, usage x509.ExtKeyUsage) error {
	intermediates := x509.NewCertPool()
	for _, der := range chain {
		if link, err := x509.ParseCertificate(der); err == nil {
			intermediates.AddCert(link)
		}
	}
	_, err := leaf.Verify(x509.VerifyOptions{
		Roots: c.Authorities, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{usage},
	})
	return err
}

// config returns the settings for TLS. The other side's certificate must be valid for usage.
// Sessions are not resumed, so that each connection is checked.
func (c Credentials) config(usage x509.ExtKeyUsage) *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{*c.Certificate},
		SessionTicketsDisabled: true,
		ClientAuth:             tls.RequireAnyClientCert,
		InsecureSkipVerify:     true, // VerifyConnection checks the certificate instead, ignoring the host name.
		VerifyConnection: func(state tls.ConnectionState) error {
			var chain [][]byte
			for _, link := range state.PeerCertificates[1:] {
				chain = append(chain, link.Raw)
			}
			if err := c.verify(state.PeerCertificates[0], chain, usage); err != nil {
				return &certificateError{err}
			}
			return nil
		},
	}
}

// certifies reports whether the certificate of the other side is for node. Without TLS it
// returns true.
func certifies(c net.Conn, node string) bool {
	secured, ok := c.(*tls.Conn)
	return !ok || slices.Contains(secured.ConnectionState().PeerCertificates[0].DNSNames, node)
}

// certificateError says why a certificate is not accepted.
type certificateError struct{ error }

// Unwrap returns the underlying verification error.
func (e *certificateError) Unwrap() error { return e.error }

// handshakeAdvice returns what an operator should do about a failed handshake, or "" if the
// failure may be temporary.
func handshakeAdvice(err error) string {
	var untrusted *certificateError
	var plain tls.RecordHeaderError
	var alert *net.OpError
	switch {
	case errors.As(err, &untrusted):
		return "the peer's certificate is not accepted; CLUSTER_TLS_CA names the authorities of all nodes"
	case errors.As(err, &plain):
		return "the other side does not speak TLS; " +
			"set CLUSTER_TLS_CERT, CLUSTER_TLS_KEY and CLUSTER_TLS_CA on all nodes"
	case errors.As(err, &alert) && alert.Op == "remote error":
		return "the peer does not accept this node's certificate; look at its log, and at CLUSTER_TLS_CA there"
	}
	return ""
}

// logHandshakeAdvice logs the handshakeAdvice for err, with a rate limit.
func (p *Port) logHandshakeAdvice(raw net.Conn, err error) {
	if what := handshakeAdvice(err); what != "" && p.refusals.Allow(what, time.Now()) {
		p.log.Warn("no secure connection to a peer: "+what, "peer", raw.RemoteAddr().String(), "error", err)
	}
}
