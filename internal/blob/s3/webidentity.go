package s3

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"sekali/internal/blob/bucket"
	"sekali/internal/vfs"
)

const (
	exchangeTimeout = 10 * time.Second
	exchangeRetry   = time.Minute // after a failure, while the old keys last
)

// webIdentity exchanges a token for temporary keys with AssumeRoleWithWebIdentity.
type webIdentity struct {
	config    bucket.Config
	fs        vfs.FS
	transport *transport

	keys    credentials.Value
	renewAt time.Time
}

// current renews the keys after half of their life. The other half bridges an outage of the token service.
func (w *webIdentity) current() (credentials.Value, error) {
	now := time.UnixMilli(w.transport.clk.Wall())
	valid := now.Before(w.keys.Expiration)
	if valid && now.Before(w.renewAt) {
		return w.keys, nil
	}

	switch keys, err := w.exchange(); {
	case err == nil:
		w.keys = keys
		w.renewAt = now.Add(keys.Expiration.Sub(now) / 2)
	case valid:
		w.renewAt = now.Add(exchangeRetry)
	default:
		return credentials.Value{}, err
	}
	return w.keys, nil
}

// token reads the file each time, because Kubernetes replaces it.
func (w *webIdentity) token() (string, error) {
	return readSecret(w.fs, "sekali.tier.web.identity.token.file", w.config.TokenFile, parseToken)
}

func parseToken(text string) (string, error) {
	text = strings.TrimSpace(text)
	if text == "" || !isWord(text) {
		return "", errors.New("the file must hold one token on one line, and nothing else")
	}
	return text, nil
}

func (w *webIdentity) exchange() (credentials.Value, error) {
	token, err := w.token()
	if err != nil {
		return credentials.Value{}, err
	}

	service := credentials.STSWebIdentity{
		STSEndpoint: w.config.STSEndpoint, RoleARN: w.config.RoleARN,
		Client: &http.Client{
			Transport: w.transport, Timeout: exchangeTimeout,
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
		GetWebIDTokenExpiry: func() (*credentials.WebIdentityToken, error) {
			return &credentials.WebIdentityToken{Token: token}, nil
		},
	}

	keys, err := service.RetrieveWithCredContext(nil)
	if err == nil && (keys.AccessKeyID == "" || keys.SecretAccessKey == "") {
		err = errors.New("the response has no keys")
	}
	if err != nil { // a service may quote the token that it rejects
		err = fmt.Errorf("exchange the web identity token at %s: %.300s", w.config.STSEndpoint,
			strings.ReplaceAll(err.Error(), token, "(token)"))
	}
	return keys, err
}
