package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"

	"sekali/internal/access/oauth"
	"sekali/internal/broker/fetchsession"
	"sekali/internal/broker/initial"
	"sekali/internal/broker/settings"
	"sekali/internal/clock"
	"sekali/internal/engine"
	"sekali/internal/front"
	"sekali/internal/health/notice"
	"sekali/internal/health/unread"
	"sekali/internal/metrics"
	corenode "sekali/internal/node"
	"sekali/internal/share/hold"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/meta"
)

// SettingsError is an error of Open for settings that are wrong together, or that name a file which cannot be used.
type SettingsError struct{ error }

// Unwrap returns the cause.
func (e SettingsError) Unwrap() error { return e.error }

// Open locks the data directory, raises the start epoch in the metadata, opens and recovers the store, and listens. No
// connection is accepted before Serve. An error leaves nothing open.
func Open(ctx context.Context, c Config) (*Server, error) { return OpenWith(ctx, c, nil) }

// OpenWith is Open for a node whose console shows mirrors. The caller brings their reader, so that the Go API does not
// link the mirror and its Kafka client.
func OpenWith(ctx context.Context, c Config, mirrors MirrorReader) (*Server, error) {
	if err := c.Complete(); err != nil {
		return nil, SettingsError{err}
	}
	if c.Clock == nil {
		c.Clock = clock.Real()
	}
	if c.Log == nil {
		c.Log = slog.Default()
	}
	if c.Store.FS == nil {
		c.Store.FS = vfs.OS()
		if err := c.Anchor(); err != nil && !path.IsAbs(c.Store.Dir) {
			c.Log.Warn("the data directory has no absolute path, so the process must keep its working directory", "err", err)
		}
	}
	s := &Server{
		cfg: c, log: c.Log, clk: c.Clock, metrics: newMetrics(), clustered: c.Cluster != nil,
		conns: map[*conn]struct{}{}, stopped: make(chan struct{}), readMirrors: mirrors,
		sessions:  fetchsession.New(c.Clock),
		budget:    newBudget(c.InFlightBytesMax),
		strangers: newBudget(c.InFlightBytesMax / strangersShare),
	}
	s.complaints.Log, s.complaints.Clock = c.Log, c.Clock
	s.sessions.Full = s.warnOfFullSessions()
	s.settings = settings.NewLive(c, Defaults(), s.tlsChanges)
	s.pool = s.budget.all
	s.notices = notice.NewBoard(c.Clock, c.Log)
	s.openTelemetry()
	s.openLimiter()
	s.metrics.WatchInFlight(func() int64 { return s.pool.Usage().InFlight })
	if err := s.assemble(ctx); err != nil {
		for _, l := range s.listeners {
			err = errors.Join(err, l.ln.Close())
		}
		if s.core != nil {
			s.core.StartFailed()
		}
		return nil, errors.Join(err, s.release(context.WithoutCancel(ctx)))
	}
	s.serveAdminConsole()
	s.warnForeignFiles()
	s.tellLimits()
	s.warnOfNodeID()
	s.warnOfFloors()
	s.tellUnguarded()
	if topics := c.Get(initial.TopicsSetting); topics != "" && c.Cluster == nil {
		if err := initial.CreateTopics(ctx, topics, s.front.As(front.Owner)); err != nil {
			return nil, errors.Join(err, s.Shutdown(context.WithoutCancel(ctx)))
		}
	}
	return s, nil
}

// tellLimits says at start if the process may not have as many connections as the settings allow.
func (s *Server) tellLimits() {
	if most := s.store.ConnsMax(); most > 0 && most < s.cfg.ConnsMax {
		s.log.Warn("fewer connections than max.connections: the limit of open files is small", "connections", most,
			"open_files", s.cfg.Store.FilesMax, "help", "raise it with ulimit -n or LimitNOFILE= of the service")
	}
}

