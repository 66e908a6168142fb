package port

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/chorus-net/chorus/internal/textfile"
)

// LoadServer returns the TLS configuration of a server whose certificate and key are in PEM files.
func LoadServer(certPath, keyPath string) (*tls.Config, error) {
	cert, err := readPEM(certPath)
	if err != nil {
		return nil, err
	}
	key, err := readPEM(keyPath)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("%s and %s: %w", certPath, keyPath, err)
	}
	return &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}, nil
}

// LoadAuthorities returns the certificates in a PEM file. It returns an error if there is none, or if one is damaged.
func LoadAuthorities(path string) (*x509.CertPool, error) {
	text, err := readPEM(path)
	if err != nil {
		return nil, err
	}
	pool, found := x509.NewCertPool(), 0
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		found++
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%s: certificate %d: %w", path, found, err)
		}
		pool.AddCert(c)
	}
	// pem.Decode passes over a block that it cannot read.
	switch begun := strings.Count(string(text), "-----BEGIN CERTIFICATE-----"); {
	case begun == 0:
		return nil, fmt.Errorf("%s holds no certificate in PEM", path)
	case found < begun:
		return nil, fmt.Errorf("%s: only %d of its %d certificates can be read", path, found, begun)
	}
	return pool, nil
}

// readPEM returns a file without byte-order marks. Files that were joined by cat can have several.
func readPEM(path string) ([]byte, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	// The comments around PEM blocks may be in any encoding, so a file that is not UTF-8 is taken as it is.
	text, err := textfile.Decode(b)
	if err != nil {
		text = string(b)
	}
	return []byte(strings.ReplaceAll(text, "\uFEFF", "")), nil
}

// CheckDates returns an error if a certificate of a server has expired, or is not valid yet. config may be nil.
func CheckDates(config *tls.Config) error {
	for _, leaf := range leaves(config) {
		if err := checkDates(leaf, time.Now()); err != nil {
			return err
		}
	}
	return nil
}

// CheckRenewal returns an error if a certificate of a server has less than 30 days left, and less than a quarter of its
// lifetime. So one that lives for days and is renewed in time passes. config may be nil.
func CheckRenewal(config *tls.Config) error {
	for _, c := range leaves(config) {
		if time.Until(c.NotAfter) < min(30*24*time.Hour, c.NotAfter.Sub(c.NotBefore)/4) {
			return fmt.Errorf("certificate %.200q expires at %s", c.Subject, c.NotAfter.Format(time.RFC3339))
		}
	}
	return nil
}

// leaves returns the certificates of a server, without their chains.
func leaves(config *tls.Config) (all []*x509.Certificate) {
	if config == nil {
		return nil
	}
	for _, c := range config.Certificates {
		leaf := c.Leaf
		if leaf == nil && len(c.Certificate) > 0 {
			leaf, _ = x509.ParseCertificate(c.Certificate[0]) // the handshake reports a damaged one
		}
		if leaf != nil {
			all = append(all, leaf)
		}
	}
	return all
}

func checkDates(c *x509.Certificate, now time.Time) error {
	switch {
	case now.After(c.NotAfter):
		return fmt.Errorf("certificate %.200q expired at %s", c.Subject, c.NotAfter.Format(time.RFC3339))
	case now.Before(c.NotBefore):
		return fmt.Errorf("certificate %.200q is not valid before %s", c.Subject, c.NotBefore.Format(time.RFC3339))
	}
	return nil
}
