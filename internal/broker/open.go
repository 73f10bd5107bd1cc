package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"

	"sekali/engine"
	"sekali/group"
	"sekali/internal/clock"
	"sekali/internal/fetchsession"
	"sekali/internal/metrics"
	corenode "sekali/internal/node"
	"sekali/internal/vfs"
	"sekali/meta"
	"sekali/store"
)

// Defaults is the configuration of a server nobody configured: one plain listener on the loopback address, data in
// ./data. Clock, Log and Store.FS stay nil, which stands for the real ones.
func Defaults() Config {
	c := Config{
		Listeners:  []Listener{{Name: "PLAINTEXT", Addr: "127.0.0.1:9092"}},
		Admin:      "127.0.0.1:9644",
		AutoCreate: true,
	}
	c.Store.Dir = "./data"
	c.Groups.InitialDelayMs = group.Defaults().InitialDelayMs
	c.fill()
	return c
}

// DaemonDefaults is Defaults with the write-ahead log, which a program that embeds the broker has to ask for.
func DaemonDefaults() Config {
	c := Defaults()
	c.Store.WAL = true
	return c
}

// fill sets what is zero and may not be.
func (c *Config) fill() { c.keepZeros(c.fillZeros) }

func (c *Config) fillZeros() {
	setDefault(&c.acceptRate, connsPerIPDefault)
	setDefault(&c.silence, silenceDefault)
	setDefault(&c.stall, stallDefault)
	setDefault(&c.moveRate, moveRateDefault)
	setDefault(&c.InFlightBytesMax, inFlightDefault)
	setDefault(&c.ConnsMax, connsDefault)
	setDefault(&c.ConnsMaxPerIP, connsPerIPDefault)
	setDefault(&c.PipelineMax, pipelineDefault)
	setDefault(&c.IdleMax, idleDefault)
	setDefault(&c.Security.FailDelay, failDelayDefault)
	setDefault(&c.WriteTimeout, writeTimeoutDefault)
	setDefault(&c.FetchWaitMaxMs, fetchWaitDefault)
	setDefault(&c.FetchBytesMax, fetchBytesDefault)
	setDefault(&c.NumPartitions, numPartitionsDefault)
	setDefault(&c.PIDBlock, pidBlockDefault)
	setDefault(&c.WatermarksMax, watermarksDefault)
	setDefault(&c.Store.WALBytes, store.WALBytesDefault)
	setDefault(&c.Store.Syncers, syncersDefault)
	setDefault(&c.Store.RecoveryThreads, recoveryDefault)
	setDefault(&c.Store.ProducersMax, producersDefault)
	setDefault(&c.Store.IDBytesMax, store.IDBytesDefault)
	setDefault(&c.Store.ProducerExpire, producerExpireDefault)
	c.Store.Clean, c.Store.Scrub = c.Store.Clean.WithDefaults(), c.Store.Scrub.WithDefaults()
	setDefault(&c.Txns.TimeoutMaxMs, txnTimeoutMaxDefault)
	setDefault(&c.Txns.IDExpireMs, txnIDExpireDefault)
	setDefault(&c.Txns.SnapshotEvery, txnSnapshotEvery)
	setDefault(&c.Txns.SnapshotLeast, txnSnapshotLeast)
	setDefault(&c.Txns.RewriteEvery, txnRewriteEvery)
	setDefault(&c.Txns.StateBytesMax, stateBytesDefault)
	c.Txns.TV = 2 // the finalized transaction.version
	fillGroups(&c.Groups)
	c.HTTP.fillZeros()
	c.clientMetrics.fillZeros()
	c.quotas.fillZeros()
	setDefault(&c.TxnPartitions, internalPartitionsDefault)
	setDefault(&c.OffsetsPartitions, internalPartitionsDefault)
	setDefault(&c.TxnSegmentBytes, internalSegmentDefault)
	setDefault(&c.OffsetsSegmentBytes, internalSegmentDefault)
	c.PipelineMax = min(c.PipelineMax, pipelineMax)
	c.Limits = c.Limits.Defaults()
}