// assemble opens the parts in the order in which they need one another.
func (s *Server) assemble(ctx context.Context) (err error) {
	c := &s.cfg.Store
	c.Clock, c.Events, c.Notice, c.NodeID = s.clk, s.events, s.notice, s.cfg.NodeID
	c.Conns, c.Import = s.door.count, s.importKafka
	c.NewNodeID = new(s.cfg.NewNodeID())
	s.heldLists = newHeldLists(s)
	s.holds = hold.New(s.clk, s.settings.Holders, s.heldLists)
	c.Hold = s.holds.Permit
	if err := s.secureAll(); err != nil {
		return SettingsError{err}
	}
	if err := s.startAdmin(); err != nil {
		return err
	}
	s.cfg.Txns.Events = s.metrics.TxnEvents(s.log, s.complaints.Warn)
	s.cfg.Groups.Events = s.metrics.GroupEvents(s.complaints.Warn)
	s.unread = unread.New(s.clk, s.log)
	s.cfg.Groups.Events.Left = s.unread.Left
	s.cfg.Groups.Events.Created = s.unread.Created
	s.cfg.Txns.IDExpiry = func() int64 { return s.settings.Current().Txns.IDExpireMs }
	s.cfg.Groups.Retention = func() int64 { return s.settings.Current().Groups.RetainMs }
	s.cfg.Groups.Settings, s.cfg.Groups.Holds = s.settings.OfGroup, s.settings.GroupHolds
	s.cfg.Groups.Queues.Settings, s.cfg.Groups.Queues.Logger = s.settings.OfQueue, s.log
	s.cfg.Groups.Queues.Spares, s.cfg.Groups.Queues.Doubts = s.settings.Spares(), s.settings.DoubtsReceipts
	s.cfg.Groups.Queues.MayCreate = s.settings.MayCreateQueue
	s.cfg.Groups.Queues.MayBegin = s.settings.QueueMayBegin
	postCoordinatorEvents(&s.cfg, s.notices)
	core := corenode.Config{
		Store: *c, Engine: s.engineConfig(), Pool: s.pool, Log: s.log, TuneStore: s.settings.Preload,
		MetaOpened: s.metaOpened, StoreOpened: s.storeOpened, AfterTick: s.afterTick,
		Tier: func() settings.Tier { return s.settings.Current().Tier() },
	}
	if s.clustered {
		s.configureMember(ctx, &core)
	}
	if s.core, err = corenode.Open(ctx, core); err != nil {
		return err
	}
	s.engine, s.epoch = s.core.Engine(), s.core.Epoch()
	s.settings.AttachEngine(s.engine)
	s.settings.Spares().Coordinates = s.core.Shares().Coordinates
	s.core.Watchers.Add(s.settings.Findings)
	s.core.Watchers.Add(s.core.QueueFindings)
	s.core.Watchers.Add(s.holds.Findings)
	s.metrics.WatchTxns(s.engine.Txns(), s.clk)
	s.metrics.WatchKept(metrics.OfTxns, s.engine.Txns().Kept)
	s.metrics.WatchKept(metrics.OfGroups, s.engine.Groups().Kept)
	s.metrics.WatchGroups(s.engine.Groups(), s.store, s.unread, s.clk)
	s.metrics.WatchQueues(s.engine.Groups().Queues(), s.unread, s.clk)
	s.metrics.ShowVersion(s.cfg.Version)
	s.metrics.WatchCertificates(s.certificates())
	s.metrics.WatchOAuth(oauth.Mechanism, oauthKeys(s.securities))
	s.metrics.WatchFindings(findingKinds(s.core.Findings))
	s.metrics.WatchStore(s.store, s.cfg.WatermarksMax, s.clk)
	if !s.clustered {
		if err := s.protection.origin.listen(ctx, s); err != nil {
			return err
		}
	}
	s.openRoutes()
	if s.importing, err = newQueueImport(ctx, s); err != nil {
		return err
	}
	if s.core.Tier() != nil {
		s.metrics.WatchTier(s.reporter.Tier, s.clk)
	}
	if s.clustered {
		if s.admin != nil {
			s.admin.SetCheck(s.reporter.NotReady)
		}
		s.reporter.WatchCluster()
		s.viewApplied(s.core.View())
	}
	s.startCopies()
	s.openInProcess()
	attachUnread(s)
	s.letters = newDeadLetters(s)
	return s.openWeb(ctx)
}

// metaOpened reads quotas, users and ACLs, so that an error in them ends the start before any log is touched.
func (s *Server) metaOpened(ctx context.Context, m meta.MetadataStore) error {
	s.meta = m
	if err := s.openQuotas(ctx); err != nil {
		return err
	}
	if err := s.openAuth(ctx); err != nil {
		return err
	}
	return s.protection.check(ctx, s)
}

// storeOpened attaches what must know the store before the coordinators load and housekeeping starts.
func (s *Server) storeOpened(st *store.Store) error {
	s.store, s.clusterID, s.nodeID = st, st.ClusterID(), st.NodeID()
	s.openAges = s.metrics.WatchOpenAges(st, s.clk)
	s.markQuotas()
	if err := s.openAudit(); err != nil {
		return err
	}
	if err := s.settings.Attach(st); err != nil {
		return err
	}
	s.storeSettings()
	s.settings.FollowGroups() // before groups are loaded, which starts the sessions of their members
	return s.settings.Spares().Attach(s.meta, st, s.clk, s.clustered, s.settings.TrustsReceipts)
}

func (s *Server) afterTick() {
	s.openAges.Look()
	s.postRejections()
	s.notices.Tick()
	s.storeSettings()
}

// storeSettings writes what the metadata lacks of this node's settings. It does no I/O once that has succeeded.
func (s *Server) storeSettings() {
	ctx := context.Background() // on a cluster each call has a timeout
	var err error
	if s.clustered {
		err = s.settingsDrift.Publish(ctx, s.meta, s.settings)
	}
	if err == nil { // before the policy, whose old record tells a protected topic's copied defaults from its own values
		err = s.store.RecordFloors(ctx)
	}
	if err == nil {
		err = s.settings.RecordPolicy(ctx)
	}
	if err == nil {
		err = s.protection.record(ctx, s.meta)
	}
	if err == nil {
		err = s.storeLoginSecret(ctx)
	}
	if err != nil {
		s.complaints.Warn("this node's settings are not stored with the metadata yet", "err", err)
	}
}

// engineConfig is what the engine needs of this server.
func (s *Server) engineConfig() engine.Config {
	c := &s.cfg
	return engine.Config{
		PIDBlock: c.PIDBlock, Txns: c.Txns, Groups: c.Groups,
		TxnPartitions: c.TxnPartitions, TxnSegmentBytes: c.TxnSegmentBytes,
		OffsetsPartitions: c.OffsetsPartitions, OffsetsSegmentBytes: c.OffsetsSegmentBytes, VerifyOff: c.VerifyOff,
		Fault: func(what string, err error) {
			s.metrics.Fault("coordinator")
			s.log.Error("coordinator fault", "what", what, "err", err)
		},
	}
}

// listen opens the listeners that are not open yet.
func (s *Server) listen(ctx context.Context) error {
	for i, cfg := range s.cfg.Listeners {
		ln := cfg.Ln
		if ln == nil {
			var err error
			if ln, err = vfs.ListenTCP(ctx, cfg.Addr); err != nil {
				return fmt.Errorf("broker: listener %s: %w", cfg.Name, err)
			}
		}
		l := &listener{cfg: cfg, ln: ln, security: s.securities[i]}
		s.listeners = append(s.listeners, l)
		if err := l.advertise(); err != nil {
			return err
		}
	}
	return nil
}
