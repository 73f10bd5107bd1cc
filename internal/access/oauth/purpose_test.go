package oauth

import (
	"errors"
	"maps"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"sekali/internal/access/oauth/oauthtest"
)

func TestOnlyAccessTokensLogIn(t *testing.T) {
	type claims = map[string]any
	logout := claims{"http://schemas.openid.net/event/backchannel-logout": claims{}}
	for name, c := range map[string]struct {
		typ      jose.ContentType
		claims   claims
		required []string
		want     error
	}{
		"RFC 9068":                 {typ: "at+jwt"},
		"Keycloak's access token":  {claims: claims{"typ": "Bearer", "nonce": "n"}},
		"Cognito's access token":   {claims: claims{"token_use": "access"}},
		"an ID token":              {claims: claims{"at_hash": "h"}, want: errPurpose},
		"Keycloak's ID token":      {claims: claims{"typ": "ID"}, want: errPurpose},
		"Cognito's ID token":       {claims: claims{"token_use": "id"}, want: errPurpose},
		"a logout token":           {claims: claims{"events": logout}, want: errPurpose},
		"a logout token's header":  {typ: "application/Logout+JWT", want: errPurpose},
		"a token bound to a key":   {claims: claims{"cnf": claims{"jkt": "k"}}, want: errPurpose},
		"an unrelated requirement": {claims: claims{"typ": "ID"}, required: []string{"typ"}, want: errPurpose},
		"ID tokens by choice":      {claims: claims{"token_use": "id", "at_hash": "h"}, required: []string{"token_use=id"}},
	} {
		t.Run(name, func(t *testing.T) {
			required, err := ParseRequirements(c.required)
			if err != nil {
				t.Fatal(err)
			}
			cfg := fixedVerifier(t).providers[0].cfg
			cfg.Required = required
			v := NewVerifier(cfg)
			defer v.Close()

			signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: keyOf(1, "k")},
				new(jose.SignerOptions).WithType(c.typ))
			if err != nil {
				t.Fatal(err)
			}
			all := oauthtest.Claims("alice", epoch, time.Hour)
			maps.Copy(all, c.claims)
			token, err := jwt.Signed(signer).Claims(all).Serialize()
			if err != nil {
				t.Fatal(err)
			}

			if _, err := v.Verify(t.Context(), token); !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
		})
	}
}