// fillGroups sets what is zero in the settings of groups; no setting of groups may be zero but the initial delay.
func fillGroups(c *group.Config) {
	d := group.Defaults()
	setDefault(&c.SessionMinMs, d.SessionMinMs)
	setDefault(&c.SessionMaxMs, d.SessionMaxMs)
	setDefault(&c.SizeMax, d.SizeMax)
	setDefault(&c.MetadataMax, d.MetadataMax)
	setDefault(&c.RetainMs, d.RetainMs)
	setDefault(&c.RetainCheckMs, d.RetainCheckMs)
	setDefault(&c.ConsumerSessionMs, d.ConsumerSessionMs)
	setDefault(&c.ConsumerHeartbeatMs, d.ConsumerHeartbeatMs)
	setDefault(&c.ConsumerSizeMax, d.ConsumerSizeMax)
	setDefault(&c.RegexRefreshMs, d.RegexRefreshMs)
	setDefault(&c.AssignIntervalMs, d.AssignIntervalMs)
	setDefault(&c.AssignAtOnceMax, d.AssignAtOnceMax)
	setDefault(&c.Migration, d.Migration)
	setDefault(&c.SnapshotEvery, d.SnapshotEvery)
	setDefault(&c.RewriteEvery, d.RewriteEvery)
	setDefault(&c.RewriteBytes, d.RewriteBytes)
	setDefault(&c.StateBytesMax, stateBytesDefault)
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// Open locks the data directory, raises the start epoch in the metadata, opens and recovers the store, and listens. No
// connection is accepted before Serve. An error leaves nothing open.
func Open(ctx context.Context, c Config) (*Server, error) {
	c.fill()
	if err := c.validate(); err != nil {
		return nil, err
	}
	if c.Cluster != nil {
		if err := c.validateCluster(); err != nil {
			return nil, err
		}
		c.joinCluster()
	}
	if c.Clock == nil {
		c.Clock = clock.Real()
	}
	if c.Log == nil {
		c.Log = slog.Default()
	}
	if c.Store.FS == nil {
		c.Store.FS = vfs.OS()
	}
	s := &Server{
		cfg: c, log: c.Log, clk: c.Clock, metrics: newMetrics(), clustered: c.Cluster != nil,
		conns: map[*conn]struct{}{}, stopped: make(chan struct{}),
		sessions: fetchsession.New(c.Clock), settings: newSettings(c, DaemonDefaults()),
		budget: newBudget(c.InFlightBytesMax), answers: newAnswers(c.InFlightBytesMax), handlers: handlers,
		strangers: newBudget(c.InFlightBytesMax / strangersShare),
	}
	s.complaints.log, s.complaints.clk = c.Log, c.Clock
	s.pool = s.budget.all
	s.openTelemetry()
	s.openLimiter()
	s.metrics.WatchInFlight(func() int64 { return s.pool.Usage().InFlight })
	if err := s.assemble(ctx); err != nil {
		for _, l := range s.listeners {
			err = errors.Join(err, l.ln.Close())
		}
		return nil, errors.Join(err, s.release(context.WithoutCancel(ctx)))
	}
	s.serveAdminConsole()
	s.warnForeignFiles()
	s.tellLimits()
	s.warnOfNodeID()
	s.warnOfFloors()
	s.tellUnguarded()
	s.warnUnenforced()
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
	c.NewNodeID, s.settings.tls = new(s.cfg.NewNodeID()), s.tlsChanges
	if err := s.secureAll(); err != nil {
		return err
	}
	if err := s.startAdmin(); err != nil {
		return err
	}
	s.cfg.Txns.Events = s.metrics.TxnEvents(s.log, s.complaints.warn)
	s.cfg.Groups.Events = s.metrics.GroupEvents(s.complaints.warn)
	s.cfg.Groups.Settings = s.settings.ofGroup
	core := corenode.Config{
		Store: *c, Engine: s.engineConfig(), Pool: s.pool, Log: s.log, TuneStore: s.settings.preload,
		MetaOpened: s.metaOpened, StoreOpened: s.storeOpened, AfterTick: func() { s.openAges.Look() },
	}
	if s.clustered {
		s.configureMember(ctx, &core)
	}
	if s.core, err = corenode.Open(ctx, core); err != nil {
		return err
	}
	s.engine, s.epoch = s.core.Engine(), s.core.Epoch()
	s.settings.attachEngine(s.engine)
	s.metrics.WatchTxns(s.engine.Txns(), s.clk)
	s.metrics.WatchKept(metrics.OfTxns, s.engine.Txns().Kept)
	s.metrics.WatchKept(metrics.OfGroups, s.engine.Groups().Kept)
	s.metrics.WatchGroups(s.engine.Groups(), s.store, s.clk)
	s.metrics.ShowVersion(s.cfg.Version)
	s.metrics.WatchCertificates(s.certificates())
	s.metrics.WatchFindings(findingKinds(s.core.Findings))
	s.metrics.WatchStore(s.store, s.cfg.WatermarksMax, s.clk)
	if s.clustered {
		s.watchCluster()
		s.viewApplied(s.core.View())
	} else if err := s.listen(ctx); err != nil {
		return err
	}
	s.startCopies()
	s.openInProcess()
	return s.openWeb(ctx)
}

// metaOpened reads quotas, users and ACLs, so that an error in them ends the start before any log is touched.
func (s *Server) metaOpened(ctx context.Context, m meta.MetadataStore) error {
	s.meta = m
	if err := s.openQuotas(ctx); err != nil {
		return err
	}
	return s.openAuth(ctx)
}

// storeOpened attaches what must know the store before the coordinators load and housekeeping starts.
func (s *Server) storeOpened(st *store.Store) error {
	s.store, s.clusterID, s.nodeID = st, st.ClusterID(), st.NodeID()
	s.openAges = s.metrics.WatchOpenAges(st, s.clk)
	s.markQuotas()
	if err := s.settings.attach(st); err != nil {
		return err
	}
	s.settings.followGroups() // before groups are loaded, which starts the sessions of their members
	return nil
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
	var lc net.ListenConfig
	for i, cfg := range s.cfg.Listeners {
		ln := cfg.Ln
		if ln == nil {
			var err error
			if ln, err = lc.Listen(ctx, "tcp", cfg.Addr); err != nil {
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
