package oauth

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"
)

const (
	callWait         = 10 * time.Second
	responseBytesMax = 1 << 20
)

// Endpoint is where a provider's keys or tokens come from. One of its fields is set.
type Endpoint struct {
	URL  *url.URL
	File string
}

// ParseEndpoint reads an https, http or file URL. Its error does not quote the text, which may hold a password.
func ParseEndpoint(text string) (Endpoint, error) {
	u, err := url.Parse(text)
	switch {
	case err != nil:
	case u.User != nil:
		return Endpoint{}, errors.New("the URL must not hold a user or a password")
	case u.Scheme == "file" && u.Host == "" && u.Path+u.Opaque != "":
		return Endpoint{File: cmp.Or(u.Path, u.Opaque)}, nil
	case (u.Scheme == "https" || u.Scheme == "http") && u.Hostname() != "":
		return Endpoint{URL: u}, nil
	}
	return Endpoint{}, errors.New("give a URL as https://HOST/PATH, http://HOST/PATH or file:///PATH")
}

// Call sends one request to a provider, with limits on time and size. It follows no redirect, which could lead to
// another host or out of TLS. A nil secure trusts the system's CAs.
func Call(req *http.Request, secure *tls.Config) (status int, body []byte, err error) {
	client := http.Client{
		Timeout:       callWait,
		Transport:     &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: secure, DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	defer client.CloseIdleConnections() // also ends a dial that has outlived the request

	resp, err := client.Do(req)
	if err != nil {
		return 0, nil, err
	}

	body, err = io.ReadAll(io.LimitReader(resp.Body, responseBytesMax+1))
	if len(body) > responseBytesMax {
		err = errors.New("the response is larger than 1 MiB")
	}
	return resp.StatusCode, body, errors.Join(err, resp.Body.Close())
}

// Get returns the document at a URL of a provider. It sends the bearer token unless that is empty.
func Get(ctx context.Context, address, bearer string, secure *tls.Config) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	if bearer != "" {
		req.Header.Set("Authorization", "Bearer "+bearer)
	}

	status, body, err := Call(req, secure)
	if err == nil && status != http.StatusOK {
		err = fmt.Errorf("%s responded with %d %s", address, status, http.StatusText(status))
	}
	return body, err
}
