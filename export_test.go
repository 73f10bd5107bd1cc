package sekali

import (
	"log/slog"

	"sekali/internal/broker"
)

// Serve lets tests run a DB on a node with a simulated disk.
func Serve(server *broker.Server, log *slog.Logger, stop func() error) *DB {
	db := newDB(server.Front(), log, stop)
	db.backup = server.Backup
	return db
}

// ConfigOf is the configuration that Open gives its node.
func ConfigOf(o Options, dir string) (broker.Config, error) { return o.config(dir) }
