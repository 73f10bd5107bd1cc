package settings

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"sekali/internal/storage/store"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Setting describes one server-wide setting: Kafka's name where Kafka has one, own names begin with "sekali.". Dynamic
// ones may be changed while the server runs (DescribeConfigs, AlterConfigs). It is a value and safe to copy.
type Setting struct {
	Name    string
	Type    kmsg.ConfigType
	Doc     string
	Dynamic bool
	// Shared settings must be equal on all nodes: otherwise what a client gets, or what a replica keeps, depends on
	// which node leads.
	Shared bool

	get func(*Config) string
	set func(*Config, string) error

	special func(*Config, string) bool // stores a value that set does not read, and reports whether it was one

	byDefault int64
	fill      func(c *Config, byDefault int64) // replaces a zero in the field of a number or a duration
}

// All lists every server-wide setting that is not a default of the topic settings (store.Settings lists those),
// sorted by name. The slice is the caller's.
func All() []Setting { return slices.Clone(serverSettings) }

// Get returns the value of a setting as text, "" if there is no such setting; topic defaults are known by their
// server-wide names too.
func (c *Config) Get(name string) string {
	if s, ok := settingNamed(name); ok {
		v, _ := s.value(c)
		return v
	}
	if v, ok := c.idle[name]; ok {
		return v
	}
	return c.Store.Topic.Set[name]
}

// Set parses value and stores it in the configuration; the server itself is not told. The error is a *SettingError that
// names the setting: it is unknown, or the value is malformed or out of range. Topic defaults are known by their
// server-wide names too. Sizes and durations may have a unit (512MiB, 7d). Settings of Kafka that have no effect here
// are kept for DescribeConfigs, unless they ask for a protection.
func (c *Config) Set(name, value string) error {
	var err error
	if s, ok := settingNamed(name); ok && urlPassword.MatchString(value) && !NamesSecret(name) {
		err = errURLPassword
	} else if ok {
		err = s.assign(c, orOAuthDefault(name, value))
	} else if store.IsServerSetting(name) {
		err = c.setTopicDefault(name, value)
	} else {
		err = c.setIdle(name, value)
	}
	if err != nil {
		return &SettingError{Name: name, Value: value, Reason: err.Error()}
	}
	return nil
}

// errURLPassword keeps a password out of a value that DescribeConfigs would show.
var errURLPassword = errors.New("a URL must have no password")

// SettingError says why a value cannot be taken for a setting.
type SettingError struct{ Name, Value, Reason string }

// Error names setting and reason, and the value unless it may be a secret.
func (e *SettingError) Error() string { return "broker: setting " + e.Told() }

// Told is what anybody may read of the error.
func (e *SettingError) Told() string {
	switch {
	case e.Reason == unknownSetting:
		return ShownName(e.Name) + ": " + e.Reason
	case isSecret(e.Name):
		return ShownName(e.Name) + ": " + e.Reason
	case strings.HasSuffix(e.Name, oauthJAAS):
		return e.Name + "=" + Hidden + ": " + e.Reason
	case HoldsSecret(e.Value):
		return e.Name + "=" + Hidden + ": the value seems to hold a secret" // the reason may quote it
	}
	return e.Name + "=" + e.Value + ": " + e.Reason
}

// unknownSetting is the Reason where there is no setting of the name.
const unknownSetting = "unknown setting"

func settingNamed(name string) (Setting, bool) {
	if strings.HasPrefix(name, ListenerPrefix) {
		return listenersOwn(name)
	}
	i, ok := slices.BinarySearchFunc(serverSettings, name, func(s Setting, n string) int {
		return strings.Compare(s.Name,
			n)
	})
	if !ok {
		return Setting{}, false
	}
	return serverSettings[i], true
}

