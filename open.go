package sekali

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"

	"sekali/internal/base/proc"
	"sekali/internal/broker"
)

// Options are the options of [Open].
type Options struct {
	// Settings are those of the daemon, by the names that sekali serve --set takes. With "listeners" the node also
	// serves Kafka clients, and with "sekali.admin" the console and health checks. Without them it opens no socket.
	// The admin port has metrics and profiles too if the program imports sekali/broker.
	Settings map[string]string

	// Log receives the node's log. If it is nil, warnings and errors go to [slog.Default].
	Log *slog.Logger
}

// Open runs a single node in this process, on a data directory that it creates if need be. The directory is the same as
// the daemon's, and one process at a time can have it. Open returns when the logs are recovered; ctx bounds only that.
// No ACL applies to the calls of the DB. Relative paths, in dir and in the settings, do not follow a later os.Chdir.
func Open(ctx context.Context, dir string, o Options) (*DB, error) {
	config, err := o.config(dir)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	server, err := broker.Open(ctx, config)
	if err != nil {
		return nil, fmt.Errorf("sekali: open %s: %w", dir, err)
	}
	served := make(chan error, 1)
	go func() {
		err := server.Serve()
		if err != nil {
			config.Log.Error("the node has stopped", "err", err)
			server.Front().Close()
		}
		served <- err
	}()
	db := newDB(server.Front(), config.Log, func() error {
		select {
		case err := <-served: // the directory is lost, and Shutdown would write to what has its name now
			return fmt.Errorf("sekali: %w", err)
		default:
		}
		return errors.Join(server.Shutdown(context.Background()), <-served)
	})
	db.backup = server.Backup
	return db, nil
}

func (o Options) config(dir string) (broker.Config, error) {
	c := broker.DaemonDefaults()
	if dir == "" {
		return c, errors.New("the name of the data directory is empty")
	}
	c.Listeners, c.Admin, c.Store.Dir, c.Log = nil, "", dir, o.Log
	if c.Log == nil {
		c.Log = slog.New(warnings{slog.Default().Handler()})
	}
	names := slices.Sorted(maps.Keys(o.Settings))
	if i := slices.Index(names, "listeners"); i > 0 { // other settings refer to the listeners
		names = slices.Insert(slices.Delete(names, i, i+1), 0, "listeners")
	}
	for _, name := range names {
		if err := c.Set(name, o.Settings[name]); err != nil {
			return c, err
		}
		if c.Store.Dir != dir {
			return c, fmt.Errorf("the setting %s names another directory than %s; leave it out", name, dir)
		}
	}
	c.Store.FilesMax, c.Store.MapsMax = proc.OpenFiles(c.Log), proc.Mappings(c.Log)
	c.Store.AddressMax = proc.AddressSpace()
	c.Store.KeepFree = true // workers need space to drain a full disk
	return c, nil
}

// warnings passes on warnings and errors.
type warnings struct{ slog.Handler }

func (w warnings) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn && w.Handler.Enabled(ctx, level)
}

func (w warnings) WithAttrs(attrs []slog.Attr) slog.Handler {
	return warnings{w.Handler.WithAttrs(attrs)}
}
func (w warnings) WithGroup(name string) slog.Handler { return warnings{w.Handler.WithGroup(name)} }
