package tlsconf

import (
	"crypto/x509"
	"encoding/pem"
	"os"
	"strings"
	"testing"
)

func storeFile(t testing.TB, name string) []byte {
	t.Helper()
	file, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// subjects lists the names in the certificates of a PEM text.
func subjects(t *testing.T, text []byte) string {
	var names []string
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		certificate, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			t.Fatal(err)
		}
		names = append(names, certificate.Subject.CommonName)
	}
	return strings.Join(names, " ")
}

func TestKeyStoresGiveTheKeyAndItsChain(t *testing.T) {
	for _, c := range []struct{ name, store, key string }{
		{"key.jks", "store-pass", "key-pass"},
		{"key.jks", "", "key-pass"},
		{"key.p12", "store-pass", ""},
		{"key.p12", "", "store-pass"},
		{"openssl.p12", "store-pass", "store-pass"},
	} {
		text, err := KeyStorePEM(storeFile(t, c.name), c.store, c.key)
		if err == nil {
			_, err = KeyPair(text, text)
		}
		if got := subjects(t, text); err != nil || got != "node ca" {
			t.Errorf("%+v: the chain is %q, %v", c, got, err)
		}
	}
}

func TestTrustStoresGiveWhatJavaTrusts(t *testing.T) {
	for _, c := range []struct{ name, password, want string }{
		{"trust.jks", "trust-pass", "ca"},
		{"trust.jks", "", "ca"},
		{"trust.p12", "trust-pass", "ca"},
		{"ca.pem", "unused", "ca"},
		{"key.jks", "store-pass", "node other"},
		{"key.p12", "store-pass", "other node"},
		{"openssl.p12", "store-pass", "node"},
	} {
		text, err := TrustStorePEM(storeFile(t, c.name), c.password)
		if got := subjects(t, text); err != nil || got != c.want {
			t.Errorf("%+v: trusts %q, %v", c, got, err)
		}
	}
}

func TestUnusableStoresNameTheCause(t *testing.T) {
	const wrong = "hunter2"
	key := func(file []byte, store, key string) error {
		_, err := KeyStorePEM(file, store, key)
		return err
	}
	trust := func(file []byte, password string) error {
		_, err := TrustStorePEM(file, password)
		return err
	}

	for want, err := range map[string]error{
		"ssl.keystore.password is wrong":              key(storeFile(t, "key.jks"), wrong, "key-pass"),
		"check ssl.key.password":                      key(storeFile(t, "key.jks"), "store-pass", ""),
		"has 0 private keys":                          key(storeFile(t, "trust.jks"), "trust-pass", ""),
		"ssl.keystore.password is missing or wrong":   key(storeFile(t, "key.p12"), wrong, ""),
		"private key missing":                         key(storeFile(t, "trust.p12"), "trust-pass", ""),
		"ssl.truststore.password is wrong":            trust(storeFile(t, "trust.jks"), wrong),
		"ssl.truststore.password is missing or wrong": trust(storeFile(t, "trust.p12"), ""),
		"JKS file is incomplete":                      trust(storeFile(t, "trust.jks")[:100], ""),
		"PKCS#12 file cannot be used":                 trust(storeFile(t, "trust.p12")[:100], "trust-pass"),
	} {
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), wrong) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

// FuzzJKS leaves PKCS#12 out, since such a file says how long its password takes to check.
func FuzzJKS(f *testing.F) {
	f.Add(storeFile(f, "key.jks"))
	f.Add(storeFile(f, "trust.jks"))
	f.Fuzz(func(t *testing.T, file []byte) {
		if !isJKS(file) {
			return
		}
		if text, err := KeyStorePEM(file, "", "key-pass"); err == nil && firstBlock(text, "PRIVATE KEY") == nil {
			t.Errorf("no key and no error for %x", file)
		}
		if text, err := TrustStorePEM(file, ""); err == nil && firstBlock(text, "CERTIFICATE") == nil {
			t.Errorf("no certificate and no error for %x", file)
		}
	})
}
