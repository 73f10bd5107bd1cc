package main

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// TestEncryptedAndInlineKeys: the daemon and the commands take each of Kafka's ways to give PEM, and show none of it.
func TestEncryptedAndInlineKeys(t *testing.T) {
	read := func(name string) string {
		b, err := os.ReadFile("../../internal/base/tlsconf/testdata/" + name)
		ok(t, err)
		return strings.ReplaceAll(string(b), "\r", "")
	}
	_, key, _ := strings.Cut(read("forms/encrypted.keys"), "# PBE-SHA1-3DES\n")
	key, _, _ = strings.Cut(key, "#")
	cert, ca := read("forms/node.crt"), read("ca.pem")

	inline := func(lineEnd string) string {
		join := strings.NewReplacer("\n", lineEnd).Replace
		return "ssl.keystore.key=" + join(key) + "\nssl.keystore.certificate.chain=" + join(cert+ca) +
			"\nssl.truststore.certificates=" + join(ca)
	}
	files := "ssl.keystore.location=" + savedFile(t, key+cert) + "\nssl.truststore.location=" + savedFile(t, ca)
	kcat := "ssl.key.location=" + savedFile(t, key) + "\nssl.certificate.location=" + savedFile(t, cert) +
		"\nssl.ca.location=" + savedFile(t, ca)
	const common = "ssl.keystore.type=PEM\nssl.key.password=key-päss\nssl.client.auth=required\n"

	for _, sides := range [][2]string{{files, inline(`\n`)}, {inline(" \\\n "), files}, {inline(`\\n`), kcat}} {
		words := []string{"--data", t.TempDir(), "--admin", "none", "--config",
			savedFile(t, "listeners=SSL://127.0.0.1:0\n"+common+sides[0])}
		d := startDaemon(t, words...)

		client := savedFile(t, "security.protocol=SSL\n"+common+sides[1])
		code, described, errs := command("", "config", "list", "ssl", "-b", d.addr, "--command-config", client)
		d.stop(t)
		if code != exitOK || errs != "" || !strings.Contains(described, "ssl.keystore.key") {
			t.Errorf("status %d: %s", code, errs)
		}

		_, printed, _ := command("", append([]string{"serve", "--print-config"}, words...)...)
		for _, secret := range []string{"key-päss", "BEGIN", strings.Split(key, "\n")[1]} {
			if shown := described + printed + d.log.String(); strings.Contains(shown, secret) {
				t.Errorf("%q is shown:\n%s", secret, shown)
			}
		}
	}
}

// commonNameOnly returns a key and a self-signed certificate without alternative names.
func commonNameOnly(t *testing.T, name string) (key, cert string) {
	public, private, err := ed25519.GenerateKey(nil)
	ok(t, err)
	form := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, form, form, public, private)
	ok(t, err)
	pkcs8, err := x509.MarshalPKCS8PrivateKey(private)
	ok(t, err)

	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: pkcs8})),
		string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func TestAdviceForACertificateWithoutAlternativeNames(t *testing.T) {
	key, cert := commonNameOnly(t, "localhost")
	d := startDaemon(t, "--data", t.TempDir(), "--admin", "none", "--listen", "SSL://127.0.0.1:0",
		"--set", "ssl.keystore.location="+savedFile(t, key+cert))
	defer d.stop(t)
	list := []string{"topic", "list", "-b", strings.Replace(d.addr, "127.0.0.1", "localhost", 1), "--command-config"}
	client := "security.protocol=SSL\nssl.truststore.location=" + savedFile(t, cert) + "\n"

	const remedy = "ssl.endpoint.identification.algorithm="
	_, _, errs := command("", append(list, savedFile(t, client))...)
	wantParts(t, errs, "subjectAltName", remedy)

	if code, _, errs := command("", append(list, savedFile(t, client+remedy))...); code != exitOK {
		t.Errorf("after following the advice: %s", errs)
	}
}

// TestClientFollowsRenewedFiles covers both kinds of connection: those of a mirror, and those of the other commands.
func TestClientFollowsRenewedFiles(t *testing.T) {
	oldKey, oldCert := negativeSerial(t)
	key, cert := negativeSerial(t)
	d := startDaemon(t, "--data", t.TempDir(), "--admin", "none", "--listen", "SSL://127.0.0.1:0",
		"--set", "ssl.client.auth=required", "--set", "ssl.keystore.location="+savedFile(t, key+cert),
		"--set", "ssl.truststore.location="+savedFile(t, cert))
	defer d.stop(t)

	keyFile, certFile, caFile := savedFile(t, oldKey), savedFile(t, oldCert), savedFile(t, oldCert)
	flags := &clientFlags{Timeout: time.Minute, Security: savedFile(t, "security.protocol=SSL\nbootstrap.servers="+d.addr+
		"\nssl.key.location="+keyFile+"\nssl.certificate.location="+certFile+"\nssl.ca.location="+caFile)}
	var warnings strings.Builder
	ok(t, flags.AfterApply(streams{err: &warnings, out: io.Discard}))
	ofMirror, err := flags.mirrorOptions()
	ok(t, err)

	// Each ping has a client, and so a connection, of its own.
	ping := func() (errs [2]error) {
		for i, extra := range [][]kgo.Opt{nil, flags.passOverFrozenNodes(ofMirror)} {
			cl, err := kgo.NewClient(append(ofMirror, extra...)...)
			ok(t, err)
			errs[i] = cl.Ping(t.Context())
			cl.Close()
		}
		return errs
	}
	write := func(file, text string) { ok(t, os.WriteFile(file, []byte(text), 0o600)) }

	for _, err := range ping() {
		if !isType[*tls.CertificateVerificationError](err) {
			t.Fatalf("with the old CA: %v", err)
		}
	}

	write(caFile, cert)
	write(keyFile, key)
	write(certFile, cert)
	if errs := ping(); errs != [2]error{} || warnings.Len() > 0 {
		t.Fatalf("with renewed files: %v, %s", errs, &warnings)
	}

	write(keyFile, oldKey)
	write(caFile, cert[:100])
	if errs := ping(); errs != [2]error{} || strings.Count(warnings.String(), "the last ones stay in force") != 1 {
		t.Fatalf("in the middle of the next renewal: %v, %s", errs, &warnings)
	}
	wantParts(t, warnings.String(), keyFile, caFile)
}
