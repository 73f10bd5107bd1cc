package config

import (
	"encoding/pem"
	"fmt"
	"os"
	"strings"
	"testing"

	"sekali/internal/access/oauth/oauthtest"
	"sekali/internal/clock"
)

const someCA = "../../base/tlsconf/testdata/ca.pem"

func TestClientFollowsTheProvidersCA(t *testing.T) {
	p := oauthtest.New(clock.Real())
	p.StartTLS()
	defer p.Close()
	old, err := os.ReadFile(someCA)
	if err != nil {
		t.Fatal(err)
	}

	ca := saved(t, string(old))
	c, err := ClientFile(saved(t, "security.protocol=SASL_SSL\nsasl.mechanism=OAUTHBEARER\nhttps.ca.location="+ca+"\n"+
		tokenURL+"="+p.URL+"/token\nsasl.oauthbearer.client.id=a\nsasl.oauthbearer.client.secret="+oauthtest.Secret))
	if err != nil {
		t.Fatal(err)
	}

	renewed := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: p.Certificate().Raw})
	if err := os.WriteFile(ca, renewed, 0o600); err != nil {
		t.Fatal(err)
	}
	if token, err := c.Tokens(t.Context()); !strings.HasPrefix(token, "eyJ") {
		t.Errorf("%q, %v", token, err)
	}
}

func TestCertificateFromAPipeIsReadOnce(t *testing.T) {
	ca, err := os.ReadFile(someCA)
	if err != nil {
		t.Fatal(err)
	}
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = r.Close() }()
	_, _ = w.Write(ca)
	_ = w.Close()

	c, err := ClientFile(saved(t, fmt.Sprintf("security.protocol=SSL\nssl.ca.location=/dev/fd/%d", r.Fd())))
	if err != nil {
		t.Fatal(err)
	}
	c.Warn = func(text string) { t.Error(text) }
	if c.TLS.Config().RootCAs == nil {
		t.Error("the CA is gone")
	}
}

func TestSettingsThatJavaIgnoresOrOnlyJavaNeeds(t *testing.T) {
	const java = "ssl.keymanager.algorithm=PKIX\nssl.trustmanager.algorithm=SunX509\n" +
		"ssl.secure.random.implementation=SHA1PRNG\n"
	if _, err := ClientFile(saved(t, java+"security.protocol=SSL\nssl.client.auth=required")); err != nil {
		t.Error(err)
	}
	if _, err := resolveText(t, java); err != nil {
		t.Error(err)
	}

	for _, text := range []string{"ssl.client.auth=required", "security.protocol=SSL\nssl.trustmanager.algorithm=Spiffe"} {
		if _, err := ClientFile(saved(t, text)); err == nil {
			t.Errorf("%q is accepted, and the protection that it asks for is missing", text)
		}
	}
}
