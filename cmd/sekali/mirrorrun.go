package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os/signal"
	"regexp"
	"syscall"
	"time"

	"sekali/internal/base/proc"
	"sekali/internal/clock"
	"sekali/internal/metrics/prom"
	"sekali/internal/mirror"
	"sekali/internal/mirror/monitor"
	"sekali/internal/mirror/target"
	"sekali/internal/web/admin"
)

// exitSuperseded tells a service manager not to restart the mirror, which would supersede its successor in turn.
const exitSuperseded = 3

type mirrorRunCmd struct {
	Name   string       `arg:"" help:"Name of the mirror; the same name resumes it."`
	Source mirrorSource `embed:""`
	Target mirrorTarget `embed:""`

	Topics        string        `placeholder:"REGEX" help:"${mirror_topics}"`
	ExcludeGroups string        `placeholder:"REGEX" help:"Copy no offsets of groups whose whole name matches."`
	Interval      time.Duration `default:"1s" help:"${mirror_interval}"`
	NoACLs        bool          `name:"no-acls" help:"Copy no ACLs; needed if only the source has an authorizer."`
	Adopt         bool          `help:"${mirror_adopt}"`
	Loose         bool          `help:"${mirror_loose}"`
	Admin         string        `placeholder:"HOST:PORT" help:"Serve metrics, health and profiles here; off by default."`
	LogFormat     string        `enum:"text,json" default:"text" help:"${serve_log_format}"`
	Timeout       time.Duration `default:"15s" help:"How long to try one request; the mirror itself keeps trying."`
}

// Help is the long help of the command.
func (*mirrorRunCmd) Help() string {
	return "Every record keeps its offset. The source is only read, and all state is on the target, so the command " +
		"can be stopped and started again anywhere. It exits with 0 after a takeover, and with 3 when another " +
		"process runs the same mirror.\n\n" +
		"    sekali mirror run dr --from kafka1:9092 --topics 'orders|pay-.*' -b new1:9092"
}

func (c *mirrorRunCmd) check() error {
	if _, err := regexp.Compile(c.Topics); err != nil {
		return fmt.Errorf("--topics: %w", err)
	}
	if _, err := regexp.Compile(c.ExcludeGroups); err != nil {
		return fmt.Errorf("--exclude-groups: %w", err)
	}
	if c.Interval <= 0 {
		return errors.New("--interval must be above 0")
	}
	return target.CheckName(c.Name)
}

// Run follows the source until a takeover or a signal.
func (c *mirrorRunCmd) Run(io streams) error {
	if err := c.check(); err != nil {
		return err
	}

	ctx, stop := interruptible()
	defer stop()
	signal.Ignore(syscall.SIGPIPE) // the reader of the log may go away

	lines, level := proc.NewLogLines(), new(slog.LevelVar)
	go lines.Run(io.err, slog.New(proc.Handler(io.err, c.LogFormat, level)))
	defer lines.Close()
	log := slog.New(proc.Handler(lines, c.LogFormat, level))

	switch err := c.follow(ctx, io, log); {
	case err == nil:
	case ctx.Err() != nil:
		log.Info("stopped; the same command resumes the mirror")
	case errors.Is(err, mirror.ErrSuperseded):
		log.Error(err.Error())
		return exitError{exitSuperseded}
	default:
		return err
	}
	return nil
}

func (c *mirrorRunCmd) follow(ctx context.Context, io streams, log *slog.Logger) error {
	watcher := monitor.New(c.Name, clock.Real(), log)
	if c.Admin != "" && c.Admin != "none" {
		port, err := openMirrorAdmin(c.Admin, watcher)
		if err != nil {
			return err
		}
		defer func() {
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			_ = port.Close(ctx) // a scrape that is cut off is no failure of the mirror
		}()
		log.Info("metrics", "url", "http://"+port.Addr().String()+"/metrics")
	}

	dial := mirrorDialer{io, c.Timeout, func(text string) { log.Warn("waiting for a cluster", "err", text) }}
	tgt, err := dial.target(ctx, c.Target)
	if err != nil {
		return err
	}
	defer tgt.Close()
	src, err := dial.source(ctx, c.Source)
	if err != nil {
		return err
	}
	defer src.Close()

	return mirror.Run(ctx, mirror.Options{
		Name: c.Name, Source: src, Target: tgt, Topics: c.Topics, ExcludeGroups: c.ExcludeGroups, Interval: c.Interval,
		NoACLs: c.NoACLs, Adopt: c.Adopt, Loose: c.Loose, Log: log, Report: watcher.Report,
		Flags: c.Source.words() + c.Target.words(),
	})
}

func openMirrorAdmin(addr string, watcher *monitor.Monitor) (*admin.Server, error) {
	registry := prom.New()
	registry.Watch(watcher)
	port, err := admin.Open(addr, registry.Route)
	if err != nil {
		return nil, err
	}

	port.SetConsole(http.RedirectHandler("/metrics", http.StatusFound))
	port.SetCheck(func(bool) string { return watcher.NotReady() })
	port.Ready()
	return port, nil
}
