package broker

import (
	"bytes"
	"crypto/x509/pkix"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"

	"sekali/internal/base/textfile"
	"sekali/internal/broker/settings"
	"sekali/internal/clock"
	"sekali/internal/metrics/metricstest"
	"sekali/internal/vfs"
)

func securitySet(t *testing.T, settings ...string) func(*Config) {
	return func(c *Config) {
		for _, s := range settings {
			name, value, _ := strings.Cut(s, "=")
			if err := c.Set(name, value); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestTCPProbeIsNoFailedAuthentication(t *testing.T) {
	s := startSecure(t, nil)
	send := func(text string) {
		conn, err := net.Dial("tcp", s.at("SSL"))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.Close() }()
		_, err = io.WriteString(conn, text)
		if err := errors.Join(err, conn.(*net.TCPConn).CloseWrite()); err != nil {
			t.Fatal(err)
		}
		_, _ = io.Copy(io.Discard, conn) // until the daemon has closed its side
	}
	for range 10 {
		send("")
	}
	send("plain text")
	send("\x16\x03")
	var counted float64
	families, err := metricstest.Gatherer(t, s.metrics.Registry()).Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == "sekali_authentication_failures_total" {
				counted += m.GetCounter().GetValue()
			}
		}
	}
	if counted != 2 {
		t.Errorf("%v failures are counted, want those of the two clients that sent something", counted)
	}
}

func TestSecurityWarnings(t *testing.T) {
	plainOnly := "listeners=PLAINTEXT://127.0.0.1:0"
	for want, given := range map[string][]string{
		"": {"ssl.client.auth=required", "listener.name.SASL_SSL.ssl.client.auth=NONE"},

		"listener.name.sasl_ssl.ssl.client.auth=none":         {"ssl.client.auth=required"},
		"settings=listener.name.plaintext.ssl.client.auth":    {"listener.name.plaintext.ssl.client.auth=required"},
		"settings=sasl.enabled.mechanisms,ssl.keystore.locat": {plainOnly},
		"no effect without an authorizer":                     {"authorizer.class.name="},
	} {
		s := startSecure(t, func(c *Config) {
			c.Security.ByListener = nil
			securitySet(t, given...)(c)
		})
		var logged bytes.Buffer
		probe := &Server{cfg: s.cfg, listeners: s.listeners, auth: s.auth, log: slog.New(slog.NewTextHandler(&logged, nil))}
		probe.warnSecurity()
		if got := logged.String(); !strings.Contains(got, want) || strings.Count(got, "\n") != min(len(want), 1) {
			t.Errorf("%v: logged %q, want %q", given, got, want)
		}
	}
}

func TestProtocolMapIgnoresCase(t *testing.T) {
	c := Defaults()
	securitySet(t, "listener.security.protocol.map=plaintext : ssl")(&c)
	if got, err := c.Security.Protocol("PLAINTEXT"); got != settings.ProtocolTLS {
		t.Errorf("the listener has the protocol %q, %v", got, err)
	}
}

func TestKeyStoreFiles(t *testing.T) {
	ca, fs := newSigner(t), vfs.NewMem()
	read := func(b []byte) error {
		putFile(t, fs, "/tls/node.pem", b)
		files := tlsFiles{keyStore: "/tls/node.pem", trustStore: "/tls/node.pem"}
		_, err := newTLSSource(files, fs, clock.NewSim(0), slog.New(slog.DiscardHandler))
		return err
	}
	if err := read(append([]byte("\ufeff"), ca.file(ca.sign(pkix.Name{CommonName: "node"}, false))...)); err != nil {
		t.Errorf("with a BOM: %v", err)
	}
	if err := read(make([]byte, textfile.MaxSize+1)); !errors.Is(err, textfile.ErrTooLarge) {
		t.Errorf("above the limit: %v", err)
	}
}

func TestShownNameIsShortAndVisible(t *testing.T) {
	for name, want := range map[string]string{
		strings.Repeat("ü", 5000): strings.Repeat("ü", 120) + "...", "\u200bnum.\x1bx": `\u200bnum.\u001bx`,
	} {
		if got := settings.ShownName(name); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
