package broker

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"path"
	"strconv"
	"strings"

	"sekali/internal/broker/api"
	"sekali/internal/broker/settings"
	"sekali/internal/cluster/status"
	"sekali/internal/metrics"
	"sekali/internal/metrics/series"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/segment"
)

// NewRegistry makes the registry of each server. The daemon and package sekali/broker replace it when they are
// initialised; any other program exports no metrics.
var NewRegistry = func() series.Registry { return series.Discard{} }

// newMetrics returns the metrics of one server.
func newMetrics() *metrics.Metrics {
	return metrics.New(NewRegistry(), settings.GroupBytesSetting, settings.TxnBytesSetting)
}

// events returns what the store hands to the log of tp. It needs s.metrics and s.log alone, so it may be used while
// the store is being opened.
func (s *Server) events(tp store.TP) plog.Events {
	if s.clustered {
		return s.metrics.ReplicaEvents(tp, s.log, s.clk)
	}
	return s.metrics.Events(tp, s.log, s.clk)
}

// noticeKinds says what each kind of notice of the data directory is called and how loud it is.
var noticeKinds = map[store.NoticeKind]struct {
	name  string
	level slog.Level
}{
	store.NoticeFileSystem: {"unsafe file system", slog.LevelWarn},
	store.NoticeForeign:    {"a name that is not ours was left alone", slog.LevelDebug},
	store.NoticeStray:      {"stray partition", slog.LevelWarn},
	store.NoticeRemoved:    {"leftover removed", slog.LevelInfo},
	store.NoticeAdopted:    {"topic adopted", slog.LevelInfo},
	store.NoticeCheckpoint: {"offset file unreadable or not written", slog.LevelWarn},
	store.NoticeSetting:    {"stored setting left out", slog.LevelWarn},
	store.NoticeLoss:       {"data loss", slog.LevelError},
	store.NoticeOffline:    {"partition offline", slog.LevelError},
	store.NoticeReopened:   {"partition serves again", slog.LevelInfo},
	store.NoticeFault:      {"housekeeping failed and will be tried again", slog.LevelError},
	store.NoticeClock:      {"the wall clock jumped", slog.LevelWarn},

	store.NoticeNoEffect:    {"setting accepted without effect", slog.LevelWarn},
	store.NoticeImported:    {"setting imported from Kafka", slog.LevelInfo},
	store.NoticeKept:        {"imported records are kept until you decide", slog.LevelWarn},
	store.NoticeNotImported: {"not imported from Kafka", slog.LevelWarn},
	store.NoticeWAL:         {"write-ahead log", slog.LevelWarn},
	store.NoticeRestarted:   {"data loss", slog.LevelError},
	store.NoticeCutFiles:    {"the .cut files of a removed replica are kept", slog.LevelWarn},
	store.NoticeBriefRun:    {"a compaction is due and was not done", slog.LevelWarn},
	store.NoticeProtected:   {"a setting of a protected topic may be a copied default", slog.LevelWarn},
}

// notice logs what the data directory wants an operator to read, one line each. It needs s.log and s.metrics alone, so
// it may be used while the store is being opened.
func (s *Server) notice(n store.Notice) {
	switch n.Kind {
	case store.NoticeForeign:
		s.foreign.add(n.Path)
	case store.NoticeCheckpoint:
		s.metrics.Fault("offset file")
	case store.NoticeRestarted:
		s.metrics.Fault("restart at tier end")
	case store.NoticeNoEffect:
		if _, ok := s.noEffect.Allow(s.clk); !ok {
			return
		}
	}

	kind := noticeKinds[n.Kind]
	if errors.Is(n.Err, segment.ErrUndecided) { // usual after a power cut
		kind.level = slog.LevelWarn
	}

	attrs := make([]slog.Attr, 0, 6)
	if n.Text != "" {
		attrs = append(attrs, slog.String("what", n.Text))
	}
	if n.TP.Topic != "" {
		attrs = append(attrs, slog.String("topic", n.TP.Topic), slog.Int("partition", int(n.TP.Partition)))
	}
	if n.Path != "" {
		attrs = append(attrs, slog.String("path", n.Path))
	}
	if n.Kind == store.NoticeLoss {
		attrs = append(attrs, slog.Int64("records", n.N))
	}
	if n.Err != nil {
		attrs = append(attrs, slog.Any("err", n.Err))
	}

	s.log.LogAttrs(context.Background(), kind.level, kind.name, attrs...)
}

// foreignFiles are the names in the data directory that are not the daemon's. They are found while the store opens.
type foreignFiles struct {
	count int
	first []string
}

func (f *foreignFiles) add(name string) {
	const shown = 10
	if base := path.Base(name); base == api.MetadataTopic+"-0" || base == "bootstrap.checkpoint" {
		return // Kafka's, and expected after an import
	}
	f.count++
	if f.count <= shown {
		f.first = append(f.first, path.Base(name))
	}
}

// warnForeignFiles logs one line for all of them: many of them usually mean that the wrong folder was named.
func (s *Server) warnForeignFiles() {
	if s.foreign.count > 0 {
		s.log.Warn("the data directory holds other files; they are left alone", "path", s.cfg.Store.Dir,
			"files", s.foreign.count, "first", strings.Join(s.foreign.first, ", "),
			"help", "if this is the wrong folder, stop and give --data (log.dir) a folder of its own")
	}
}

// warnOfFloors logs at the start what `sekali cluster status` says of the same risks.
func (s *Server) warnOfFloors() {
	if !s.clustered {
		return
	}

	var r status.Report
	view := s.core.View()
	r.SetView(view, s.cfg.Cluster.RosterOf(view), "")
	for _, warning := range r.FloorWarnings() {
		s.log.Warn(warning)
	}
}

// warnOfNodeID logs an id that was asked for and is not in force. Directories exist that were given id 1 under
// node.id=0 or under broker.id, so these two do not stop the start.
func (s *Server) warnOfNodeID() {
	for _, name := range []string{"node.id", "broker.id"} {
		asked := s.cfg.Get(name)
		if s.cfg.IsGiven(name) && asked != "-1" && asked != strconv.Itoa(int(s.nodeID)) {
			s.log.Warn("the node keeps the id of its data directory", "id", s.nodeID, "setting", name, "value", asked,
				"help", "set "+name+"="+strconv.Itoa(int(s.nodeID))+", or leave it out")
		}
	}
}

// findingKinds yields the kind of each finding and whether it is resolved, reading them anew for every pass.
func findingKinds(read func() []status.Finding) iter.Seq2[string, bool] {
	return func(yield func(string, bool) bool) {
		for _, f := range read() {
			if !yield(f.Kind, f.Resolved) {
				return
			}
		}
	}
}
