// Package authority is the certificate authority with which the nodes of a cluster
// authenticate each other.
package authority

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/big"
	"net/netip"
	"os"
	"path/filepath"
	"time"
)

const (
	authorityLifetime = 10 * 365 * 24 * time.Hour
	backdate          = 24 * time.Hour // how far certificates are backdated, for machines whose clocks are behind
)

// maxPEM is the size limit of a PEM file.
const maxPEM = 1 << 20

// An Authority signs the certificates of a cluster's nodes.
type Authority struct {
	Certificate *x509.Certificate
	pair        tls.Certificate
	// pem is the content of ca.crt, which can also contain the certificates of other authorities.
	pem []byte
}

// Open opens the authority in dir, creating it if it does not exist.
func Open(dir string) (a *Authority, created bool, err error) {
	crt, key := filepath.Join(dir, "ca.crt"), filepath.Join(dir, "ca.key")
	if created, err = missing(crt); err != nil {
		return nil, false, err
	}
	if created {
		if err := create(crt, key); err != nil {
			return nil, false, err
		}
	}
	a = &Authority{}
	if a.pair, err = tls.LoadX509KeyPair(crt, key); err != nil {
		return nil, false, fmt.Errorf("%s, %s: %w", crt, key, err)
	}
	a.Certificate = a.pair.Leaf
	if !a.Certificate.IsCA {
		return nil, false, fmt.Errorf("%s is not the certificate of a certificate authority", crt)
	}
	a.pem, err = ReadPEM(crt)
	return a, created, err
}

// create writes the authority's self-signed certificate. Its arguments are the paths of the certificate file
// and the private key file. If the key file does not exist, create generates a new key.
func create(crt, key string) error {
	signer, err := openKey(key)
	if err != nil {
		return err
	}
	template := template("KissVDB authority", time.Now().Add(authorityLifetime))
	template.IsCA, template.BasicConstraintsValid, template.MaxPathLenZero = true, true, true
	template.KeyUsage = x509.KeyUsageCertSign | x509.KeyUsageCRLSign
	der, err := x509.CreateCertificate(rand.Reader, template, template, signer.Public(), signer)
	if err != nil {
		return err
	}
	return replaceFile(crt, encodePEM("CERTIFICATE", der), 0o644)
}

// issue signs a certificate for the node with the given id, and returns it in PEM format. The certificate
// also lists the names in hosts, so that the node can use it for its HTTPS API. It expires no later than
// the authority's own certificate.
func (a *Authority) issue(id string, hosts []string, key *ecdsa.PrivateKey, notAfter time.Time) ([]byte, error) {
	if notAfter.After(a.Certificate.NotAfter) {
		notAfter = a.Certificate.NotAfter
	}
	template := template(id, notAfter)
	template.KeyUsage = x509.KeyUsageDigitalSignature
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	template.DNSNames = []string{id}
	for _, host := range hosts {
		if address, err := netip.ParseAddr(host); err == nil {
			template.IPAddresses = append(template.IPAddresses, address.AsSlice())
		} else if host != id {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.Certificate, key.Public(), a.pair.PrivateKey)
	if err != nil {
		return nil, fmt.Errorf("sign the certificate of %s: %w", id, err)
	}
	return encodePEM("CERTIFICATE", der), nil
}

func template(name string, notAfter time.Time) *x509.Certificate {
	// Reading from crypto/rand never fails.
	serial, _ := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	return &x509.Certificate{
		SerialNumber: serial,
		Subject:      pkix.Name{CommonName: name},
		NotBefore:    time.Now().Add(-backdate),
		NotAfter:     notAfter,
	}
}

// openKey returns the key in file. It creates the file if it does not exist, and never
// overwrites it.
func openKey(file string) (*ecdsa.PrivateKey, error) {
	text, err := ReadPEM(file)
	if errors.Is(err, fs.ErrNotExist) {
		return createKey(file)
	}
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, fmt.Errorf("%s does not contain a key; remove the file to create a new one", file)
	}
	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	key, ok := parsed.(*ecdsa.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("%s contains a key that is not an ECDSA key", file)
	}
	return key, nil
}

func createKey(file string) (*ecdsa.PrivateKey, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	_, err = f.Write(encodePEM("PRIVATE KEY", der))
	return key, errors.Join(err, f.Sync(), f.Close())
}

func encodePEM(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

// replaceFile replaces a file atomically.
func replaceFile(file string, text []byte, mode os.FileMode) error {
	f, err := os.CreateTemp(filepath.Dir(file), ".new-")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // a no-op after the rename
	_, err = f.Write(text)
	if err = errors.Join(err, f.Chmod(mode), f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), file)
}

// missing reports whether a file does not exist.
func missing(file string) (bool, error) {
	_, err := os.Lstat(file)
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	return false, err
}

// ReadPEM reads a certificate or key file of at most 1 MiB.
func ReadPEM(file string) ([]byte, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxPEM+1))
	if err == nil && len(text) > maxPEM {
		err = errors.New(file + " is too large for a certificate")
	}
	return text, err
}
