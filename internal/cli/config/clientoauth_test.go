package config

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"sekali/internal/access/oauth/oauthtest"
	"sekali/internal/clock"
)

func TestClientOAuth(t *testing.T) {
	p := oauthtest.New(clock.Real())
	p.StartTLS()
	defer p.Close()
	ca := saved(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: p.Certificate().Raw})))
	fill := strings.NewReplacer("+", "\n"+oauthPrefix, "SECRET", oauthtest.Secret, "CA", ca, "URL", p.URL+"/token",
		"FILE", saved(t, "eyJ.a.b\r\n"), "JAAS", "\nsasl.jaas.config=OAuthBearerLoginModule required")
	const head = "security.protocol=SASL_SSL\nsasl.mechanism=oauthbearer+token.endpoint.url="
	for _, text := range []string{
		`URL JAAS clientId="a" clientSecret="SECRET" extension_pool="p" ssl.truststore.location="CA";`,
		"URL+method=oidc+client.id=a+client.secret=SECRET+extensions=pool=p\nhttps.ca.location=CA",
		"file://FILE+extensions=pool=p",
	} {
		c, err := ClientFile(saved(t, fill.Replace(head+text)))
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		if token, err := c.Tokens(t.Context()); !strings.HasPrefix(token, "eyJ") || c.Extensions["pool"] != "p" {
			t.Errorf("%s: %q, %v, %v", text, token, c.Extensions, err)
		}
	}
	for text, want := range map[string]string{
		"": "needs " + tokenURL, "https://a:SECRET@localhost/": "without a password",
		"https://SECRET@localhost/": "must not hold", "URL+client.id=a": "client.secret",
		"URL+method=default": "not supported", "URL+client.secert=SECRET": "did you mean",
		"URL\nsasl.mechanism=PLAIN": "only with", `URL JAAS ssl.truststore.pasword="SECRET";`: "did you mean",
	} {
		_, err := ClientFile(saved(t, fill.Replace(head+text)))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), oauthtest.Secret) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestClientSendsItsAudience(t *testing.T) {
	echo := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"access_token":%q}`, r.PostFormValue("audience"))
	}))
	defer echo.Close()
	c, err := ClientFile(saved(t, "security.protocol=SASL_SSL\nsasl.mechanism=OAUTHBEARER\n"+tokenURL+"="+echo.URL+
		"\nsasl.oauthbearer.client.id=a\nsasl.oauthbearer.client.secret=b\nsekali.oauthbearer.audience=urn:a&b"))
	if err != nil {
		t.Fatal(err)
	}
	if len(c.Warnings) > 0 {
		t.Errorf("warnings: %q", c.Warnings)
	}
	if got, err := c.Tokens(t.Context()); got != "urn:a&b" {
		t.Errorf("the provider got %q: %v", got, err)
	}
}
