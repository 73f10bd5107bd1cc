package settings

import (
	"fmt"
	"math"
	"net"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/feature"
)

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

func httpSettings() []Setting {
	return []Setting{
		{Name: "sekali.http.listeners", Type: kmsg.ConfigTypeList,
			Doc: "The addresses of the HTTP API, each as HOST:PORT or NAME://HOST:PORT. With none or an empty " +
				"value, the API is off.",
			get: func(c *Config) string { return getListeners(&Config{Listeners: c.HTTP.Listeners}) },
			set: setHTTPListeners},
		{Name: "sekali.http.hosts", Type: kmsg.ConfigTypeList,
			Doc: "Host names that HTTP callers without a login may use, beside localhost and IP addresses.",
			get: func(c *Config) string { return strings.Join(c.HTTP.Hosts, ",") }, set: setHTTPHosts},
		withDefault(integer("sekali.http.idempotency.ms",
			"How long an Idempotency-Key of /v1/writes is remembered, at least.",
			1000, feature.IDWindowMax.Milliseconds(), func(c *Config) *int64 { return &c.HTTP.IdempotencyMs }),
			(24 * time.Hour).Milliseconds()),
		withDefault(integer("sekali.http.partitions.max", "The most partitions that one HTTP request may name, or "+
			"that one event stream may read.",
			1, 1000, func(c *Config) *int { return &c.HTTP.PartitionsMax }), 64),
		withDefault(integer("sekali.http.read.max.bytes", "The largest max_bytes of an HTTP read, after decompression.",
			1<<10, 1<<30, func(c *Config) *int { return &c.HTTP.ReadBytesMax }), 8<<20),
		withDefault(integer("sekali.http.records.max", "Records in one HTTP request under /v1.",
			1, 100_000, func(c *Config) *int { return &c.HTTP.RecordsMax }), 10_000),
		withDefault(integer("sekali.http.request.max.bytes", "The largest body of an HTTP request.",
			1<<10, 1<<30, func(c *Config) *int { return &c.HTTP.RequestBytesMax }), 8<<20),
		withDefault(integer("sekali.http.streams.max", "Event streams and long polls open at one time.",
			1, math.MaxInt32, func(c *Config) *int { return &c.HTTP.StreamsMax }), 1000),
		withDefault(millis("sekali.http.timeout.ms",
			"Time to read an HTTP request, to execute it, and for each write of its response.",
			func(c *Config) *time.Duration { return &c.HTTP.Timeout }), 30*time.Second),
		withDefault(millis("sekali.http.wait.max.ms", "The largest wait_ms of a long poll.",
			func(c *Config) *time.Duration { return &c.HTTP.WaitMax }), 30*time.Second),
	}
}

func setHTTPListeners(c *Config, v string) error {
	var all []Listener
	for _, part := range SplitList(v) {
		if strings.EqualFold(strings.TrimSpace(v), "none") {
			break
		}
		name, addr, named := strings.Cut(part, "://")
		if !named {
			name, addr = "", part
		}
		if _, _, err := net.SplitHostPort(addr); err != nil || (named && name == "") {
			return fmt.Errorf("%q is neither HOST:PORT nor NAME://HOST:PORT", part)
		}
		all = append(all, Listener{Name: name, Addr: addr})
	}
	c.HTTP.Listeners = all
	return nil
}

func setHTTPHosts(c *Config, v string) error {
	hosts := SplitList(v)
	for _, h := range hosts {
		if !hostName.MatchString(h) {
			return fmt.Errorf("%q is not a host name; list each name, without scheme, port or wildcard", h)
		}
	}
	c.HTTP.Hosts = hosts
	return nil
}
