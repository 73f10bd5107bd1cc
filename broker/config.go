package broker

import (
	"log/slog"
	"net"
	"time"

	"sekali/coord"
	"sekali/internal/broker"
	"sekali/internal/clock"
	"sekali/internal/group"
	"sekali/internal/storage/store"
	"sekali/internal/wire"
)

// Config is everything a server needs; [Open] replaces zero values by the defaults. [Config.Set] reaches the same
// fields, and further settings, by the daemon's names.
type Config struct {
	Listeners             []Listener
	Admin                 string // metrics, health, pprof; empty: none
	Socket                string // file over which copies of the data directory are taken; empty: none
	Limits                wire.Limits
	InFlightBytesMax      int64
	ConnsMax, PipelineMax int
	ConnsMaxPerIP         int            // negative: none but from the addresses of ConnsMaxPerIPOf
	ConnsMaxPerIPOf       map[string]int // by address, in place of ConnsMaxPerIP
	IdleMax, WriteTimeout time.Duration
	FetchWaitMaxMs        int32
	FetchBytesMax         int32
	Security              Security
	AutoCreate            bool
	KeepTopics            bool  // delete.topic.enable=false
	NumPartitions         int32 // of topics made on first use or with -1
	NodeID                int32 // 0: as the data directory says
	PIDBlock              int64 // producer ids reserved at a time
	Txns                  coord.Config
	Groups                group.Config
	TxnPartitions         int32 // of __transaction_state, when it is made
	TxnSegmentBytes       int64
	OffsetsPartitions     int32 // of __consumer_offsets, when it is made
	OffsetsSegmentBytes   int64
	VerifyOff             bool         // transaction.partition.verification.enable=false
	WatermarksMax         int          // partitions whose watermarks are shown as metrics
	Store                 store.Config // Epoch, Meta, Shared, Events are filled in by Open
	Clock                 clock.Clock
	Log                   *slog.Logger
	LogLevel              *slog.LevelVar
	Cluster               *Cluster // nil: a single node
	HTTP                  HTTP
	Version               string // of the program, for the status and the metrics

	rest broker.Config // what only Set can reach; its exported fields are zero
}

// Listener is one address to serve. An empty Advertise means the address that the connection came in on; a wildcard is
// never advertised.
type Listener struct {
	Name, Addr, Advertise string
	Ln                    net.Listener // already open; Addr is then not listened on
}

// Security holds the settings of TLS, SASL and the authorizer, by Kafka's names.
type Security struct {
	Protocols  map[string]string            // listener.security.protocol.map: listener name to protocol
	Set        map[string]string            // settings that a listener may have of its own
	ByListener map[string]map[string]string // listener.name.<name>.: those it has, by its name in small letters
	Authorizer string                       // authorizer.class.name; empty: everybody may do everything
	Supers     string                       // super.users
	Open       bool                         // allow.everyone.if.no.acl.found
	FailDelay  time.Duration                // connection.failed.authentication.delay.ms
}

// HTTP configures the HTTP listeners (docs/http.md). Without a listener nothing of it is used; a zero limit stands for
// its default.
type HTTP struct {
	Listeners []Listener // the name gives the security protocol, as for Config.Listeners; Advertise is not used
	Hosts     []string   // names under which callers without a login may address the node

	RequestBytesMax, ReadBytesMax         int
	RecordsMax, PartitionsMax, StreamsMax int
	WaitMax, Timeout                      time.Duration
	IdempotencyMs                         int64 // how long a key of /v1/writes is remembered
}

// Cluster makes a server one node of several. Its parts are internal: clusters are run by the sekali command.
type Cluster = broker.Cluster

// Quorum is the health of a cluster's metadata store.
type Quorum = broker.Quorum

// Defaults is the configuration of a server with one plain listener and the admin port on the loopback address, and
// data in ./data. Clock, Log and Store.FS stay nil, which stands for the real ones.
func Defaults() Config { return publicConfig(broker.Defaults()) }

// DaemonDefaults is [Defaults] with the write-ahead log.
func DaemonDefaults() Config { return publicConfig(broker.DaemonDefaults()) }

// Get returns the value of a setting as text, "" if there is no such setting. Topic defaults are known by their
// server-wide names too.
func (c *Config) Get(name string) string {
	in := c.internal()
	return in.Get(name)
}

// Set parses value and stores it in the configuration; a running server does not see it. Topic defaults are known by
// their server-wide names too. Sizes and durations may have a unit (512MiB, 7d). Settings of Kafka that have no effect
// here are kept for DescribeConfigs, unless they ask for a protection. The error is a [*SettingError].
func (c *Config) Set(name, value string) error {
	in := c.internal()
	err := in.Set(name, value)

	next := publicConfig(in)
	keepIfEqual(&next.Listeners, c.Listeners)
	keepIfEqual(&next.HTTP.Listeners, c.HTTP.Listeners)
	*c = next
	return publicError(err)
}

// NewNodeID returns the id that a new data directory gets: node.id, else broker.id, else 1. A NodeID of 0 counts only
// if Set gave it.
func (c *Config) NewNodeID() int32 {
	in := c.internal()
	return in.NewNodeID()
}