// serverSettings is the one table of server-wide settings, sorted by name.
var serverSettings = sorted(slices.Concat(engineSettings(), securitySettings(), nodeSettings(), []Setting{
	{Name: "advertised.listeners", Type: kmsg.ConfigTypeList,
		Doc: "The address that clients are told to use, for each listener. If it is not set, a client is told the " +
			"address that it connected to. An entry with an empty host stands for the machine's name.",
		get: getAdvertised, set: setAdvertised},
	shared(boolean("auto.create.topics.enable", "Create a topic when a client that allows it asks for its metadata.",
		func(c *Config) *bool { return &c.AutoCreate })),
	unlimited(withDefault(duration("connections.max.idle.ms",
		"A connection that is idle for this long is closed; -1: never.",
		1, func(c *Config) *time.Duration { return &c.IdleMax }), idleDefault), -1,
		func(c *Config) { c.IdleMax = math.MaxInt64 }),
	{Name: "delete.topic.enable", Type: kmsg.ConfigTypeBoolean, Shared: true, Doc: "Topics may be deleted by clients.",
		get: func(c *Config) string { return strconv.FormatBool(!c.KeepTopics) },
		set: func(c *Config, v string) error {
			on, err := parseBool(v)
			c.KeepTopics = err == nil && !on
			return err
		}},
	withDefault(integer("fetch.max.bytes",
		"The most bytes of batches in one Fetch response; the first batch may be larger.",
		1024, math.MaxInt32, func(c *Config) *int32 { return &c.FetchBytesMax }), fetchBytesDefault),
	withDefault(integer("group.share.max.share.sessions", "Sessions of share consumers that a node keeps.",
		1, math.MaxInt32, func(c *Config) *int { return &c.shareSessions }), 2000),
	{Name: "listeners", Type: kmsg.ConfigTypeList, Doc: "Addresses to serve, as NAME://HOST:PORT, or one as HOST:PORT.",
		get: getListeners, set: setListeners},
	dynamic(duration("log.cleaner.backoff.ms", "How long compaction waits where no log is dirty enough.",
		0, func(c *Config) *time.Duration { return &c.Store.Clean.Every })),
	dynamic(clamped("log.cleaner.dedupe.buffer.size", "Bytes of memory for keys while a log is compacted.",
		1<<20, math.MaxInt64, func(c *Config) *int64 { return &c.Store.Clean.Bytes })),
	unless("log.cleaner.enable", "Compact topics with cleanup.policy=compact.",
		func(c *Config) *bool { return &c.Store.Clean.Off }),
	dynamic(cleanerRate()),
	{Name: "log.dir", Type: kmsg.ConfigTypeString, Doc: "The data directory.",
		get: func(c *Config) string { return c.Store.Dir },
		set: func(c *Config, v string) error { c.Store.Dir = v; return nil }},
	dynamic(withDefault(integer("max.connections", "The most connections open at once. At the limit, the broker "+
		"closes an idle connection to admit a new one, or else closes the new one.",
		0, math.MaxInt32, func(c *Config) *int { return &c.ConnsMax }), connsDefault)),
	dynamic(withDefault(integer("max.connection.creation.rate", "New connections a second; further ones wait.",
		0, math.MaxInt32, func(c *Config) *int { return &c.acceptRate }), connsPerIPDefault)),
	{Name: "max.connections.per.ip", Type: kmsg.ConfigTypeInt, Dynamic: true,
		Doc: "Connections open at one time from one address; 0: only the hosts in max.connections.per.ip.overrides.",
		get: func(c *Config) string { return strconv.Itoa(max(0, c.ConnsMaxPerIP)) }, set: setPerIP},
	{Name: "max.connections.per.ip.overrides", Type: kmsg.ConfigTypeString, Dynamic: true,
		Doc: "Limits of single hosts in place of max.connections.per.ip, as HOST:NUMBER,...",
		get: getPerIPOf, set: setPerIPOf},
	shared(withDefault(integer("num.partitions", "Partitions of a topic whose creator does not say how many.",
		1, PartitionsPerRequestMax, func(c *Config) *int32 { return &c.NumPartitions }), numPartitionsDefault)),
	dynamic(withDefault(clamped("num.recovery.threads.per.data.dir",
		"Logs opened and recovered at the same time during a start.",
		1, 1024, func(c *Config) *int { return &c.Store.RecoveryThreads }), recoveryDefault)),
	dynamic(shared(withDefault(duration("producer.id.expiration.ms",
		"A producer idle for this long is forgotten, unless a transaction of it is open.",
		1, func(c *Config) *time.Duration { return &c.Store.ProducerExpire }), producerExpireDefault))),
	unlimited(withDefault(clamped("queued.max.request.bytes",
		"The broker stops reading requests while it holds this many bytes of them; -1 means no limit.",
		1<<20, math.MaxInt64, func(c *Config) *int64 { return &c.InFlightBytesMax }), inFlightDefault),
		0, func(c *Config) { c.InFlightBytesMax = stateBytesMax }),
	{Name: "sekali.admin", Type: kmsg.ConfigTypeString,
		Doc: "Address of the console, metrics, health and profiles; none or empty: off.",
		get: func(c *Config) string { return c.Admin },
		set: func(c *Config, v string) error {
			if c.Admin = v; v == "none" {
				c.Admin = ""
			}
			return nil
		}},
	withDefault(integer("sekali.dedup.memory.bytes", "Memory that the newest and the pending message ids may take.",
		1, math.MaxInt64, func(c *Config) *int64 { return &c.Store.IDBytesMax }), store.IDBytesDefault),
	{Name: "sekali.durability", Type: kmsg.ConfigTypeString,
		Doc: "fsync: a write is acknowledged and visible once it is on the device; written: once it is in the page cache.",
		get: func(c *Config) string { return choice(c.Store.Written, "written", "fsync") },
		set: func(c *Config, v string) (err error) {
			c.Store.Written, err = parseChoice(v, "written", "fsync")
			return err
		}},
	withDefault(integer("sekali.fetch.max.wait.ms", "The longest a Fetch waits for data, whatever it asks for.",
		0, math.MaxInt32, func(c *Config) *int32 { return &c.FetchWaitMaxMs }), fetchWaitDefault),
	{Name: "sekali.flush", Type: kmsg.ConfigTypeString,
		Doc: "With fdatasync, the broker syncs each file separately. With syncfs, it syncs the whole file system, " +
			"which waits for the writes of every process, so use that only on a dedicated disk.",
		get: func(c *Config) string { return choice(c.Store.SyncFS, "syncfs", "fdatasync") },
		set: func(c *Config, v string) (err error) {
			c.Store.SyncFS, err = parseChoice(v, "syncfs", "fdatasync")
			return err
		}},
	{Name: "sekali.log.level", Type: kmsg.ConfigTypeString, Dynamic: true,
		Doc: "The least severe log lines written: debug, info, warn or error.",
		get: getLevel, set: setLevel},
	withDefault(integer("sekali.metrics.partitions.max",
		"With more partitions than this, watermarks are not exported as metrics; -1: no limit.",
		-1, math.MaxInt32, func(c *Config) *int { return &c.WatermarksMax }), watermarksDefault),
	withDefault(integer("sekali.pipeline.max", "Requests of one connection read ahead of their responses.",
		1, 1<<16, func(c *Config) *int { return &c.PipelineMax }), pipelineDefault),
	withDefault(integer("sekali.producer.id.block", "Producer ids reserved at a time.",
		1, 1<<32, func(c *Config) *int64 { return &c.PIDBlock }), pidBlockDefault),
	shared(withDefault(integer("sekali.producers.max",
		"Producers remembered by a partition; beyond it the longest idle one is forgotten.",
		1, 1<<24-1, func(c *Config) *int { return &c.Store.ProducersMax }), producersDefault)),
	boolean(RestoredOpenSetting, "Try a restored directory, for this start only, without its node's logins or ACLs.",
		func(c *Config) *bool { return &c.restoredOpen }),
	integer("sekali.request.other.max.bytes", "The largest request that is not a Produce.",
		1<<10, 1<<30, func(c *Config) *int { return &c.Limits.Other }),
	boolean("sekali.recycle.segments",
		"A busy partition reuses the files that retention deletes. "+
			"Deleted bytes stay on the disk for up to ten minutes; with false, for about one.",
		func(c *Config) *bool { return &c.Store.Recycle }),
	millis("sekali.scrub.interval.ms", "Checksums of stored records are verified again after this long.",
		func(c *Config) *time.Duration { return &c.Store.Scrub.Every }),
	integer("sekali.scrub.io.max.bytes.per.second", "Bytes a second read to verify checksums in the background.",
		1<<16, math.MaxInt64, func(c *Config) *int64 { return &c.Store.Scrub.Rate }),
	withDefault(integer("sekali.syncers", "Workers that sync logs to the disk.",
		1, 1024, func(c *Config) *int { return &c.Store.Syncers }), syncersDefault),
	boolean("sekali.import.incomplete", "Import a Kafka broker that was out of sync, and may lack records.",
		func(c *Config) *bool { return &c.Store.ImportIncomplete }),
	boolean("sekali.unsafe.fs", "Serve a data directory on a network or user-space file system.",
		func(c *Config) *bool { return &c.Store.UnsafeFS }),
	boolean("sekali.wal", "Partitions that are written at the same time share one fsync, through a write-ahead log.",
		func(c *Config) *bool { return &c.Store.WAL }),
	withDefault(integer("sekali.wal.bytes",
		"Disk space of the write-ahead log; it takes at most a sixteenth of what is free.",
		1<<20, 16<<30, func(c *Config) *int64 { return &c.Store.WALBytes }), store.WALBytesDefault),
	withDefault(millis("sekali.write.timeout.ms",
		"A client that reads no byte of a response for this long is disconnected.",
		func(c *Config) *time.Duration { return &c.WriteTimeout }), writeTimeoutDefault),
	unless("sekali.zeros.ahead",
		"Write zeros ahead of small appends: each fsync is quicker, at up to twice the bytes written.",
		func(c *Config) *bool { return &c.Store.NoZeros }),
	integer("socket.request.max.bytes", "The largest Produce request.",
		1, math.MaxInt32, func(c *Config) *int { return &c.Limits.Produce }),
}, deadLetterSettings(), tierSettings(),
	joinSettings(), initialUserSettings(), httpSettings(), clientMetricsSettings(), quotaSettings(), auditSettings()))

