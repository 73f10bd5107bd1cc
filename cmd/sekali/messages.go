package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/access/oauth"
	"sekali/internal/access/oauth/oauthclient"
)

// printable escapes what a terminal would take for a command. Line feeds and tabs stay.
func printable(s string) string {
	var b strings.Builder
	for len(s) > 0 {
		r, n := utf8.DecodeRuneInString(s)
		wellFormed := r != utf8.RuneError || n > 1
		visible := strconv.IsPrint(r) && wellFormed
		if r == '\n' || r == '\t' || visible {
			b.WriteString(s[:n])
		} else {
			b.WriteString(strings.Trim(strconv.Quote(s[:n]), `"`))
		}
		s = s[n:]
	}
	return b.String()
}

// exactName is a name in base64 if JSON cannot hold it as text, and otherwise empty.
func exactName(name string) string {
	if utf8.ValidString(name) {
		return ""
	}
	return base64.StdEncoding.EncodeToString([]byte(name))
}

// notices writes lines to standard error for several goroutines, until it is closed.
type notices struct {
	mu sync.Mutex
	w  io.Writer
}

func (n *notices) say(text string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	fmt.Fprintln(n.w, "sekali:", printable(text))
}

func (n *notices) close() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.w = io.Discard
}

// connectionLimits names the causes of a closed connection that no setting of the client cures.
const connectionLimits = "It also closes connections beyond a limit (max.connections and the like) or a quota " +
	"(connection_creation_rate), and logs which. To get past such a quota, connect from another machine, or restart " +
	"it with --set sekali.connection.quotas.enable=false"

// lacksAlternativeName reports whether a certificate names its host only as the common name, which Java accepts.
func lacksAlternativeName(err error) bool {
	mismatch, is := errors.AsType[x509.HostnameError](err)
	if !is {
		return false
	}

	c := mismatch.Certificate
	return len(c.DNSNames)+len(c.IPAddresses) == 0 || strings.EqualFold(c.Subject.CommonName, mismatch.Host)
}

// unreachable explains why the first request to the daemon failed, and what to do next.
func (f *clientFlags) unreachable(addr string, err error) error {
	file := f.Security
	if file == "" {
		file = "a file for --command-config"
	}

	op, _ := errors.AsType[*net.OpError](err)
	switch {
	case isType[*oauthclient.Error](err):
		return fmt.Errorf("%w\nCheck the provider, and sasl.oauthbearer.* in %s", err, file)
	case strings.Contains(err.Error(), oauth.Rejection):
		return fmt.Errorf("%s: %w\nThe broker's log says why it rejected the token", addr, err)
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		return fmt.Errorf("%s: %w\nCheck the user name, the password and sasl.mechanism in %s", addr, err, file)
	case isType[*kerr.Error](err):
		return fmt.Errorf("%s: %w\nCheck security.protocol and sasl.mechanism in %s", addr, err, file)
	case lacksAlternativeName(err):
		return fmt.Errorf("%s: %w\nOnly a certificate's alternative names count: have the broker's issued with its host "+
			"as subjectAltName\nTo check the issuer and not the name, add the line ssl.endpoint.identification.algorithm= "+
			"to %s", addr, err, file)
	case isType[x509.HostnameError](err):
		return fmt.Errorf("%s: %w\nUse a name in the broker's certificate with -b", addr, err)
	case isType[x509.UnknownAuthorityError](err):
		return fmt.Errorf("%s: %w\nName the broker's CA certificate as ssl.truststore.location in %s", addr, err, file)
	case isType[*tls.CertificateVerificationError](err), isType[x509.CertificateInvalidError](err):
		return fmt.Errorf("%s: %w\nThe broker's certificate is not valid; check it, and this machine's clock", addr, err)
	case op != nil && op.Op == "remote error":
		return fmt.Errorf("%s rejected the TLS handshake: %w\nIf it requires a client certificate, "+
			"check ssl.keystore.location in %s", addr, err, file)
	case isType[*net.DNSError](err):
		return fmt.Errorf("%s: %w\nCheck the host name; -b HOST:PORT names the daemon", addr, err)
	case op != nil && op.Op == "dial":
		return fmt.Errorf("no Kafka protocol at %s: %w\nIs no node running? Start one with: sekali serve, or name "+
			"another with -b HOST:PORT\nA node opens no port for clients while it waits for its cluster; its log and "+
			"/readyz on its admin port say why", addr, err)
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("no response from %s within %v (--timeout)\nCheck that -b names the port for Kafka "+
			"clients and not the one for HTTP, and that the daemon is not stalled; if there is none, start one with: "+
			"sekali serve", addr, f.Timeout)
	case strings.Contains(err.Error(), "'HTTP' in ascii"): // franz-go has no type for this error
		return fmt.Errorf("%s speaks HTTP, not the Kafka protocol\nName the port for Kafka clients with -b, which is "+
			"9092 by default", addr)
	case f.Security == "":
		return fmt.Errorf("%s accepts connections, but not this client: %w\nIf it requires TLS or SASL, give the "+
			"settings with --command-config FILE; otherwise check that this is its port for Kafka clients\n%s",
			addr, err, connectionLimits)
	}
	return fmt.Errorf("%s accepts connections, but not this client: %w\nCheck that security.protocol in %s "+
		"(--command-config) is that of the listener\n%s", addr, err, file, connectionLimits)
}

func isType[T error](err error) bool {
	var target T
	return errors.As(err, &target)
}

// counted is a number with the words that agree with it.
func counted(n int, one, several string) string {
	if n == 1 {
		return "1 " + one
	}
	return strconv.Itoa(n) + " " + several
}
