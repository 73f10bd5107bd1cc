package main

import (
	"fmt"
	"io"
	"os"
	"sync"

	"sekali/internal/access/auth"
	"sekali/internal/access/oauth/oauthclient"
	"sekali/internal/cli/config"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// AfterApply is called by the parser. The client file is read once for all clients of a command: it may be a pipe,
// which a second reader would find empty.
func (f *clientFlags) AfterApply(io streams) error {
	f.throttles = io.throttles
	f.fileOpts = sync.OnceValues(func() ([]kgo.Opt, error) { return securityOpts(f.Security, io.err) })
	return nil
}

// secure returns the options of the client file.
func (f *clientFlags) secure() ([]kgo.Opt, error) {
	if f.fileOpts == nil {
		return securityOpts(f.Security, os.Stderr)
	}
	return f.fileOpts()
}

// securityOpts are what a client needs to come in, from a file in the form of Kafka's client properties.
func securityOpts(path string, warnings io.Writer) ([]kgo.Opt, error) {
	c, err := config.ClientFile(path)
	if err != nil {
		return nil, err
	}
	printWarnings(warnings, c.Warnings)
	c.Warn = func(text string) { printWarnings(warnings, []string{path + ": " + text}) }

	var opts []kgo.Opt
	if len(c.Bootstrap) > 0 {
		opts = append(opts, kgo.SeedBrokers(c.Bootstrap...))
	}
	if c.TLS != nil {
		opts = append(opts, dialWithTLS(c.TLS.Config))
	}
	if c.Tokens != nil {
		opts = append(opts, kgo.SASL(oauthclient.Mechanism(c.Tokens, c.Extensions)))
	} else if c.Mechanism != "" {
		opts = append(opts, kgo.SASL(passwordLogin(c)))
	}
	return opts, nil
}

func passwordLogin(c *config.Client) sasl.Mechanism {
	switch c.Mechanism {
	case auth.Plain:
		return plain.Auth{User: c.User, Pass: c.Password}.AsMechanism()
	case auth.ScramSHA256:
		return scram.Auth{User: c.User, Pass: c.Password}.AsSha256Mechanism()
	}
	return scram.Auth{User: c.User, Pass: c.Password}.AsSha512Mechanism()
}

func printWarnings(w io.Writer, warnings []string) {
	for _, text := range warnings {
		fmt.Fprintln(w, "sekali: warning:", text)
	}
}