func sorted(s []Setting) []Setting {
	slices.SortFunc(s, func(a, b Setting) int { return strings.Compare(a.Name, b.Name) })
	return s
}

func dynamic(s Setting) Setting {
	s.Dynamic = true
	return s
}

// integer makes a setting of a whole number between least and most, both allowed.
func integer[T int | int32 | int64](name, doc string, least, most int64, at func(*Config) *T) Setting {
	kind := kmsg.ConfigTypeInt
	if most > math.MaxInt32 {
		kind = kmsg.ConfigTypeLong
	}
	return Setting{Name: name, Type: kind, Doc: doc,
		fill: func(c *Config, n int64) { setDefault(at(c), T(n)) },
		get:  func(c *Config) string { return strconv.FormatInt(int64(*at(c)), 10) },
		set: func(c *Config, v string) error {
			n, err := ParseBetween(v, least, most)
			if err == nil {
				*at(c) = T(n)
			}
			return err
		}}
}

func boolean(name, doc string, at func(*Config) *bool) Setting { return truth(name, doc, true, at) }

// unless is a boolean whose field in Config says the opposite, for what is on by default.
func unless(name, doc string, at func(*Config) *bool) Setting { return truth(name, doc, false, at) }

func truth(name, doc string, on bool, at func(*Config) *bool) Setting {
	return Setting{Name: name, Type: kmsg.ConfigTypeBoolean, Doc: doc,
		get: func(c *Config) string { return strconv.FormatBool(*at(c) == on) },
		set: func(c *Config, v string) error {
			said, err := parseBool(v)
			if err == nil {
				*at(c) = said == on
			}
			return err
		}}
}

