package broker

import (
	"bytes"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"sekali/internal/clock"
	"sekali/internal/vfs"
)

// fileValid is a key store whose certificate is valid between two times.
func (s *signer) fileValid(from, until time.Time) []byte {
	key, cert := s.sign(pkix.Name{CommonName: "node"}, false)
	cert.NotBefore, cert.NotAfter = from, until
	der, err := x509.CreateCertificate(rand.Reader, cert, s.cert, &key.PublicKey, s.key)
	if err != nil {
		s.t.Fatal(err)
	}
	return s.file(key, &x509.Certificate{Raw: der})
}

func TestCertificateOutsideItsDatesNeverReplacesAValidOne(t *testing.T) {
	const day = 24 * time.Hour
	ca, fs, began := newSigner(t), vfs.NewMem(), time.Now().Add(10*day).Truncate(time.Second)
	days := func(from, until time.Duration) []byte { return ca.fileValid(began.Add(from*day), began.Add(until*day)) }
	files, clk := tlsFiles{keyStore: "/tls/node.pem", trustStore: "/tls/ca.pem"}, clock.NewSim(began.UnixMilli())
	putFile(t, fs, files.keyStore, days(-2, -1))
	putFile(t, fs, files.trustStore, append(days(-2, -1), days(-1, 99)...))
	var said bytes.Buffer
	s, err := newTLSSource(files, fs, clk, slog.New(slog.NewTextHandler(&said, nil)))
	if err != nil {
		t.Fatal(err)
	}
	expiredIssuer := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.cert.Raw})
	for i, step := range []struct {
		path        string
		file        []byte
		pass, until time.Duration
		level, text string
	}{
		{"", nil, 0, -1, "ERROR", "in force is not valid"},
		{files.keyStore, days(-1, 5), 0, 5, "INFO", "read again"},
		{files.keyStore, days(-2, -1), 0, 5, "ERROR", "expired at"},
		{files.keyStore, append(days(-1, 6), expiredIssuer...), 0, 5, "ERROR", "CN=signer"},
		{files.keyStore, days(1, 7), 0, 5, "ERROR", "not valid before"},
		{"", nil, 2, 7, "INFO", "read again"},
		{files.trustStore, days(-2, -1), 0, 7, "ERROR", "ssl.truststore.location"},
		{"", nil, 6, 7, "ERROR", "in force is not valid"},
	} {
		if clk.Advance(step.pass * day); step.path != "" {
			putFile(t, fs, step.path, step.file)
		}
		for range 3 {
			clk.Advance(tlsLookEvery)
			if got := s.config().Certificates[0].Leaf.NotAfter; !got.Equal(began.Add(step.until * day)) {
				t.Fatalf("step %d: the certificate in force ends at %v", i, got)
			}
		}
		got := said.String()
		if strings.Count(got, "\n") != 1 || !strings.Contains(got, step.level) || !strings.Contains(got, step.text) {
			t.Errorf("step %d: log %q, want one %s with %q", i, got, step.level, step.text)
		}
		said.Reset()
	}
}

func TestCertificateExpiryIsAMetric(t *testing.T) {
	s := startSecure(t, func(c *Config) { c.Admin = "127.0.0.1:0" })
	change := func(path string, until time.Time) (func(), error) {
		putFile(t, s.fs, path, s.ca.fileValid(time.Unix(0, 0), until))
		conf, err := s.settings.With("listener.name.ssl.ssl.keystore.location", path)
		if err != nil {
			t.Fatal(err)
		}
		return s.tlsChanges(conf)
	}
	if _, err := change("/tls/old.pem", time.Unix(1, 0)); err == nil || !strings.Contains(err.Error(), "expired at") {
		t.Fatalf("naming an expired key store at run time: %v", err)
	}
	for _, sec := range s.securities {
		if sec.tls != nil {
			sec.tls.started.Store(false)
		}
	}
	if _, err := change("/tls/old.pem", time.Unix(1, 0)); err != nil {
		t.Fatalf("a stored setting whose key store has expired stops the start: %v", err)
	}
	until := time.Now().Add(48 * time.Hour)
	apply, err := change("/tls/new.pem", until)
	if err != nil {
		t.Fatal(err)
	}
	apply()
	_, page := get(t, "http://"+s.adminAddr().String()+"/metrics")
	_, rest, _ := strings.Cut(page, `sekali_tls_certificate_expiry_timestamp_seconds{listener="SSL",store="keystore"}`)
	var got float64
	if _, err := fmt.Sscan(rest, &got); err != nil || int64(got) != until.Unix() {
		t.Errorf("expiry %v, want %d: %v", got, until.Unix(), err)
	}
}
