package main

import (
	"context"
	"errors"
	"io"
	"sync/atomic"

	"sekali/internal/access/auth"
	"sekali/internal/cli/config"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// fileLogin is the SASL mechanism of a client file. All clients of a command share it.
type fileLogin struct {
	file     *config.Client
	warnings io.Writer
	former   atomic.Bool // file.Former is in use
}

// Name implements sasl.Mechanism.
func (l *fileLogin) Name() string { return l.file.Mechanism }

// Authenticate implements sasl.Mechanism.
func (l *fileLogin) Authenticate(ctx context.Context, host string) (sasl.Session, []byte, error) {
	user, password := l.file.User, l.file.Password
	if l.former.Load() {
		user, password = l.file.Former.User, l.file.Former.Password
	}

	switch l.file.Mechanism {
	case auth.Plain:
		return plain.Auth{User: user, Pass: password}.AsMechanism().Authenticate(ctx, host)
	case auth.ScramSHA256:
		return scram.Auth{User: user, Pass: password}.AsSha256Mechanism().Authenticate(ctx, host)
	}
	return scram.Auth{User: user, Pass: password}.AsSha512Mechanism().Authenticate(ctx, host)
}

// logIn makes a client's first request. A rejected login is retried once as the first release read it from the file.
func logIn(ctx context.Context, cl *kgo.Client) error {
	err := cl.Ping(ctx)
	mechanisms, _ := cl.OptValue(kgo.SASL).([]sasl.Mechanism)
	if !errors.Is(err, kerr.SaslAuthenticationFailed) || len(mechanisms) != 1 {
		return err
	}

	// The swap changes the login for all clients of the command, and lets only the first of them try it.
	l, ok := mechanisms[0].(*fileLogin)
	if !ok || l.file.Former == nil || l.former.Swap(true) || cl.Ping(ctx) != nil {
		return err
	}
	printWarnings(l.warnings, []string{"the login works only with the bytes of sasl.jaas.config as they are, not as " +
		`Java reads Latin-1 and \u; for other clients, set the password again in UTF-8: sekali user set`})
	return nil
}
