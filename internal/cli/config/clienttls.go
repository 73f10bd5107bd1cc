package config

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"sekali/internal/base/tlsconf"
)

func clientTLS(l *Layer) (*tls.Config, error) {
	set := l.Values
	for _, name := range []string{"ssl.truststore.type", "ssl.keystore.type"} {
		if err := tlsconf.CheckStoreType(cmp.Or(strings.ToUpper(set[name]), "PEM")); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}

	policy, err := tlsconf.NewPolicy(set["ssl.enabled.protocols"], set["ssl.cipher.suites"])
	if err == nil {
		policy, err = policy.ForClient(set["ssl.protocol"])
	}
	if err != nil {
		return nil, err
	}

	c := &tls.Config{}
	policy.Apply(c)
	c.RootCAs, err = clientRoots(l)
	if err != nil {
		return nil, err
	}
	c.Certificates, err = clientCertificates(l)
	if err != nil {
		return nil, err
	}

	if v, ok := set["ssl.endpoint.identification.algorithm"]; ok && (v == "" || strings.EqualFold(v, "none")) {
		skipHostName(c)
	}
	return c, nil
}

// skipHostName makes c verify the server's certificate chain but not the name in it.
func skipHostName(c *tls.Config) {
	next := c.VerifyConnection
	c.InsecureSkipVerify = true
	c.VerifyConnection = func(s tls.ConnectionState) error {
		o := x509.VerifyOptions{Roots: c.RootCAs, Intermediates: x509.NewCertPool()}
		for _, cert := range s.PeerCertificates[1:] {
			o.Intermediates.AddCert(cert)
		}
		if _, err := s.PeerCertificates[0].Verify(o); err != nil || next == nil {
			return err
		}
		return next(s)
	}
}

// clientRoots returns the certificates to trust; nil stands for those of the system.
func clientRoots(l *Layer) (*x509.CertPool, error) {
	set := l.Values
	name, err := oneOf(set, "ssl.truststore.location", "ssl.truststore.certificates", "ssl.ca.location", "ssl.ca.pem")
	wantsSystem := name == "ssl.ca.location" && set[name] == "probe"
	if err != nil || name == "" || wantsSystem {
		return nil, err
	}

	pool := x509.NewCertPool()
	if entries, err := os.ReadDir(set[name]); err == nil && name == "ssl.ca.location" {
		for _, entry := range entries {
			if b, err := readFile(filepath.Join(set[name], entry.Name())); err == nil {
				_ = tlsconf.Trust(pool, b) // such a directory holds other files too
			}
		}
		if pool.Equal(x509.NewCertPool()) {
			return nil, fmt.Errorf("%s: no certificate in PEM form in the directory %s", name, set[name])
		}
		return pool, nil
	}

	b, err := pemSetting(set, name)
	if err != nil {
		return nil, err
	}
	if err := tlsconf.Trust(pool, b); err != nil {
		return nil, fmt.Errorf("%s: %w", describePEM(set, name), err)
	}
	if err := tlsconf.Damage(b); err != nil {
		l.warnf("%s: %v", describePEM(set, name), err)
	}
	return pool, nil
}

func clientCertificates(l *Layer) ([]tls.Certificate, error) {
	set := l.Values
	const both = "ssl.keystore.location"
	keyName, keyErr := oneOf(set, both, "ssl.keystore.key", "ssl.key.location", "ssl.key.pem")
	chainName, chainErr := oneOf(set, both, "ssl.keystore.certificate.chain", "ssl.certificate.location",
		"ssl.certificate.pem")
	if err := errors.Join(keyErr, chainErr); err != nil || keyName+chainName == "" {
		return nil, err
	}
	if keyName == "" || chainName == "" {
		return nil, fmt.Errorf("%s needs its counterpart: set both a key and a certificate, or %s to a file with both",
			keyName+chainName, both)
	}

	key, err := pemSetting(set, keyName)
	chain, source := key, describePEM(set, keyName)
	if err == nil && chainName != keyName {
		chain, err = pemSetting(set, chainName)
		source += ", " + describePEM(set, chainName)
	}
	if err != nil {
		return nil, err
	}

	pair, err := tlsconf.KeyPair(chain, key)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", source, err)
	}
	if err := tlsconf.Damage(chain); err != nil {
		l.warnf("%s: %v", describePEM(set, chainName), err)
	}
	return []tls.Certificate{pair}, nil
}

// pemSetting returns the file that a *.location names, as PEM if it is one of Java's stores, and
// the value itself of other settings.
func pemSetting(set map[string]string, name string) ([]byte, error) {
	if !strings.HasSuffix(name, ".location") {
		return []byte(set[name]), nil
	}
	b, err := readFile(set[name])
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}

	switch name {
	case "ssl.keystore.location":
		b, err = tlsconf.KeyStorePEM(b, set[tlsconf.KeyStorePassword], set[tlsconf.KeyPassword])
	case "ssl.truststore.location":
		b, err = tlsconf.TrustStorePEM(b, set[tlsconf.TrustStorePassword])
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", describePEM(set, name), err)
	}
	return b, nil
}

func describePEM(set map[string]string, name string) string {
	if strings.HasSuffix(name, ".location") {
		return name + " " + set[name]
	}
	return name
}
