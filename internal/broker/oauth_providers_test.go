package broker

import (
	"crypto/rand"
	"crypto/rsa"
	"encoding/pem"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/access/oauth"
	"sekali/internal/access/oauth/oauthtest"
	"sekali/internal/broker/settings"
)

// recipe returns the settings under a heading of the manual for a named provider, with the keys at a mock.
func recipe(t *testing.T, heading, name, mock string) (lines []string) {
	page, err := os.ReadFile("../../docs/oauth.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "### "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	section += "\n    " + settings.OAuthKeysSetting + "=" + mock + "/" + name +
		"\n    " + settings.OAuthTrustSetting + "=/tls/mock.pem"
	section = strings.ReplaceAll(section, "/var/run/secrets/kubernetes.io/serviceaccount", "/tls")
	last := map[string]string{}
	for _, m := range regexp.MustCompile(`(?m)^    (\S+?)=(.*)$`).FindAllStringSubmatch(section, -1) {
		last[m[1]] = m[2]
	}
	for setting, value := range last {
		lines = append(lines, "listener.name.sasl_plaintext.provider."+name+"."+setting+"="+value)
	}
	return lines
}

func TestOAuthRecipesShareAListener(t *testing.T) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	mock := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if (r.URL.Path == "/pods") == (r.Header.Get("Authorization") == "Bearer of-the-node") {
			_, _ = w.Write(oauthtest.KeySet(jose.JSONWebKey{Key: key}))
		}
	}))
	defer mock.Close()
	type claims = map[string]any
	providers := []struct {
		heading, name, user string
		claims              claims
	}{
		{"Entra ID", "entra", "b", claims{"iss": "https://login.microsoftonline.com/TENANT_ID/v2.0", "aud": "APP_ID",
			"azp": "b", "roles": []string{"connect"}}},
		{"Okta", "okta", "a", claims{"iss": "https://DOMAIN/oauth2/SERVER_ID", "scp": []string{"connect"}}},
		{"Auth0", "auth0", "a@clients", claims{"iss": "https://DOMAIN/", "sub": "a@clients",
			"gty": "client-credentials"}},
		{"Kubernetes", "pods", "system:serviceaccount:pay:a", claims{"aud": []string{"sekali"},
			"iss": "https://kubernetes.default.svc.cluster.local", "sub": "system:serviceaccount:pay:a"}},
	}
	lines, first := []string{"sekali.oauthbearer.principal.prefix=oauth:"}, startProvider(t)
	for _, p := range providers {
		lines = append(lines, recipe(t, p.heading, p.name, mock.URL)...)
	}
	s := startOAuth(t, first, func(c *Config) {
		putFile(t, c.Store.FS, "/tls/token", []byte("\ufeffof-the-node\r\n"))
		putFile(t, c.Store.FS, "/tls/mock.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE",
			Bytes: mock.Certificate().Raw}))
	}, lines...)
	sign := func(own claims) string {
		all := oauthtest.Claims("a", time.Now(), time.Hour)
		maps.Copy(all, own)
		return oauthtest.Sign(jose.RS256, key, all)
	}
	tokens := map[string]string{"oauth:a": first.Token("a", time.Hour)}
	for _, p := range providers {
		tokens[p.name+":"+p.user] = sign(p.claims)
	}
	s.topic("t", 1, nil)
	for user, token := range tokens {
		c := s.raw("SASL_PLAINTEXT")
		logInByToken(t, c, token)
		s.webClient().want(403, "", produceT, oneRecord, "Authorization: Bearer "+token)
		s.allow(user, auth.Write, auth.Topic, "t")
		s.webClient().want(200, "", produceT, oneRecord, "Authorization: Bearer "+token)
		if code := call[*kmsg.ListOffsetsResponse](t, c, endOf("t")).Topics[0].Partitions[0].ErrorCode; code != 0 {
			t.Errorf("%s: code %d", user, code)
		}
	}
	for what, own := range map[string]claims{
		"another provider's key": nil, "an unknown issuer": {"iss": "x"}, "no scope": {"iss": providers[1].claims["iss"]},
		"a person of the Auth0 tenant": {"iss": "https://DOMAIN/", "sub": "auth0|123456", "scope": "openid profile"},
	} {
		if resp := sendToken(t, s.raw("SASL_PLAINTEXT"), sign(own)); string(resp.SASLAuthBytes) != oauth.Rejection {
			t.Errorf("a token with %s: %+v", what, resp)
		}
	}
	for bad, want := range map[string]string{
		"sasl.oauthbearer.expected.issuer=" + oauthtest.Issuer: "issuer of its own",
		"sasl.oauthbearer.expected.audience=":                  "provider okta",
		settings.OAuthTokenSetting + "=/tls/mock.pem":          "one token",
	} {
		c := s.cfg
		securitySet(t, "listener.name.sasl_plaintext.provider.okta."+bad)(&c)
		_, err := openTokenLogins(&c, "SASL_PLAINTEXT", []string{oauth.Mechanism}, nil)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", bad, err)
		}
	}
}

func TestAuditTellsATokenFromAPasswordOfTheSameUser(t *testing.T) {
	p := startProvider(t)
	s := startOAuth(t, p, withAudit(t), "sasl.enabled.mechanisms=PLAIN,OAUTHBEARER",
		"sekali.oauthbearer.allow.password.users=true")
	s.topic("t", 1, nil)
	token, c := p.Token("alice", time.Hour), s.raw("SASL_PLAINTEXT")
	logInByToken(t, c, token)
	call[kmsg.Response](t, c, &kmsg.DeleteTopicsRequest{Version: 3, TopicNames: []string{"t"}})
	call[kmsg.Response](t, s.loggedIn("alice"), &kmsg.DeleteTopicsRequest{Version: 3, TopicNames: []string{"t"}})
	s.webClient().want(403, "", produceT, oneRecord, "Authorization: Bearer "+token)
	(&trail{n: s.node}).want("event:change User:alice mechanism:OAUTHBEARER", "event:change User:alice mechanism:PLAIN",
		"event:denial User:alice mechanism:Bearer")
}
