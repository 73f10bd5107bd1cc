package settings

import (
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"sekali/coord"
	"sekali/internal/access/safeguard"
	"sekali/internal/clock"
	"sekali/internal/group"
	corenode "sekali/internal/node"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/internal/wire"
)

// Security has the settings that say who may connect and what they may do, by Kafka's names. A listener's behaviour is
// derived from it. Kafka's milliseconds are durations here.
type Security struct {
	Protocols  map[string]string            // listener.security.protocol.map: listener name to protocol
	Set        map[string]string            // settings that a listener may have of its own
	ByListener map[string]map[string]string // listener.name.<name>.: those it has, by its name in small letters
	Authorizer string                       // authorizer.class.name; empty: everybody may do everything
	Supers     string                       // super.users
	Open       bool                         // allow.everyone.if.no.acl.found
	FailDelay  time.Duration                // connection.failed.authentication.delay.ms
}

// The protocols of listeners.
const (
	protocolPlain   = "PLAINTEXT"
	ProtocolTLS     = "SSL"
	ProtocolSASL    = "SASL_PLAINTEXT"
	ProtocolSASLTLS = "SASL_SSL"
)

var protocols = []string{protocolPlain, ProtocolTLS, ProtocolSASL, ProtocolSASLTLS}

// authorizers are the names that select the built-in authorizer: a short one and those of Kafka's classes.
var authorizers = []string{"acl", "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	"kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer"}

// Protocol returns the security protocol of a listener. Without an entry in the map, its name is taken as the protocol.
func (c *Security) Protocol(listener string) (string, error) {
	p, ok := c.Protocols[listener]
	if !ok {
		p = strings.ToUpper(listener)
		for _, name := range slices.Sorted(maps.Keys(c.Protocols)) {
			if strings.EqualFold(name, listener) { // Kafka ignores the case of listener names
				p = c.Protocols[name]
			}
		}
	}

	if !slices.Contains(protocols, p) {
		return "", fmt.Errorf("broker: listener %s: no security protocol; set listener.security.protocol.map=%s:%s",
			listener, listener, strings.Join(protocols, "|"))
	}
	return p, nil
}

// Of is the value of a setting for one listener.
func (c *Security) Of(listener, name string) string {
	if v, ok := c.ByListener[strings.ToLower(listener)][name]; ok {
		return v
	}
	if v, ok := c.Set[name]; ok {
		return v
	}
	return listenerSettings[name].value
}

// Listener is one address to serve. An empty Advertise means the address the connection came in on; a wildcard is
// never advertised. An empty Name means PLAINTEXT, but not by anybody's choice, so a node with logins may refuse it.
type Listener struct {
	Name, Addr, Advertise string
	Ln                    net.Listener // already open; Addr is then not listened on
}

// Config is everything that a server needs; Open fills zero values with their defaults.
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
	Cluster               *corenode.Cluster // nil: a single node
	HTTP                  HTTP
	Version               string // of the program, for the status and the metrics

	// What only Set can reach. A map is replaced, never changed: copies of a Config share it.
	given          map[string]given
	idle           map[string]string // Kafka's settings that have no effect here
	hostLimits     map[string]int    // by address: the limits of the host names in ConnsMaxPerIPOf
	tier           Tier
	auditFile      string
	brokerID       *int32
	deadLetters    deadLetters
	rack           string
	restoredOpen   bool
	removeSecurity []string
	shareSessions  int
	trustsReceipts bool
	// forbidsNewQueues is the opposite of share.AutoCreateSetting.
	forbidsNewQueues bool
	acceptRate       int
	silence, stall   time.Duration
	levelMax         int
	trustFlushes     string
	healAfterMs      int64
	resumeAfterMs    *int64 // nil: the default
	moveRate         int64
	clientMetrics    ClientMetrics
	quotas           Quotas
	workDir          vfs.WorkDir // from Anchor on
}

// AllListeners are the Kafka listeners and then the HTTP ones: the order of Server.securities.
func (c *Config) AllListeners() []Listener { return slices.Concat(c.Listeners, c.HTTP.Listeners) }

// The settings that let a node start with less protection than it had.
const (
	RestoredOpenSetting   = "sekali.restored.open"   // for one trial of a restored directory
	RemoveSecuritySetting = "sekali.security.remove" // from this start on
)

// RemovedSafeguards are those that RemoveSecuritySetting names.
func (c *Config) RemovedSafeguards() safeguard.Set { return safeguard.Named(c.removeSecurity) }

// RestoredOpen is RestoredOpenSetting.
func (c *Config) RestoredOpen() bool { return c.restoredOpen }

// ShareSessionsMax is group.share.max.share.sessions.
func (c *Config) ShareSessionsMax() int { return c.shareSessions }
