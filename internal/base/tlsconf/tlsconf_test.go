package tlsconf

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"strings"
	"testing"
)

func selfSigned(t *testing.T) (key, cert string, der []byte) {
	t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	der, err = x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, private)
	if err != nil {
		t.Fatal(err)
	}
	pkcs8, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: pkcs8})),
		string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), der
}

func TestPEMAsSaved(t *testing.T) {
	key, cert, der := selfSigned(t)
	both := key + cert
	for name, text := range map[string]string{
		"plain": both, "certificate first": cert + key, "BOMs": "\ufeff" + key + "\ufeff" + cert,
		"CRLF": strings.ReplaceAll(both, "\n", "\r\n"), "CR": strings.ReplaceAll(both, "\n", "\r"),
		"UTF-16":   "\xff\xfe" + strings.Join(strings.Split(both, ""), "\x00") + "\x00",
		"indented": "  " + strings.ReplaceAll(both, "\n", " \n  "), "one line": strings.ReplaceAll(both, "\n", " "),
		"joined": strings.TrimSpace(key) + "\ufeff" + cert, "attributes": "friendlyName: J\xfcrgen\n" + both,
	} {
		pair, err := KeyPair([]byte(text), []byte(text))
		if err != nil || !bytes.Equal(pair.Certificate[0], der) {
			t.Errorf("%s as a key store: %v", name, err)
			continue
		}
		got, want := x509.NewCertPool(), x509.NewCertPool()
		want.AddCert(pair.Leaf)
		if err := Trust(got, []byte(text)); err != nil || !got.Equal(want) {
			t.Errorf("%s as a trust store: %v", name, err)
		}
	}
	if err := Trust(x509.NewCertPool(), []byte("# "+cert)); err == nil {
		t.Error("a certificate whose BEGIN line is commented out is trusted")
	}
}

func TestUnusableFilesNameTheCause(t *testing.T) {
	key, cert, der := selfSigned(t)
	otherKey, _, _ := selfSigned(t)
	for _, c := range []struct{ text, want string }{
		{strings.ReplaceAll(key, "PRIVATE", "ENCRYPTED PRIVATE")[:40] + cert, "incomplete or damaged"},
		{"\x30\x82\x04\x00\x02\x01\x03\x30", "takes PEM; convert it with: openssl pkcs12"},
		{"\xfe\xed\xfe\xed\x00\x00\x00\x02", "keytool -importkeystore"},
		{string(der), "DER"}, {cert, "no private key"}, {key, "no certificate"}, {"", "no private key"},
		{key + cert[:100], "incomplete or damaged"}, {otherKey + cert, "does not match"},
	} {
		if _, err := KeyPair([]byte(c.text), []byte(c.text)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v, want %q", err, c.want)
		}
	}
}

func TestPolicy(t *testing.T) {
	const v12, v13, suite12 = tls.VersionTLS12, tls.VersionTLS13, "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"
	for _, c := range []struct {
		protocol, enabled, suites string
		min, max                  uint16 // zero: rejected
	}{
		{"", "", "", v12, v13}, {"TLSv1.3", "", "", v12, v13}, {"tlsv1.2", "", "", v12, v12},
		{"TLS", "TLSv1.3", "", v13, v13},
		{"", "TLSv1.2, TLSv1.1,TLSv1", "", v12, v12},
		{"", "", suite12 + ",TLS_DHE_RSA_WITH_AES_256_GCM_SHA384", v12, v12},
		{"", "", "TLS_AES_256_GCM_SHA384", v13, v13},
		{"TLSv1.1", "", "", 0, 0}, {"", "TLSv1.1", "", 0, 0}, {"", "TLS1.3", "", 0, 0}, {"", "TLSv1.3", suite12, 0, 0},
		{"TLSv1.2", "TLSv1.3", "", 0, 0}, {"", "", "TLS_RSA_WITH_RC4_128_SHA", 0, 0}, {"", "", "HIGH:!aNULL", 0, 0},
	} {
		var got tls.Config
		p, err := NewPolicy(c.enabled, c.suites)
		if err == nil {
			p, err = p.ForClient(c.protocol)
		}
		if err == nil {
			p.Apply(&got)
		}
		if got.MinVersion != c.min || got.MaxVersion != c.max {
			t.Errorf("%+v: versions %x to %x, %v", c, got.MinVersion, got.MaxVersion, err)
		}
	}
}

func TestDamagedSecondCertificate(t *testing.T) {
	key, cert, _ := selfSigned(t)
	const end = "\n-----END CERTIFICATE-----\n"
	for _, second := range []string{cert[:8], cert[:100], cert[100:], cert[:92] + end} {
		if err := Damage([]byte(key + cert + second)); err == nil || !strings.Contains(err.Error(), "1 of its 2") {
			t.Errorf("%q: %v", second, err)
		}
	}
	for _, second := range []string{"", cert, "# " + cert} {
		if err := Damage([]byte(key + cert + second)); err != nil {
			t.Errorf("%q: %v", second, err)
		}
	}
}
