package broker

import (
	"log/slog"

	"sekali/internal/broker"
)

// Config is what [Open] needs. Take it from [Defaults]; [Config.Set] reaches the settings that have no field.
type Config struct {
	Listeners []Listener
	Admin     string // HOST:PORT for metrics, health and profiles; empty: none
	Store     Store
	Log       *slog.Logger // nil: slog.Default()

	rest broker.Config // the fields above take precedence over its own
}

// Listener is one address to serve.
type Listener struct {
	Name      string // gives the security protocol; empty: PLAINTEXT
	Addr      string // HOST:PORT
	Advertise string // what clients are told to connect to; empty: the address that their connection came in on
}

// Store says where the records are kept.
type Store struct {
	Dir string

	// KeepFree rejects records while the disk still has space for consumer groups and deletions.
	KeepFree bool
}

// Defaults returns the daemon's defaults: one plain listener and the admin port on the loopback address, and data in
// ./data.
func Defaults() Config {
	c := Config{Store: Store{KeepFree: true}}
	c.adopt(broker.Defaults())
	return c
}

// Set parses the value of one of the daemon's settings, and stores it; a running server does not see it. Sizes and
// durations may have a unit (512MiB, 7d).
func (c *Config) Set(name, value string) error {
	all := c.internal()
	if err := all.Set(name, value); err != nil {
		return err
	}

	c.adopt(all)
	return nil
}

// adopt takes over all settings, and shows in the fields those that have one.
func (c *Config) adopt(all broker.Config) {
	c.rest, c.Admin, c.Store.Dir = all, all.Admin, all.Store.Dir

	c.Listeners = nil
	for _, l := range all.Listeners {
		c.Listeners = append(c.Listeners, Listener{Name: l.Name, Addr: l.Addr, Advertise: l.Advertise})
	}
}

func (c *Config) internal() broker.Config {
	all := c.rest
	all.Admin, all.Log = c.Admin, c.Log
	all.Store.Dir, all.Store.KeepFree = c.Store.Dir, c.Store.KeepFree

	all.Listeners = nil
	for _, l := range c.Listeners {
		all.Listeners = append(all.Listeners, broker.Listener{Name: l.Name, Addr: l.Addr, Advertise: l.Advertise})
	}
	return all
}