// millis makes a setting of a positive duration told in milliseconds.
func millis(name, doc string, at func(*Config) *time.Duration) Setting {
	return Setting{Name: name, Type: kmsg.ConfigTypeLong, Doc: doc,
		fill: func(c *Config, n int64) { setDefault(at(c), time.Duration(n)) },
		get:  func(c *Config) string { return strconv.FormatInt(at(c).Milliseconds(), 10) },
		set: func(c *Config, v string) error {
			n, err := ParseBetween(v, 1, int64(math.MaxInt64/time.Millisecond))
			if err == nil {
				*at(c) = time.Duration(n) * time.Millisecond
			}
			return err
		}}
}

// ParseBetween reads a whole number from least to most.
func ParseBetween(v string, least, most int64) (int64, error) {
	n, err := strconv.ParseInt(strings.TrimSpace(v), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("not a whole number")
	}
	if n < least || n > most {
		return 0, rangeError{least, most}
	}
	return n, nil
}

func parseBool(v string) (bool, error) {
	switch strings.ToLower(strings.TrimSpace(v)) {
	case "true":
		return true, nil
	case "false":
		return false, nil
	}
	return false, fmt.Errorf("not true or false")
}

func choice(is bool, yes, no string) string {
	if is {
		return yes
	}
	return no
}

