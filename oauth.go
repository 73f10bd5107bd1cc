package sekali

import (
	"context"
	"crypto/tls"
	"fmt"

	"sekali/internal/access/oauth"
	"sekali/internal/access/oauth/oauthclient"
	"sekali/internal/clock"
)

// OAuth says where [Connect] gets the tokens for SASL/OAUTHBEARER. Set either TokenURL, ClientID and ClientSecret, or
// Token. The DB logs in again before a token expires.
type OAuth struct {
	// TokenURL is the provider's token endpoint, which is asked with the client credentials grant.
	TokenURL string

	// ClientID and ClientSecret identify the program to the provider. Scope is optional.
	ClientID, ClientSecret, Scope string

	// TLS, if set, secures the connections to the provider; otherwise the system's CAs are trusted.
	TLS *tls.Config

	// Token returns a token that has not expired. It is called for each new connection, from several goroutines at
	// once. An error fails Connect; later it is retried like a broker that is down.
	Token func(context.Context) (string, error)

	// Audience, if set, is sent to TokenURL as the parameter audience, which Auth0 needs.
	Audience string
}

func (o *OAuth) source() (oauthclient.Source, error) {
	from := oauthclient.Credentials{URL: o.TokenURL, ID: o.ClientID, Secret: o.ClientSecret, Scope: o.Scope, TLS: o.TLS,
		Audience: o.Audience}
	if o.Token != nil && from == (oauthclient.Credentials{}) {
		return o.Token, nil
	}

	if o.Token != nil || from.ID == "" || from.Secret == "" {
		return nil, fmt.Errorf("%w: OAuth needs either TokenURL, ClientID and ClientSecret, or Token", ErrInvalid)
	}
	if endpoint, err := oauth.ParseEndpoint(from.URL); err != nil || endpoint.URL == nil {
		return nil, fmt.Errorf("%w: OAuth.TokenURL must be an https or http URL without a password", ErrInvalid)
	}
	return from.Source(clock.Real()), nil
}
