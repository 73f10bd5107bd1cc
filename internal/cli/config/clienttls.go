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
	"sync"

	"sekali/internal/base/tlsconf"
	"sekali/internal/clock"
)

// ClientTLS is the TLS of a client file. A command may run for longer than its certificate lasts, so each connection
// gets the files that the client file names as they are then. Any goroutine may use it.
type ClientTLS struct {
	policy       tlsconf.Policy
	skipHostName bool
	roots        *tlsconf.Renewal[*x509.CertPool]    // nil: those of the system
	own          *tlsconf.Renewal[[]tls.Certificate] // nil: none
	warn         func(string)

	mu     sync.Mutex
	warned string // the last failure, which is told once
}

// Config returns the configuration for a connection that begins now.
func (t *ClientTLS) Config() *tls.Config {
	t.mu.Lock()
	defer t.mu.Unlock()

	c, err := t.read()
	failure := fmt.Sprint(err)
	if err != nil && failure != t.warned {
		t.warn("TLS files cannot be used, the last ones stay in force: " + failure)
	}
	t.warned = failure
	return c
}

func (t *ClientTLS) read() (*tls.Config, error) {
	c := &tls.Config{}
	t.policy.Apply(c)

	var rootsErr, ownErr error
	if t.roots != nil {
		c.RootCAs, rootsErr = t.roots.Current()
	}
	if t.own != nil {
		c.Certificates, ownErr = t.own.Current()
	}

	if t.skipHostName {
		skipHostName(c)
	}
	return c, errors.Join(rootsErr, ownErr)
}

// clientTLS reads the files once. Its warnings go to l, and those about renewed files to later.
func clientTLS(l *Layer, later func(string)) (*ClientTLS, error) {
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

	t := &ClientTLS{policy: policy, warn: func(text string) { l.warnf("%s", text) }}
	if v, ok := set["ssl.endpoint.identification.algorithm"]; ok {
		t.skipHostName = v == "" || strings.EqualFold(v, "none")
	}
	if err := cmp.Or(t.followRoots(set), t.followCertificate(set)); err != nil {
		return nil, err
	}
	if _, err := t.read(); err != nil {
		return nil, err
	}

	t.warn = later
	return t, nil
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

// followRoots sets t.roots, unless those of the system are to be trusted.
func (t *ClientTLS) followRoots(set map[string]string) error {
	name, err := oneOf(set, "ssl.truststore.location", tlsconf.InlineTrust, "ssl.ca.location", "ssl.ca.pem")
	wantsSystem := name == "ssl.ca.location" && set[name] == "probe"
	if err != nil || name == "" || wantsSystem {
		return err
	}

	if info, err := os.Stat(set[name]); err == nil && info.IsDir() && name == "ssl.ca.location" {
		t.roots = rootsInDirectory(set[name])
		return nil
	}

	source := describePEM(set, name)
	t.roots = &tlsconf.Renewal[*x509.CertPool]{Clock: clock.Real(), Source: source, Read: pemReader(set, name)}
	t.roots.Parse = func(files [][]byte) (_ *x509.CertPool, _ tlsconf.Validity, err error) {
		pool, text := x509.NewCertPool(), files[0]
		if name == "ssl.truststore.location" {
			text, err = tlsconf.TrustStorePEM(text, set[tlsconf.TrustStorePassword])
		}
		if err == nil {
			err = tlsconf.Trust(pool, text)
		}
		if err == nil {
			t.warnOfDamage(source, text)
		}
		return pool, tlsconf.TrustValidity(text), err
	}
	return nil
}

func rootsInDirectory(dir string) *tlsconf.Renewal[*x509.CertPool] {
	roots := &tlsconf.Renewal[*x509.CertPool]{Clock: clock.Real(), Source: "ssl.ca.location"}
	roots.Read = func() (files [][]byte, err error) {
		entries, err := os.ReadDir(dir)
		for _, entry := range entries {
			if b, err := readFile(filepath.Join(dir, entry.Name())); err == nil {
				files = append(files, b)
			}
		}
		return files, err
	}

	roots.Parse = func(files [][]byte) (_ *x509.CertPool, _ tlsconf.Validity, err error) {
		pool := x509.NewCertPool()
		for _, b := range files {
			_ = tlsconf.Trust(pool, b) // such a directory holds other files too
		}
		if pool.Equal(x509.NewCertPool()) {
			err = fmt.Errorf("no certificate in PEM form in the directory %s", dir)
		}
		return pool, tlsconf.Validity{}, err
	}
	return roots
}

// followCertificate sets t.own if the client has a certificate.
func (t *ClientTLS) followCertificate(set map[string]string) error {
	const both = "ssl.keystore.location"
	keyName, keyErr := oneOf(set, both, tlsconf.InlineKey, "ssl.key.location", "ssl.key.pem")
	chainName, chainErr := oneOf(set, both, tlsconf.InlineChain, "ssl.certificate.location", "ssl.certificate.pem")
	if err := errors.Join(keyErr, chainErr); err != nil || keyName+chainName == "" {
		return err
	}
	if keyName == "" || chainName == "" {
		return fmt.Errorf("%s needs its counterpart: set both a key and a certificate, or %s to a file with both",
			keyName+chainName, both)
	}

	names, source := []string{keyName}, describePEM(set, keyName)
	if chainName != keyName {
		names = append(names, chainName)
		source += ", " + describePEM(set, chainName)
	}

	t.own = &tlsconf.Renewal[[]tls.Certificate]{Clock: clock.Real(), Source: source, Read: pemReader(set, names...)}
	t.own.Parse = func(files [][]byte) ([]tls.Certificate, tlsconf.Validity, error) {
		key, err := tlsconf.KeyStorePEM(files[0], set[tlsconf.KeyStorePassword], set[tlsconf.KeyPassword])
		if err != nil {
			return nil, tlsconf.Validity{}, err
		}
		chain := key
		if chainName != keyName {
			chain = files[1]
		}

		pair, err := tlsconf.KeyPair(chain, key)
		if err == nil {
			t.warnOfDamage(describePEM(set, chainName), chain)
		}
		return []tls.Certificate{pair}, tlsconf.ChainValidity(chain), err
	}
	return nil
}

func (t *ClientTLS) warnOfDamage(source string, text []byte) {
	if err := tlsconf.Damage(text); err != nil {
		t.warn(fmt.Sprintf("%s: %v", source, err))
	}
}

// pemReader returns a function that gives, for each setting, the file that a *.location names or the value of another.
func pemReader(set map[string]string, names ...string) func() ([][]byte, error) {
	var readers []func() ([]byte, error)
	for _, name := range names {
		read := func() ([]byte, error) { return readFile(set[name]) }
		if !strings.HasSuffix(name, ".location") {
			read = func() ([]byte, error) { return tlsconf.Inline(set[name]), nil }
		} else if info, err := os.Stat(set[name]); err == nil && !info.Mode().IsRegular() {
			read = sync.OnceValues(read) // a second reader of a pipe would find it empty, or wait for ever
		}
		readers = append(readers, read)
	}

	return func() (files [][]byte, err error) {
		for _, read := range readers {
			b, err := read()
			if err != nil {
				return nil, err
			}
			files = append(files, b)
		}
		return files, nil
	}
}

func describePEM(set map[string]string, name string) string {
	if strings.HasSuffix(name, ".location") {
		return name + " " + set[name]
	}
	return name
}
