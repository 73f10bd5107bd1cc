package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"time"

	"sekali/internal/base/shell"
	"sekali/internal/clock"
	"sekali/internal/mirror/source"
	"sekali/internal/mirror/target"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// mirrorCmd follows another cluster, and takes over from it.
type mirrorCmd struct {
	Run     mirrorRunCmd     `cmd:"" help:"Copy topics, settings, ACLs and group offsets, and follow until a takeover."`
	Status  mirrorStatusCmd  `cmd:"" help:"Show the lag and the last consistency point; exit 1 if attention is needed."`
	Switch  mirrorSwitchCmd  `cmd:"" help:"Switch over from a source whose clients have stopped; nothing is lost."`
	Promote mirrorPromoteCmd `cmd:"" help:"Fail over from a lost source, at the last consistency point."`
	Discard mirrorDiscardCmd `cmd:"" help:"${mirror_discard}"`
}

// mirrorRequestTimeout bounds one request, however long a command may take as a whole.
const mirrorRequestTimeout = 15 * time.Second

// mirrorTarget are the flags that name the target. They are not clientFlags, since --timeout differs by command.
type mirrorTarget struct {
	Bootstrap []string `short:"b" aliases:"bootstrap-server,brokers" placeholder:"HOST:PORT" help:"${mirror_b}"`
	Security  string   `name:"command-config" placeholder:"FILE" env:"SEKALI_COMMAND_CONFIG" help:"${mirror_security}"`
}

// mirrorSource are the flags that name the source. No variable of the environment applies to it, so it never receives
// the target's password.
type mirrorSource struct {
	From       []string `name:"from" required:"" placeholder:"HOST:PORT" help:"Brokers of the source: Kafka or sekali."`
	FromConfig string   `name:"from-config" placeholder:"FILE" help:"TLS and SASL for the source, as client properties."`
}

// words returns the flags for an advised command, each after a space.
func (m mirrorTarget) words() string {
	return flagWords("-b", strings.Join(m.Bootstrap, ",")) + flagWords("--command-config", m.Security)
}

func (m mirrorSource) words() string {
	return flagWords("--from", strings.Join(m.From, ",")) + flagWords("--from-config", m.FromConfig)
}

func flagWords(flag, value string) string {
	if value == "" {
		return ""
	}
	return " " + flag + " " + shell.Word(value)
}

// mirrorDialer makes the clients of one command.
type mirrorDialer struct {
	io      streams
	timeout time.Duration
	// down is told of a cluster that may come up later, and the command goes on. If it is nil, the command fails.
	down func(text string)
}

func (d mirrorDialer) target(ctx context.Context, m mirrorTarget) (*target.Client, error) {
	opts, err := d.logIn(ctx, &clientFlags{Bootstrap: m.Bootstrap, Security: m.Security},
		func(err error) string { return "the target: " + err.Error() })
	if err != nil {
		return nil, err
	}
	c, err := target.New(append(opts, kgo.WithHooks(&rediscover{clock: clock.Real()}))...)
	if err == nil {
		c.Flags = m.words()
	}
	return c, err
}

func (d mirrorDialer) source(ctx context.Context, m mirrorSource) (*source.Client, error) {
	if len(m.From) == 0 {
		return nil, errors.New("--from names no host")
	}
	opts, err := d.logIn(ctx, &clientFlags{Bootstrap: m.From, Security: m.FromConfig}, aboutSource)
	if err != nil {
		return nil, err
	}
	return source.New(opts...)
}

// aboutSource puts the flags of the source into an error of clientFlags.
func aboutSource(err error) string {
	return "the source: " + strings.NewReplacer(
		"--bootstrap", "--from", "--command-config", "--from-config", " -b", " --from",
		"Start one with: sekali serve, or name another with", "Check", "; if there is none, start one with: sekali serve", "",
		"\n"+connectionLimits, "", "the daemon", "the broker",
	).Replace(err.Error())
}

// logIn tries a cluster's address and credentials, and returns them as options. word gives the text of an error.
func (d mirrorDialer) logIn(ctx context.Context, f *clientFlags, word func(error) string) ([]kgo.Opt, error) {
	f.Timeout = min(d.timeout, mirrorRequestTimeout)
	if err := f.AfterApply(d.io); err != nil {
		return nil, err
	}
	cl, err := f.client()
	if err != nil {
		return nil, errors.New(word(err))
	}
	defer cl.Close()

	switch err := f.ping(ctx, cl); {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case err == nil:
	case d.down == nil || loginRejected(err):
		return nil, errors.New(word(err))
	default:
		d.down(word(err))
	}

	if d.down != nil { // it outlasts outages, and may later need an address that is silent now
		f.responsive = nil
	}
	return f.mirrorOptions()
}

// loginRejected reports whether waiting is unlikely to cure a failed connection.
func loginRejected(err error) bool {
	code, _ := errors.AsType[*kerr.Error](err)
	final := code != nil && !code.Retriable
	return final || isType[*tls.CertificateVerificationError](err) ||
		isType[x509.HostnameError](err) || isType[x509.UnknownAuthorityError](err) ||
		isType[x509.CertificateInvalidError](err)
}

// reasonOf returns what a command was waiting for, without the note that its context has ended.
func reasonOf(err error) string {
	return strings.NewReplacer(" ("+context.DeadlineExceeded.Error()+")", "", " ("+context.Canceled.Error()+")", "").
		Replace(err.Error())
}

// cutText gives the time of a cut and its age.
func cutText(at time.Time) string {
	if at.IsZero() {
		return "none"
	}
	return fmt.Sprintf("%s, %v ago", at.UTC().Format("2006-01-02T15:04:05.000Z"),
		max(time.Since(at), 0).Round(100*time.Millisecond))
}

// someNames joins the first names of a list; --json has them all.
func someNames(names []string) string {
	var shown []string
	for _, name := range names[:min(len(names), 10)] {
		shown = append(shown, cell(name))
	}
	if more := len(names) - len(shown); more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(shown, ", "), more)
	}
	return strings.Join(shown, ", ")
}
