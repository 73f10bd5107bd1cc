package broker

import "sekali/internal/broker/settings"

// Config is everything that Open needs.
type Config = settings.Config

// Listener is one address to serve.
type Listener = settings.Listener

// Defaults returns the configuration of a server that nobody has configured.
func Defaults() Config { return settings.Defaults() }
