package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"sekali/internal/broker/settings"
	"sekali/internal/cli/advice"
	"sekali/internal/cli/failfast"
	"sekali/internal/cli/render"
	"sekali/internal/clock"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// clientFlags are the flags of every command that talks to a daemon.
type clientFlags struct {
	Bootstrap []string `short:"b" aliases:"bootstrap-server,brokers" placeholder:"HOST:PORT" help:"${client_b}"`

	Timeout  time.Duration `name:"timeout" default:"15s" help:"How long to try before giving up."`
	Security string        `name:"command-config" placeholder:"FILE" env:"SEKALI_COMMAND_CONFIG" help:"${client_security}"`

	fileOpts   func() ([]kgo.Opt, error) // of --command-config
	throttles  *throttleWatch
	responsive []string // the bootstrap addresses to use, if others were silent

	frozen *failfast.Watch // nil: a request that was sent waits out its time
}

// defaultBootstrap is where a daemon listens unless it is told otherwise.
const defaultBootstrap = "127.0.0.1:9092"

// bootstrap returns the addresses of the flag, or else of the environment, or none.
func (f *clientFlags) bootstrap() ([]string, error) {
	given, source := f.Bootstrap, ""
	for _, name := range []string{"SEKALI_BOOTSTRAP", "SEKALI_BOOTSTRAP_SERVERS", "SEKALI_BROKERS"} {
		if v := os.Getenv(name); v != "" && len(given) == 0 {
			given, source = strings.Split(v, ","), name+": "
		}
	}
	if f.Bootstrap != nil && len(f.Bootstrap) == 0 {
		return nil, errors.New("--bootstrap names no host") // as from a variable that is not set: do not go elsewhere
	}
	var all []string
	for _, addr := range given {
		addr = strings.TrimPrefix(strings.TrimSpace(addr), "PLAINTEXT://")
		if strings.Contains(addr, "://") {
			return nil, fmt.Errorf("%s--bootstrap %s is not HOST:PORT; TLS and SASL are set by --command-config", source, addr)
		}
		if err := checkAddress(addr); err != nil {
			return nil, fmt.Errorf("%s%w", source, err)
		}
		all = append(all, addr)
	}
	return all, nil
}

// client connects lazily; the first request finds out whether somebody listens.
func (f *clientFlags) client(opts ...kgo.Opt) (*kgo.Client, error) {
	all, err := f.options()
	if err != nil {
		return nil, err
	}
	all = append(all, f.passOverFrozenNodes(all)...)
	all = append(all, kgo.WithHooks(&rediscover{clock: clock.Real()}))
	cl, err := kgo.NewClient(append(all, opts...)...)
	if err != nil {
		return nil, fmt.Errorf("client: %w", err)
	}
	return cl, nil
}

// transferTime is for a client that moves records. It gives one attempt most of the timeout, which a slow link may
// need, and leaves some for another node. The bounds are the client library's default and its maximum.
func (f *clientFlags) transferTime() kgo.Opt {
	return kgo.RequestTimeoutOverhead(min(max(f.Timeout/3*2, 10*time.Second), 15*time.Minute))
}

// options are the address and the credentials. Several clients may share them.
func (f *clientFlags) options() ([]kgo.Opt, error) {
	if f.Timeout <= 0 {
		return nil, errors.New("--timeout must be above 0")
	}
	addrs, err := f.bootstrap()
	if err != nil {
		return nil, err
	}
	secure, err := f.secure()
	if err != nil {
		return nil, err
	}
	all := append([]kgo.Opt{
		kgo.SeedBrokers(defaultBootstrap),
		kgo.ClientID("sekali"),
		kgo.SoftwareNameAndVersion("sekali", softwareVersion(thisBuild().Version)),
		kgo.DisableClientMetrics(), // a last push would delay the exit
		kgo.RetryTimeout(f.Timeout),
		kgo.DialTimeout(f.dialTimeout()),
	}, secure...)
	if f.throttles != nil {
		all = append(all, kgo.WithHooks(f.throttles))
	}
	if len(f.responsive) > 0 {
		addrs = f.responsive
	}
	if len(addrs) > 0 { // after the client file's, so that they win
		all = append(all, kgo.SeedBrokers(addrs...))
	}
	return all, nil
}

// checkAddress refuses what is no HOST or HOST:PORT; without a port it is Kafka's 9092.
func checkAddress(addr string) error {
	host, port, ok := strings.Cut(addr, ":")
	if strings.HasPrefix(addr, "[") || strings.Count(addr, ":") > 1 {
		var err error
		if host, port, err = net.SplitHostPort(addr); err != nil {
			return fmt.Errorf("--bootstrap %s is not HOST:PORT", addr)
		}
		ok = true
	}
	if host == "" {
		return fmt.Errorf("--bootstrap %q names no host", addr)
	}
	if n, err := strconv.ParseUint(port, 10, 16); ok && (err != nil || n == 0) {
		return fmt.Errorf("--bootstrap %s: %q is no port", addr, port)
	}
	return nil
}