func parseChoice(v, yes, no string) (bool, error) {
	switch v = strings.ToLower(strings.TrimSpace(v)); v {
	case yes, no:
		return v == yes, nil
	}
	return false, fmt.Errorf("not %s or %s", yes, no)
}

func getLevel(c *Config) string {
	if c.LogLevel == nil {
		return levelName(slog.LevelInfo)
	}
	return levelName(c.LogLevel.Level())
}

// setLevel makes a LevelVar of its own, so that a Config that is only being tried changes nothing.
func setLevel(c *Config, v string) error {
	level, ok := ParseLevel(v)
	if !ok {
		return fmt.Errorf("not debug, info, warn or error")
	}
	c.LogLevel = new(slog.LevelVar)
	c.LogLevel.Set(level)
	return nil
}

func levelName(l slog.Level) string { return strings.ToLower(l.String()) }

// ParseLevel takes the names of slog and those of Kafka's loggers.
func ParseLevel(v string) (slog.Level, bool) {
	switch strings.ToLower(strings.TrimSpace(v)) {
	case "trace", "debug":
		return slog.LevelDebug, true
	case "info":
		return slog.LevelInfo, true
	case "warn":
		return slog.LevelWarn, true
	case "error", "fatal":
		return slog.LevelError, true
	}
	return 0, false
}

func getListeners(c *Config) string {
	var all []string
	for _, l := range c.Listeners {
		all = append(all, ListenerName(l.Name)+"://"+l.Addr)
	}
	return strings.Join(all, ",")
}

func getAdvertised(c *Config) string {
	var all []string
	for _, l := range c.Listeners {
		if l.Advertise != "" {
			all = append(all, ListenerName(l.Name)+"://"+l.Advertise)
		}
	}
	return strings.Join(all, ",")
}

// ListenerName returns the name of a listener, or PLAINTEXT if it has none.
func ListenerName(name string) string { return choice(name == "", "PLAINTEXT", name) }

func setListeners(c *Config, v string) error {
	addrs, err := parseListeners(v)
	if bare := strings.TrimSpace(v); isHostPort(bare) {
		addrs = []listenerAddr{{addr: bare}}
	} else if err != nil {
		return err
	}

	advertise := map[string]string{}
	for _, l := range c.Listeners {
		advertise[ListenerName(l.Name)] = l.Advertise
	}
	c.Listeners = nil
	for _, a := range addrs {
		l := Listener{Name: a.name, Addr: a.addr, Advertise: advertise[ListenerName(a.name)]}
		c.Listeners = append(c.Listeners, l)
	}
	return nil
}

// isHostPort reports whether text is one address without the name of a listener.
func isHostPort(text string) bool {
	_, _, err := net.SplitHostPort(text)
	return err == nil && !strings.ContainsAny(text, "/,")
}

func setAdvertised(c *Config, v string) error {
	var addrs []listenerAddr
	if strings.TrimSpace(v) != "" {
		var err error
		if addrs, err = parseListeners(v); err != nil {
			return err
		}
	}
	for i := range c.Listeners {
		c.Listeners[i].Advertise = ""
	}
	for _, a := range addrs {
		i := slices.IndexFunc(c.Listeners, func(l Listener) bool { return ListenerName(l.Name) == a.name })
		if i < 0 { // Kafka ignores the case of listener names
			i = slices.IndexFunc(c.Listeners, func(l Listener) bool { return strings.EqualFold(ListenerName(l.Name), a.name) })
		}
		if i < 0 {
			return fmt.Errorf("no listener is named %s", a.name)
		}
		c.Listeners[i].Advertise = a.addr
	}
	return nil
}

type listenerAddr struct{ name, addr string }

// parseListeners reads NAME://HOST:PORT,... with each name once.
func parseListeners(v string) ([]listenerAddr, error) {
	var all []listenerAddr
	parts := SplitList(v)
	if len(parts) == 0 {
		return nil, fmt.Errorf("expected NAME://HOST:PORT")
	}
	for _, part := range parts {
		name, addr, ok := strings.Cut(part, "://")
		if !ok || name == "" || addr == "" {
			return nil, fmt.Errorf("%q is not NAME://HOST:PORT", part)
		}
		if slices.ContainsFunc(all, func(a listenerAddr) bool { return a.name == name }) {
			return nil, fmt.Errorf("listener %s is named twice", name)
		}
		all = append(all, listenerAddr{name, addr})
	}
	return all, nil
}
