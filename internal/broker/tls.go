package broker

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"syscall"

	"sekali/internal/base/textfile"
	"sekali/internal/base/tlsconf"
	"sekali/internal/clock"
	"sekali/internal/metrics"
	"sekali/internal/vfs"
)

// tlsFiles is what TLS of one listener is made of: files by path, and who has to show a certificate.
type tlsFiles struct {
	keyStore   string // private key and certificate chain
	trustStore string // certificates of those who sign clients' certificates; empty: nobody is trusted
	clients    tls.ClientAuthType
	policy     tlsconf.Policy

	inlineKey, inlineTrust string // the PEM text of settings, in place of either file

	keyStorePassword, keyPassword, trustStorePassword string
}

// tlsSource gives the TLS configuration of a listener and reads the files again once they have changed, so that a new
// certificate needs no restart. What cannot be read leaves the last configuration in force and is told once. Any
// goroutine may call it; owner of what it read: mu.
type tlsSource struct {
	files tlsFiles
	fs    vfs.FS
	clk   clock.Clock
	log   *slog.Logger

	replacement atomic.Pointer[tlsSource] // of other files, named at run time; nil: none
	started     atomic.Bool               // until then, stored settings may name files that have expired

	outer *tls.Config // what every connection begins with: it asks for the one below
	now   atomic.Pointer[datedTLS]
	next  atomic.Int64 // Mono from which the files are looked at again

	reported atomic.Pointer[datedTLS] // was logged as not valid

	mu         sync.Mutex
	held       *datedTLS // read last, and kept out of force by its dates
	key, trust []byte    // as read last, good or not
	failure    string    // why they could not be read then; empty: they could
}

// newTLSSource reads the files; an error names the file.
func newTLSSource(f tlsFiles, fs vfs.FS, clk clock.Clock, log *slog.Logger) (*tlsSource, error) {
	s := &tlsSource{files: f, fs: fs, clk: clk, log: log}
	if _, err := s.read(); err != nil {
		return nil, err
	}
	s.reportDates()
	// The files are read by the goroutine of the connection that shakes hands, not by the one that accepts.
	s.outer = &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		f.policy.Steer(hello)
		return s.inUse().config(), nil
	}}
	return s, nil
}

// config is the configuration for a connection that begins now.
func (s *tlsSource) config() *tls.Config {
	now, next := int64(s.clk.Mono()), s.next.Load()
	if now >= next && s.next.CompareAndSwap(next, now+int64(tlsLookEvery)) {
		if changed, err := s.read(); err != nil {
			s.log.Error("TLS files cannot be used, the last ones stay in force", "err", err)
		} else if changed {
			s.log.Info("TLS files read again", "keystore", s.files.keyStore, "truststore", s.files.trustStore)
		}
		s.reportDates()
	}
	return s.now.Load().conf
}

// read takes the files over if they are not those read last. An error is returned once, until something changes.
func (s *tlsSource) read() (changed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	key, trust, err := s.files.load(s.fs)
	failure := ""
	if err != nil {
		failure = err.Error()
	}
	if s.now.Load() != nil && bytes.Equal(key, s.key) && bytes.Equal(trust, s.trust) && failure == s.failure {
		return s.held != nil && s.adoptHeld() == nil, nil
	}
	s.key, s.trust, s.failure, s.held = key, trust, failure, nil
	if err != nil {
		return true, err
	}
	if key, trust, err = s.files.asPEM(key, trust); err != nil {
		return true, err
	}
	conf, err := s.files.parse(key, trust)
	if err != nil {
		return true, err
	}
	for i, name := range []string{s.files.keyStore, s.files.trustStore} {
		if err := tlsconf.Damage([][]byte{key, trust}[i]); err != nil {
			s.log.Warn("a TLS file is damaged in part", "path", cmp.Or(name, "none: it is the value of a setting"), "err", err)
		}
	}
	s.held = s.files.dated(conf, key, trust)
	return true, s.adoptHeld()
}

// load reads each file that can be read; the error names those that cannot.
func (f *tlsFiles) load(fs vfs.FS) (key, trust []byte, err error) {
	key = tlsconf.Inline(f.inlineKey)
	if f.inlineKey == "" {
		key, err = readPEM(fs, f.keyStore)
	}
	if err != nil {
		err = fmt.Errorf("broker: ssl.keystore.location: %w", err)
	}

	if f.trustStore == "" {
		return key, tlsconf.Inline(f.inlineTrust), err
	}
	trust, trustErr := readPEM(fs, f.trustStore)
	if trustErr != nil {
		err = errors.Join(err, fmt.Errorf("broker: ssl.truststore.location: %w", trustErr))
	}
	return key, trust, err
}

// readPEM reads a file of at most textfile.MaxSize.
func readPEM(fs vfs.FS, name string) ([]byte, error) {
	f, err := fs.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	b, err := textfile.Read(io.NewSectionReader(f, 0, textfile.MaxSize+1))
	if err := errors.Join(err, f.Close()); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return b, nil
}

// asPEM converts those of the files that are Java's stores, and decrypts the key.
func (f *tlsFiles) asPEM(key, trust []byte) (_, _ []byte, err error) {
	if key, err = tlsconf.KeyStorePEM(key, f.keyStorePassword, f.keyPassword); err != nil {
		return nil, nil, fmt.Errorf("broker: %s: %w", f.keySource(), err)
	}
	if trust, err = tlsconf.TrustStorePEM(trust, f.trustStorePassword); err != nil {
		return nil, nil, fmt.Errorf("broker: %s: %w", f.trustSource(), err)
	}
	return key, trust, nil
}

func (f *tlsFiles) parse(key, trust []byte) (*tls.Config, error) {
	pair, err := tlsconf.KeyPair(key, key)
	if err != nil {
		return nil, fmt.Errorf("broker: %s: %w", f.keySource(), err)
	}
	conf := &tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: f.clients}
	f.policy.Apply(conf)
	conf.ClientCAs = x509.NewCertPool()
	if !f.hasTrust() {
		return conf, nil
	}
	if err := tlsconf.Trust(conf.ClientCAs, trust); err != nil {
		return nil, fmt.Errorf("broker: %s: %w", f.trustSource(), err)
	}
	return conf, nil
}

// handshake is the first thing the reader of a TLS connection does.
func (c *conn) handshake() error {
	t, ok := c.nc.(*tls.Conn)
	if !ok {
		return nil
	}
	c.frameEnds.Store(int64(c.s.clk.Mono() + handshakeMax))
	err := t.HandshakeContext(c.ctx)
	c.frameEnds.Store(0)
	if (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)) && t.ConnectionState().Version == 0 {
		return io.EOF // closed before its hello, as a TCP health probe does: no failed authentication
	}
	if err != nil {
		c.s.metrics.AuthFailed(metrics.AuthTLS)
		c.s.audit.LoginFailed(c.Actor(), "TLS", "handshake failed")
		c.s.complaints.Warn("TLS handshake failed, connection closed", "remote", c.remote, "listener", c.lis.cfg.Name,
			"err", err)
		return fmt.Errorf("broker: TLS handshake: %w", err)
	}
	return nil
}

// farewell tells the peer that the end of the stream is meant.
func (c *conn) farewell() {
	t, ok := c.nc.(*tls.Conn)
	if !ok || c.closed.Load() {
		return
	}
	// Whoever does not take it is closed all the same.
	patience := c.s.clk.AfterFunc(farewellMax, func() { c.close(errStall) })
	_ = t.CloseWrite()
	patience.Stop()
}
