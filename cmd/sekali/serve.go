// Certificates with a negative serial number are in use, and Kafka accepts them.
//go:debug x509negativeserial=1

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/alecthomas/kong"

	"sekali/internal/base/proc"
	"sekali/internal/broker"
	"sekali/internal/cli/config"
	"sekali/internal/metrics/prom"
	"sekali/internal/mirror/page"
	"sekali/internal/storage/store"
)

func init() { broker.NewRegistry = prom.New }

// serveCmd is the daemon.
type serveCmd struct {
	Data        string         `name:"data" placeholder:"DIR" help:"Data directory (log.dir); ./data by default."`
	Listen      string         `name:"listen" placeholder:"HOST:PORT" help:"${serve_listen}"`
	Advertise   string         `name:"advertise" placeholder:"HOST:PORT" help:"${serve_advertise}"`
	Admin       string         `name:"admin" placeholder:"HOST:PORT" help:"${serve_admin}"`
	HTTP        string         `name:"http" placeholder:"HOST:PORT" help:"Address of the HTTP API; none by default."`
	Durability  string         `name:"durability" placeholder:"fsync|written" help:"${serve_durability}"`
	Config      string         `name:"config" placeholder:"FILE" help:"${serve_config}"`
	KafkaEnv    bool           `name:"kafka-env" help:"Also read KAFKA_* variables, as Kafka's container images do."`
	Set         []string       `name:"set" sep:"none" placeholder:"NAME=VALUE" help:"One setting; may be repeated."`
	StopTimeout *time.Duration `name:"stop-timeout" placeholder:"DURATION" help:"${serve_stop_timeout}"`
	LogFormat   string         `name:"log-format" enum:"text,json" default:"text" help:"${serve_log_format}"`
	PrintConfig bool           `name:"print-config" help:"Print every setting with its source, and exit."`
	JSON        bool           `name:"json" help:"With --print-config: JSON."`

	InitialUser         string `name:"initial-user" placeholder:"NAME" help:"Create this user if no user exists."`
	InitialPasswordFile string `name:"initial-password-file" placeholder:"FILE" help:"${serve_password}"`

	ClusterFlags clusterFlags `embed:""`
	SingleNode   bool         `name:"single-node" help:"Be one node with one copy, although the settings ask for more."`

	file func() (config.Layer, error) // reads --config once, since it may be a pipe

	emptyData bool // --data was given without a name, as by an unset variable
}

// Validate is called by the parser.
func (c *serveCmd) Validate(parsed *kong.Context) error {
	isData := func(p *kong.Path) bool { return p.Flag != nil && p.Flag.Name == "data" }
	c.emptyData = c.Data == "" && slices.ContainsFunc(parsed.Path, isData)
	return nil
}

// config is resolve with what the directory of a cluster node remembers, and what Kafka's settings say of a cluster.
func (c *serveCmd) config() (*config.Resolved, error) {
	conf, err := c.resolve(config.Layer{})
	if err != nil {
		return nil, err
	}
	kafka := planKafkaStart(conf)
	if kafka.stop != nil && !c.PrintConfig {
		return nil, conf.References.Hide(kafka.stop)
	} else if kafka.stop != nil {
		kafka.warnings = append(kafka.warnings, strings.Split("a start would stop: "+kafka.stop.Error(), "\n")...)
	}
	if kafka.layer.Values != nil {
		if conf, err = c.resolve(config.Layer{}, kafka.layer); err != nil {
			return nil, err
		}
	}
	remembered, err := rememberedSettings(conf)
	if err != nil {
		return nil, conf.References.Hide(err)
	}
	if remembered.Values != nil {
		if conf, err = c.resolve(remembered, kafka.layer); err != nil {
			return nil, err
		}
	}
	conf.Warn(kafka.warnings...)
	if c.emptyData {
		conf.Warn(fmt.Sprintf("--data is empty, so the data directory is %q", conf.Store.Dir))
	}
	return conf, nil
}