// softwareVersion keeps what the protocol allows in a client's version.
func softwareVersion(v string) string {
	keep := strings.Trim(strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '.' || r == '-' {
			return r
		}
		return '-'
	}, v), "-.")
	if keep == "" {
		return "devel"
	}
	return keep
}

// ping asks for the versions the daemon serves, so that a wrong address is told as such and not as a timed-out request.
func (f *clientFlags) ping(ctx context.Context, cl *kgo.Client) error {
	ctx, cancel := context.WithTimeout(ctx, f.Timeout)
	defer cancel()
	if err := f.dropSilentSeeds(ctx, cl); err != nil {
		return err
	}
	err := cl.Ping(ctx)
	if err == nil {
		return nil
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return errors.New("interrupted")
	}
	seeds, _ := cl.OptValue(kgo.SeedBrokers).([]string)
	return f.unreachable(strings.Join(seeds, ","), err)
}

// admin runs fn with an admin client that has reached the daemon.
func (f *clientFlags) admin(fn func(ctx context.Context, adm *kadm.Client) error) error {
	return f.adminAndClient(func(ctx context.Context, adm *kadm.Client, _ *kgo.Client) error { return fn(ctx, adm) })
}

// adminAndClient is admin for a command that needs the client too.
func (f *clientFlags) adminAndClient(fn func(context.Context, *kadm.Client, *kgo.Client) error) error {
	return f.withClient(func(ctx context.Context, cl *kgo.Client) error {
		adm := kadm.NewClient(cl)
		adm.SetTimeoutMillis(int32(f.Timeout.Milliseconds()))
		return unwrapShards(fn(ctx, adm, cl))
	})
}

// withClient runs fn with a client that has reached the daemon.
func (f *clientFlags) withClient(fn func(ctx context.Context, cl *kgo.Client) error) error {
	ctx, stop := interruptible()
	defer stop()
	cl, err := f.client()
	if err != nil {
		return err
	}
	defer cl.Close()
	if err := f.ping(ctx, cl); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, f.Timeout)
	defer cancel()
	switch err = fn(ctx, cl); {
	case errors.Is(err, context.Canceled):
		return errors.New("interrupted; a change that was already sent may still take effect")
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("no response within %v (--timeout); a change may still take effect: %w", f.Timeout, err)
	}
	return err
}

// unwrapShards takes the daemon's own answers out of the client's count of requests that failed.
func unwrapShards(err error) error {
	var shards *kadm.ShardErrors
	if !errors.As(err, &shards) || len(shards.Errs) == 0 {
		return err
	}
	var told []error
	seen := map[string]bool{}
	for _, e := range shards.Errs {
		if !seen[e.Err.Error()] {
			seen[e.Err.Error()] = true
			told = append(told, e.Err)
		}
	}
	return errors.Join(told...)
}

// printJSON writes one value as an indented JSON document.
func printJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(advice.Verbatim(w))
	enc.SetIndent("", "  ")
	return enc.Encode(v)
}

// printDescribed writes what describe has found: one JSON document, or one after the other with a line between. err is
// of those that could not be described, and comes back beside the others.
func printDescribed[T any](io streams, asJSON bool, all []T, err error, show func(streams, T) error) error {
	if asJSON {
		return errors.Join(printJSON(io.out, all), err)
	}
	for i, x := range all {
		if i > 0 {
			fmt.Fprintln(io.out)
		}
		if e := show(io, x); e != nil {
			return e
		}
	}
	return err
}

// cell is a name as the terminal is shown it.
func cell(s string) string { return render.Cell(s) }

func printTable(w io.Writer, head []string, rows [][]string) error {
	return render.Table(advice.Verbatim(w), head, rows)
}

// pairs reads NAME=VALUE words.
func pairs(words []string) (map[string]string, error) {
	all := map[string]string{}
	for _, w := range words {
		name, value, ok := strings.Cut(w, "=")
		if !ok || name == "" {
			return nil, fmt.Errorf("%q is not NAME=VALUE", settings.ShownName(w))
		}
		if _, twice := all[name]; twice {
			return nil, fmt.Errorf("%s is given twice", settings.ShownName(name))
		}
		all[name] = value
	}
	return all, nil
}

// explain prefers the daemon's own words to the text of the error code.
func explain(err error, message string) error {
	if err == nil {
		return nil
	}
	var code *kerr.Error
	if isUnknown(err) && errors.As(err, &code) {
		return &explained{code, "no such topic; see: sekali topic list"}
	}
	if message == "" || !errors.As(err, &code) {
		return err
	}
	return &explained{code, message}
}

// explained is an error code with the daemon's own words.
type explained struct {
	code    *kerr.Error
	message string
}

func (e *explained) Error() string { return e.code.Message + ": " + e.message }
func (e *explained) Unwrap() error { return e.code }

// oneOf puts words in the spelling of the known ones and refuses those that are none: a filter that finds nothing is an
// answer, a mistyped one is not.
func oneOf(flag string, words []string, known ...string) error {
	for i, w := range words {
		at := slices.IndexFunc(known, func(k string) bool { return strings.EqualFold(k, w) })
		if at < 0 {
			return fmt.Errorf("%s %s is none of %s", flag, w, strings.Join(known, ", "))
		}
		words[i] = known[at]
	}
	return nil
}
