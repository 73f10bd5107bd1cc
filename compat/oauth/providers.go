package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"sekali/internal/access/oauth"
	"sekali/internal/access/oauth/oauthclient"
	"sekali/internal/clock"
)

const (
	clientID     = "payments"
	clientSecret = "loopback-only"
	audience     = "sekali"
	lifetime     = 15 * time.Second // of a token
)

// provider is an OAuth server with one client.
type provider struct {
	command                   *exec.Cmd
	issuer, keysURL, tokenURL string
	nameClaim                 string
	rotate                    func(context.Context) error
}

// tokens returns a source that has no token yet.
func (p *provider) tokens() oauthclient.Source {
	return oauthclient.Credentials{URL: p.tokenURL, ID: clientID, Secret: clientSecret}.Source(clock.Real())
}

// call sends a request with a new token, and fails unless it succeeds.
func (p *provider) call(ctx context.Context, method, url, body string) error {
	token, err := p.tokens()(ctx)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return err
	}
	req.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/json"}}
	status, text, err := oauth.Call(req, nil)
	if status >= http.StatusMultipleChoices {
		return fmt.Errorf("%s %s: %d %s", method, url, status, text)
	}
	return err
}

func oidcProvider(port string) *provider {
	base := "http://127.0.0.1:" + port
	p := &provider{issuer: base, keysURL: base + "/jwks", tokenURL: base + "/token", nameClaim: "sub",
		command: exec.Command("node", "provider.js", port, clientID, clientSecret, audience, fmt.Sprint(lifetime.Seconds()))}
	p.rotate = func(ctx context.Context) error { return p.call(ctx, http.MethodPost, base+"/rotate", "") }
	return p
}

// keycloak prepares a realm in an unpacked distribution. Its client may manage the realm, and so add a key.
func keycloak(home, port string) (*provider, error) {
	base := "http://127.0.0.1:" + port
	issuer := base + "/realms/pay"
	p := &provider{issuer: issuer, keysURL: issuer + "/protocol/openid-connect/certs",
		tokenURL: issuer + "/protocol/openid-connect/token", nameClaim: "azp",
		command: exec.Command(filepath.Join(home, "bin", "kc.sh"), "start-dev", "--import-realm", "--cache", "local",
			"--http-host", "127.0.0.1", "--http-port", port)}
	p.command.Env = append(os.Environ(), "JAVA_OPTS_APPEND=-XX:TieredStopAtLevel=1")
	p.rotate = func(ctx context.Context) error {
		return p.call(ctx, http.MethodPost, base+"/admin/realms/pay/components", `{"name": "next",
			"providerId": "rsa-generated", "providerType": "org.keycloak.keys.KeyProvider", "config": {"priority": ["200"]}}`)
	}
	type object = map[string]any
	realm, err := json.Marshal(object{"realm": "pay", "enabled": true, "accessTokenLifespan": lifetime.Seconds(),
		"clients": []object{{"clientId": clientID, "secret": clientSecret, "serviceAccountsEnabled": true,
			"protocolMappers": []object{{"name": "audience", "protocol": "openid-connect",
				"protocolMapper": "oidc-audience-mapper",
				"config":         object{"included.custom.audience": audience, "access.token.claim": "true"}}}}},
		"users": []object{{"username": "service-account-" + clientID, "enabled": true, "serviceAccountClientId": clientID,
			"clientRoles": object{"realm-management": []string{"manage-realm"}}}}})
	if err != nil {
		return nil, err
	}
	imports := filepath.Join(home, "data", "import")
	if err := os.MkdirAll(imports, 0o700); err != nil {
		return nil, err
	}
	return p, os.WriteFile(filepath.Join(imports, "pay-realm.json"), realm, 0o600)
}