// resolve lays top over flags over --set over environment over file over base over defaults.
func (c *serveCmd) resolve(base config.Layer, top ...config.Layer) (*config.Resolved, error) {
	err := cmp.Or(checkHostPort("--listen", c.Listen), checkHostPort("--admin", c.Admin), checkHostPort("--http", c.HTTP))
	if err != nil {
		return nil, err
	}
	if c.file == nil {
		c.file = sync.OnceValues(func() (config.Layer, error) { return config.File(c.Config) })
	}
	file, err := c.file()
	if err != nil {
		return nil, fmt.Errorf("configuration: %w", err)
	}
	env, unknown := config.Env(os.Environ())
	set, err := pairs(c.Set)
	if err != nil {
		return nil, fmt.Errorf("--set: %w", err)
	}
	flags := c.flags()
	if err := c.ClusterFlags.addSettings(flags); err != nil {
		return nil, err
	}
	own := []config.Layer{env, {Source: "--set", Values: set}, {Source: "flag", Values: flags}}
	given := config.WithKafkaEnv(file, os.Environ(), c.KafkaEnv, own...)
	conf, err := config.Resolve(slices.Concat([]config.Layer{base}, given, own, top)...)
	if err != nil {
		return nil, err
	}
	if c.Advertise != "" {
		if err := advertise(&conf.Config, c.Advertise); err != nil {
			return nil, fmt.Errorf("--advertise: %w", err)
		}
		conf.From["advertised.listeners"] = "flag"
	}
	if err := checkInitialUser(conf); err != nil {
		return nil, err
	}
	if len(unknown) > 0 {
		conf.Warnings = append(conf.Warnings, "variables that name no setting: "+strings.Join(unknown, ", "))
	}
	return conf, nil
}

// checkHostPort rejects a flag's address that is only a port or only a host.
func checkHostPort(flag, addr string) error {
	if addr == "" || strings.Contains(addr, ":") || flag != "--listen" && strings.EqualFold(addr, "none") {
		return nil
	}
	example := addr + ":PORT"
	if strings.Trim(addr, "0123456789") == "" {
		example = "127.0.0.1:" + addr + " for this machine, or 0.0.0.0:" + addr + " for all interfaces"
	}
	return fmt.Errorf("%s %q is not HOST:PORT; write %s", flag, addr, example)
}

// advertise applies --advertise. HOST:PORT is for the first listener, whatever its name is, and NAME://HOST:PORT for
// the one named. Other listeners keep their addresses.
func advertise(c *broker.Config, value string) error {
	if !strings.Contains(value, "://") {
		c.Listeners[0].Advertise = value
		return nil
	}
	before := slices.Clone(c.Listeners)
	if err := c.Set("advertised.listeners", value); err != nil {
		return err
	}
	for i, l := range before {
		c.Listeners[i].Advertise = cmp.Or(c.Listeners[i].Advertise, l.Advertise)
	}
	return nil
}

// flags are the settings given by their short forms.
func (c *serveCmd) flags() map[string]string {
	all := map[string]string{}
	put := func(name, value string) {
		if value != "" {
			all[name] = value
		}
	}
	put("log.dir", c.Data)
	put("sekali.durability", c.Durability)
	put("listeners", c.Listen)
	put("sekali.admin", c.Admin)
	put("sekali.http.listeners", c.HTTP)
	put(initialUserSetting, c.InitialUser)
	put(initialPasswordSetting, c.InitialPasswordFile)
	if c.SingleNode {
		put(singleSetting, "true")
	}
	return all
}

// run is one start of the daemon.
func (c *serveCmd) run(io streams) error {
	conf, err := c.config()
	if err != nil {
		return err
	}
	cluster, err := c.ClusterFlags.clusterConfig(conf)
	if err != nil {
		return conf.References.Hide(err)
	}
	if c.PrintConfig {
		printWarnings(io.err, conf.Warnings)
		return printConfig(io.out, conf, c.JSON)
	}
	if conf.Store.Dir == "" {
		return fmt.Errorf("%s: log.dir is empty; name the data directory there, or with --data DIR", conf.From["log.dir"])
	}
	if conf.LogLevel == nil {
		conf.LogLevel = new(slog.LevelVar)
	}
	signal.Ignore(syscall.SIGPIPE) // who reads the log may go away; the daemon stays
	lines := proc.NewLogLines()
	go lines.Run(io.err, slog.New(proc.Handler(io.err, c.LogFormat, conf.LogLevel)))
	defer lines.Close()
	log := slog.New(proc.Handler(lines, c.LogFormat, conf.LogLevel))
	for _, w := range conf.Warnings {
		log.Warn(w)
	}
	conf.Log = log
	conf.Socket = filepath.Join(conf.Store.Dir, store.SocketFile)
	proc.LimitMemory(log)
	conf.Store.FilesMax, conf.Store.MapsMax = proc.OpenFiles(log), proc.Mappings(log)
	conf.Store.AddressMax, conf.Store.KeepFree = proc.AddressSpace(), true

	// Caught before the first file is touched: a stop during recovery is an orderly one too.
	signals := stopSignals()
	defer signal.Stop(signals)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go proc.PaceCollector(ctx)
	opened := make(chan struct{})
	stopped := make(chan os.Signal, 1)
	go func() {
		s := <-signals
		select {
		case <-opened:
		default:
			cancel() // recovery is left where it stands; the next start begins it anew
		}
		stopped <- s
		awaitInsistence(signals)
		os.Exit(exitFailed)
	}()

	run := func(fatal <-chan error) error {
		server, err := c.open(ctx, conf)
		if err != nil {
			return conf.References.Hide(err)
		}
		close(opened)
		return c.serve(io, conf, server, stopped, fatal)
	}
	if cluster != nil {
		return outlastShortage(log, opened, stopped, func() error { return serveCluster(ctx, conf, *cluster, run) })
	}
	return run(nil)
}

