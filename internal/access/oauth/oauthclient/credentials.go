package oauthclient

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"sekali/internal/access/oauth"
	"sekali/internal/clock"
)

const (
	// renewalWait bounds a request for a token while the previous one is still valid, and is the pause after a failure.
	renewalWait = 2 * time.Second
	lifetimeMax = 24 * time.Hour
)

// Credentials are those of the client credentials grant (RFC 6749, 4.4).
type Credentials struct {
	URL, ID, Secret, Scope string
	Audience               string      // optional; Auth0 needs it
	TLS                    *tls.Config // nil: trust the system's CAs
	// Verbatim sends ID and Secret without the URL encoding that the RFC asks for, as Kafka's clients do by default.
	Verbatim bool
	// Renewed, if set, takes the place of TLS, and is asked for each request.
	Renewed interface{ Config() *tls.Config }
}

// Source renews its token after half of the token's lifetime. While that fails, the token serves until it expires.
func (c Credentials) Source(clk clock.Clock) Source {
	return (&cache{from: c, clk: clk, turn: make(chan struct{}, 1)}).get
}

// cache goes by the wall clock, since a token also ages while the machine is suspended.
type cache struct {
	from Credentials
	clk  clock.Clock
	turn chan struct{} // a lock on the rest, whose waiters can give up

	token          string
	renew, expires time.Time
}

func (c *cache) now() time.Time { return time.UnixMilli(c.clk.Wall()) }

func (c *cache) get(ctx context.Context) (string, error) {
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return "", ctx.Err()
	}

	began := c.now()

	// While the old token is valid, a login does not wait long for its renewal.
	if began.Before(c.expires) {
		if began.Before(c.renew) {
			return c.token, nil
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, renewalWait)
		defer cancel()
	}

	switch token, lifetime, err := c.from.request(ctx); {
	case err == nil:
		c.token = token
		c.renew = began.Add(lifetime / 2)

		// The margin covers the rounding of exp to seconds and the way to the broker.
		c.expires = began.Add(lifetime*9/10 - time.Second)
	case c.now().Before(c.expires): // the renewal has failed, and the old token still serves
		c.renew = c.now().Add(renewalWait)
	default:
		return "", err
	}
	return c.token, nil
}

func (c Credentials) request(ctx context.Context) (token string, lifetime time.Duration, err error) {
	form := url.Values{"grant_type": {"client_credentials"}}
	if c.Scope != "" {
		form.Set("scope", c.Scope)
	}
	if c.Audience != "" {
		form.Set("audience", c.Audience)
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.URL, strings.NewReader(form.Encode()))
	if err != nil {
		return "", 0, err
	}
	if !c.Verbatim {
		c.ID, c.Secret = url.QueryEscape(c.ID), url.QueryEscape(c.Secret)
	}
	req.SetBasicAuth(c.ID, c.Secret)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.Header.Set("Accept", "application/json")

	if c.Renewed != nil {
		c.TLS = c.Renewed.Config()
	}
	status, body, err := oauth.Call(req, c.TLS)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		err = errors.New(c.URL + " did not respond in time") // callers must not take it for their own deadline
	}
	if err != nil {
		return "", 0, err
	}
	return parseResponse(status, body)
}

// errorCodes are all that is quoted of a failed response, since a provider may echo the request with its secret.
var errorCodes = []string{"invalid_request", "invalid_client", "invalid_grant", "unauthorized_client",
	"unsupported_grant_type", "invalid_scope", "invalid_target", "access_denied"}

// parseResponse returns a lifetime of 0 if the provider names none, so that each login gets a token of its own.
func parseResponse(status int, body []byte) (token string, lifetime time.Duration, err error) {
	var r struct {
		Token   string      `json:"access_token"`
		Seconds json.Number `json:"expires_in"`
		Error   string      `json:"error"`
	}
	if json.Unmarshal(body, &r) == nil && status == http.StatusOK && r.Token != "" {
		seconds, _ := r.Seconds.Float64()
		return r.Token, time.Duration(max(0, min(seconds, lifetimeMax.Seconds()))) * time.Second, nil
	}

	text := fmt.Sprintf("the provider responded with %d %s and no token", status, http.StatusText(status))
	if slices.Contains(errorCodes, r.Error) {
		text += ": " + r.Error
	}
	if status == http.StatusBadRequest || status == http.StatusUnauthorized || status == http.StatusForbidden {
		return "", 0, rejection(text)
	}
	return "", 0, errors.New(text)
}
