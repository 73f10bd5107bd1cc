package tlsconf

import (
	"crypto/x509"
	"encoding/pem"
	"slices"
	"strings"
	"testing"
)

const keyPassword = "key-päss"

// encryptedKeys returns one key in each encryption, by its name.
func encryptedKeys(t testing.TB) map[string][]byte {
	keys := map[string][]byte{}
	for _, entry := range strings.Split(string(storeFile(t, "forms/encrypted.keys")), "# ")[1:] {
		name, key, _ := strings.Cut(entry, "\n")
		keys[name] = []byte(key)
	}
	return keys
}

// chainOf returns the names in the chain that a key store gives to a handshake.
func chainOf(t *testing.T, file []byte, storePassword, keyPassword string) (string, error) {
	text, err := KeyStorePEM(file, storePassword, keyPassword)
	if err != nil {
		return "", err
	}
	pair, err := KeyPair(text, text)
	return subjects(t, blocks("CERTIFICATE", pair.Certificate...)), err
}

func TestEncryptedKeys(t *testing.T) {
	keys := encryptedKeys(t)
	if len(keys) != 15 {
		t.Fatalf("%d keys", len(keys))
	}

	for name, key := range keys {
		file := slices.Concat(storeFile(t, "forms/node.crt"), key, storeFile(t, "ca.pem"))
		if got, err := chainOf(t, file, "", keyPassword); got != "node ca" || err != nil {
			t.Errorf("%s: the chain is %q, %v", name, got, err)
		}
		for _, wrong := range []string{"", "hunter2"} {
			if _, err := chainOf(t, file, "", wrong); err != errKeyPassword { //nolint:errorlint // nothing may be added
				t.Errorf("%s with the password %q: %v", name, wrong, err)
			}
		}
	}
}

func TestChainInAnyOrder(t *testing.T) {
	key, own, issuer := encryptedKeys(t)["PBE-SHA1-3DES"], storeFile(t, "forms/node.crt"), storeFile(t, "ca.pem")
	for i, parts := range [][][]byte{{key, issuer, own}, {issuer, own, key}, {issuer, key, own}} {
		if got, err := chainOf(t, slices.Concat(parts...), "", keyPassword); got != "node ca" || err != nil {
			t.Errorf("order %d: the chain is %q, %v", i, got, err)
		}
	}
}

func TestKeyInPKCS12WithItsOwnPassword(t *testing.T) {
	file := storeFile(t, "forms/twopasswords.p12")
	if got, err := chainOf(t, file, "store-pass", "key-pass"); got != "node ca" || err != nil {
		t.Errorf("the chain is %q, %v", got, err)
	}
}

func TestTrustStoreWithoutAMAC(t *testing.T) {
	for _, c := range [][2]string{{"open.p12", ""}, {"open.p12", "changeit"}, {"nomac.p12", "trust-pass"}} {
		text, err := TrustStorePEM(storeFile(t, "forms/"+c[0]), c[1])
		if got := subjects(t, text); got != "ca" || err != nil {
			t.Errorf("%v: trusts %q, %v", c, got, err)
		}
	}
}

func TestOtherLabelsOfACertificate(t *testing.T) {
	plain := storeFile(t, "ca.pem")
	want := x509.NewCertPool()
	want.AppendCertsFromPEM(plain)

	old := []byte(strings.ReplaceAll(string(plain), " CERTIFICATE", " X509 CERTIFICATE"))
	for _, file := range [][]byte{old, storeFile(t, "forms/trusted.pem")} {
		got := x509.NewCertPool()
		if err := Trust(got, file); err != nil || !got.Equal(want) || Damage(file) != nil {
			t.Errorf("%.40s: %v, %v", file, err, Damage(file))
		}
	}
	if Trust(x509.NewCertPool(), storeFile(t, "forms/rejected.pem")) == nil {
		t.Error("a CA that is marked as rejected is trusted")
	}
	if Trust(x509.NewCertPool(), storeFile(t, "forms/mail.pem")) == nil {
		t.Error("a CA that may sign only mail is trusted")
	}
}

func TestUnusableFormsNameTheCause(t *testing.T) {
	for _, c := range []struct{ file, store, key, want string }{
		{"slow.key", "", keyPassword, "the limit is 5000000"},
		{"slow.p12", "store-pass", "", "the limit is 5000000"},
		{"scrypt.key", "", keyPassword, "openssl pkcs8 -topk8 -v2"},
		{"dsa.jks", "store-pass", "", "is DSA"},
		{"dsa.p12", "store-pass", "", "is DSA"},
		{"euro.jks", "trust-€", "", "beyond Latin-1"},
		{"twopasswords.p12", "store-pass", "", "ssl.key.password is missing or wrong"},
		{"twopasswords.p12", "hunter2", "key-pass", "ssl.keystore.password is missing or wrong"},
	} {
		_, err := chainOf(t, storeFile(t, "forms/"+c.file), c.store, c.key)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// quickIterations keeps a fuzzer from inputs that are only slow.
const quickIterations = 20_000

func FuzzEncryptedKey(f *testing.F) {
	for _, key := range encryptedKeys(f) {
		block, _ := pem.Decode(key)
		f.Add(block.Bytes)
	}
	f.Fuzz(func(t *testing.T, der []byte) {
		var key encryptedKey
		parses(der, &key)
		if p, err := saltOf(key.Scheme); err == nil && p.Iterations > quickIterations {
			return
		}
		if plain, err := decryptPKCS8(der, keyPassword); err == nil && len(plain) == 0 {
			t.Errorf("no key and no error for %x", der)
		}
	})
}

func FuzzPFX(f *testing.F) {
	for _, name := range []string{"key.p12", "openssl.p12", "forms/open.p12", "forms/slow.p12"} {
		f.Add(storeFile(f, name))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		outside, err := parsePFX(file)
		if err != nil {
			return
		}
		sealed, err := outside.seal("a")
		if err != nil {
			return
		}
		if again, err := parsePFX(sealed); err != nil || !again.hasMAC || len(again.safes) != len(outside.safes) {
			t.Errorf("%x is sealed as %x: %v", file, sealed, err)
		}
	})
}

func FuzzPEM(f *testing.F) {
	for _, name := range []string{"ca.pem", "forms/trusted.pem", "forms/rejected.pem"} {
		f.Add(string(storeFile(f, name)))
	}
	f.Fuzz(func(t *testing.T, value string) {
		_, _ = CheckInlineKey(value), Damage(Inline(value))
		_, dated := TrustValidity(Inline(value)).Expiry()
		if CheckInlineCertificates(value) == nil && !dated {
			t.Errorf("%q is trusted, and has no certificate", value)
		}
	})
}