// open returns a server that is ready to serve.
func (c *serveCmd) open(ctx context.Context, conf *config.Resolved) (*broker.Server, error) {
	conf.Version = thisBuild().Version
	server, err := broker.OpenWith(ctx, conf.Config, page.Read)
	if err != nil {
		return nil, err
	}
	if err := createInitialUser(ctx, conf, server); err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.stopTimeout(server.Partitions()))
		defer cancel()
		return nil, errors.Join(err, server.Shutdown(ctx))
	}
	return server, nil
}

// awaitInsistence returns at a signal that comes a second or more after the one before the call. timeout(1) and others
// signal the process and then its group: that is one wish to stop, not two. Nor is a terminal that closes.
func awaitInsistence(signals <-chan os.Signal) {
	first := time.Now()
	for s := range signals {
		if s != syscall.SIGHUP && time.Since(first) >= time.Second {
			return
		}
	}
}

// serve runs an opened server until a signal comes or it fails, by itself or through fatal.
func (c *serveCmd) serve(
	io streams, conf *config.Resolved, server *broker.Server, stop <-chan os.Signal, fatal <-chan error,
) error {
	log := conf.Log
	failed := make(chan error, 1)
	go func() { failed <- server.Serve() }()
	if conf.Get("sekali.audit.file") != "-" { // else standard output has only JSON, and may be blocked
		fmt.Fprintf(io.out, "sekali %s is ready on %s (data %s, durability %s, %s)\n", thisBuild().Version,
			addresses(server.Addrs()), conf.Store.Dir, conf.Get("sekali.durability"), readyAs(conf, server))
	}
	r := server.Recovery()
	log.Info("serving", "clients", addresses(server.Addrs()), "admin", adminText(server), "logs", r.Logs,
		"recovery", r.Took, "scanned_bytes", r.ScannedBytes, "cut_bytes", r.CutBytes)
	for _, url := range server.ConsoleURLs() {
		log.Info("console", "url", url)
	}
	notifySystemd(log, "READY=1")
	if err := proc.ReleaseStartupPages(); err != nil {
		log.Debug("the executable's pages stay resident", "err", err)
	}
	var err error
	select {
	case s := <-stop:
		log.Info("stopping", "signal", s.String(), "timeout", c.stopTimeout(server.Partitions()))
	case err = <-failed:
		log.Error("serving failed", "err", err)
	case err = <-fatal:
		// Without metadata nothing can be handed over, and the other nodes take over soonest from a process that ends.
		return err
	}
	if errors.Is(err, broker.ErrDirectoryLost) {
		return err
	}
	notifySystemd(log, "STOPPING=1")
	ctx, cancel := context.WithTimeout(context.Background(), c.stopTimeout(server.Partitions()))
	defer cancel()
	if stopErr := server.Shutdown(ctx); stopErr != nil {
		// What is durable stays durable: the next start recovers by scan where a log was not closed.
		log.Warn("stopped before all was closed", "err", stopErr, "help", stopAdvice(stopErr))
	} else {
		log.Info("stopped")
	}
	return err
}

// adminText is the address of the admin port as it was opened.
func adminText(server *broker.Server) string {
	if a := server.AdminAddr(); a != nil {
		return a.String()
	}
	return "none"
}

func addresses(addrs []net.Addr) string {
	var all []string
	for _, a := range addrs {
		all = append(all, a.String())
	}
	return strings.Join(all, ", ")
}

// notifySystemd tells the service manager about a change of state, where one listens (sd_notify).
func notifySystemd(log *slog.Logger, state string) {
	path := os.Getenv("NOTIFY_SOCKET")
	if path == "" {
		return
	}
	if path[0] == '@' {
		path = "\x00" + path[1:]
	}
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		log.Warn("service manager not told", "state", state, "err", err)
		return
	}
	defer conn.Close()
	if _, err := conn.Write([]byte(state)); err != nil {
		log.Warn("service manager not told", "state", state, "err", err)
	}
}
