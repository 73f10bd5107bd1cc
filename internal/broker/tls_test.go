package broker

import (
	"bytes"
	"crypto/tls"
	"crypto/x509/pkix"
	"log/slog"
	"strings"
	"testing"

	"sekali/internal/clock"
	"sekali/internal/vfs"
)

// TestTLSFileMissing: a file that cannot be read is told once, and again when anything about the files has changed.
func TestTLSFileMissing(t *testing.T) {
	ca, fs := newSigner(t), vfs.NewMem()
	pem := func() []byte { return ca.file(ca.sign(pkix.Name{CommonName: "node"}, false)) }
	files, key := tlsFiles{keyStore: "/tls/node.pem", trustStore: "/tls/ca.pem"}, pem()
	putFile(t, fs, files.keyStore, key)
	putFile(t, fs, files.trustStore, pem())
	var said bytes.Buffer
	s, err := newTLSSource(files, fs, clock.NewSim(clock.Real().Wall()), slog.New(slog.NewTextHandler(&said, nil)))
	if err != nil {
		t.Fatal(err)
	}
	toldOnce := func(want string) {
		t.Helper()
		said.Reset()
		for range 3 {
			if s.next.Store(0); s.config() == nil {
				t.Fatal("no configuration in force")
			}
		}
		if got := said.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, want) {
			t.Errorf("log %q, want one line with %q", got, want)
		}
	}
	remove := func(name string) {
		if err := fs.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
	remove(files.keyStore)
	toldOnce("ssl.keystore.location")
	putFile(t, fs, files.trustStore, pem())
	toldOnce("ssl.keystore.location")
	putFile(t, fs, files.keyStore, key)
	toldOnce("read again")
	remove(files.trustStore)
	toldOnce("ssl.truststore.location")
}

// TestTLSVersions: the versions of ssl.enabled.protocols are spoken, and no others.
func TestTLSVersions(t *testing.T) {
	for _, enabled := range []string{"TLSv1.2", "TLSv1.3", "TLSv1.3,TLSv1.2"} {
		s := startSecure(t, func(c *Config) { c.Security.Set["ssl.enabled.protocols"] = enabled })
		for name, version := range map[string]uint16{"TLSv1.2": tls.VersionTLS12, "TLSv1.3": tls.VersionTLS13} {
			conf := s.ca.client("")
			conf.MinVersion, conf.MaxVersion = version, version
			c, err := tls.Dial("tcp", s.at("SSL"), conf)
			if err == nil {
				c.Close()
			}
			if (err == nil) != strings.Contains(enabled, name) {
				t.Errorf("%s where %s is enabled: %v", name, enabled, err)
			}
		}
	}
}
