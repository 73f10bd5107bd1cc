package etcdmeta

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"sekali/internal/storage/space"
)

// slowDisk are the starts of etcd's warnings that an operator can act on. The others repeat what the node reports
// itself, such as a peer that is down, and are logged at debug level.
var slowDisk = []string{"slow fdatasync", "leader failed to send out heartbeat on time"}

// logCore turns etcd's log into the daemon's.
type logCore struct {
	s    *Store
	last *sync.Map // message -> when it was last logged
}

func (s *Store) newLogger() *zap.Logger {
	core := logCore{s: s, last: new(sync.Map)}
	return zap.New(core, zap.WithFatalHook(core), zap.WithPanicHook(core))
}

func (c logCore) Enabled(l zapcore.Level) bool      { return l >= zapcore.WarnLevel }
func (c logCore) With([]zapcore.Field) zapcore.Core { return c }
func (c logCore) Sync() error                       { return nil }

func (c logCore) Check(e zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if c.Enabled(e.Level) {
		return checked.AddCore(e, c)
	}
	return checked
}

func (c logCore) Write(e zapcore.Entry, fields []zapcore.Field) error {
	log := c.s.cfg.Log
	slow := slices.ContainsFunc(slowDisk, func(start string) bool { return strings.HasPrefix(e.Message, start) })
	switch {
	case slow && c.due(e.Message):
		log.Warn("etcd is slow: the disk or the processors are overloaded; if its leader keeps changing, "+
			"raise sekali.cluster.etcd.election.ms", "detail", describe(e, fields))
	case log.Enabled(context.Background(), slog.LevelDebug):
		log.Debug("etcd", "detail", describe(e, fields))
	}
	return nil
}

// due lets a message through once a minute.
func (c logCore) due(message string) bool {
	now := c.s.cfg.Clock.Mono()
	if last, ok := c.last.Load(message); ok && now-last.(time.Duration) < time.Minute {
		return false
	}
	c.last.Store(message, now)
	return true
}

// OnWrite takes the place of etcd's exit or panic, so that the daemon can report the cause and close its logs. The
// code after such a line must never run; only the removal of old files has none.
func (c logCore) OnWrite(e *zapcore.CheckedEntry, fields []zapcore.Field) {
	if err := fmt.Errorf("etcd: %s", describe(e.Entry, fields)); space.Shortage(err) {
		if c.s.resumePurge(e.Message) {
			return
		}
		c.s.fail(err)
	} else if strings.HasPrefix(e.Message, "tocommit(") { // raft was told to commit beyond the end of its log
		c.s.fail(c.s.outdated("etcd's log lacks entries that it acknowledged"))
	} else {
		c.s.fail(c.s.damaged(errors.New(describe(e.Entry, fields))))
	}
	select {}
}

func describe(e zapcore.Entry, fields []zapcore.Field) string {
	values := zapcore.NewMapObjectEncoder()
	for _, f := range fields {
		f.AddTo(values)
	}

	text := e.Message
	for _, name := range slices.Sorted(maps.Keys(values.Fields)) {
		text += fmt.Sprintf(" %s=%v", name, values.Fields[name])
	}
	return text
}
