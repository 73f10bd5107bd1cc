package sekali

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path"
	"slices"
	"sync"

	"sekali/internal/base/proc"
	"sekali/internal/broker"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

// Options are the options of [Open] and [Restore].
type Options struct {
	// Settings are those of the daemon, by the names that sekali serve --set takes. With "listeners" the node also
	// serves Kafka clients, and with "sekali.admin" the console and health checks. Without them it opens no socket.
	// The admin port has metrics and profiles too if the program imports sekali/broker.
	Settings map[string]string

	// Log receives the node's log. If it is nil, warnings and errors go to [slog.Default].
	Log *slog.Logger
}

// Errors of a data directory, to test for with [errors.Is].
var (
	// ErrInUse means that another process, or another [DB] of this one, has the directory. [Open] fails with it at
	// once, and has changed nothing. To wait for the other to end, call Open again.
	ErrInUse = errors.New("sekali: directory in use")

	// ErrDirectoryLost is the error of [DB.Close] if the directory or its lock file was removed, moved or replaced
	// while it was open. The DB closes itself within a second of that, and leaves alone what has the name now.
	// A removed directory has lost its records, including those acknowledged in that second. One that was only moved
	// can be opened at its new place, and recovers as after a crash.
	ErrDirectoryLost = broker.ErrDirectoryLost
)

// Open runs a single node in this process, on a data directory that it creates if need be. The directory is the same as
// the daemon's, and one DB at a time can have it; others get [ErrInUse]. Open returns when the logs are recovered; ctx
// bounds only that. No ACL applies to the calls of the DB. Relative paths, in dir and in the settings, do not follow a
// later os.Chdir.
//
// Open aborts the transactions that the directory's last program has left open. Prepared ones stay, and so do those of
// clients on the network. The directory of a cluster node cannot be opened.
//
// A process may open several directories. Each node plans its open files and memory mappings as if it were alone, so
// raise the process's limits to cover them all. On Linux, creating a topic syncs the whole file system, and so also
// waits for what else the program has written there.
//
// The error is [ErrInvalid] for a wrong setting and for a backup, which needs [Restore] first. It is [ErrFull] if the
// disk has no room for a start.
func Open(ctx context.Context, dir string, o Options) (*DB, error) {
	config, err := o.config(dir)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if err := ctx.Err(); err != nil {
		return nil, openError(dir, err)
	}

	server, err := broker.Open(ctx, config)
	if err != nil {
		return nil, openError(dir, err)
	}

	server.EndOrphans(ctx)

	db := newDB(server.Front(), config.Log, serve(server, config))
	db.backup = server.Backup
	return db, nil
}

func openError(dir string, err error) error {
	switch {
	case errors.Is(err, vfs.ErrLocked):
		return fmt.Errorf("%w: %w", ErrInUse, err)
	case errors.Is(err, store.ErrBackup):
		return fmt.Errorf("%w: call Restore, and open its result: %w", ErrInvalid, err)
	case errors.As(err, new(broker.SettingsError)):
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	case vfs.IsNoSpace(err):
		return fmt.Errorf("%w: open %s: %w", ErrFull, dir, err)
	}
	return fmt.Errorf("sekali: open %s: %w", dir, err)
}

// serve runs a node until stop is called or its directory is lost. When stop returns, the node holds nothing.
func serve(server *broker.Server, c broker.Config) (stop func() error) {
	release := sync.OnceValue(func() error {
		if !vfs.FencedOff(c.Store.FS) {
			return server.Shutdown(context.Background())
		}

		_ = server.Abort() // every write fails at the fence
		return fmt.Errorf("sekali: %w: %s", ErrDirectoryLost, c.Store.Dir)
	})

	ended := server.Start()
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := <-ended; err != nil {
			c.Log.Error("the node has stopped", "err", err)
			_ = release() // stop returns the same error
		}
	})

	return func() error {
		defer serving.Wait()
		return release()
	}
}

func (o Options) config(dir string) (broker.Config, error) {
	c := broker.Defaults()
	if dir == "" {
		return c, errors.New("the name of the data directory is empty")
	}

	c.Listeners, c.Admin = nil, ""
	c.Store.Dir = dir
	c.Log = o.Log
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
	c.Store.LateWAL = true  // a program may end a moment after its start

	// A daemon ends when its directory is lost. A host program goes on, and may put another directory in its place.
	c.Store.FS = vfs.Fenced()
	if err := c.Anchor(); err != nil && !path.IsAbs(dir) {
		c.Log.Warn("the data directory has no absolute path, so the process must keep its working directory", "err", err)
	}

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
