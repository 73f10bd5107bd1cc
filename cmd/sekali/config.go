package main

import "sekali/internal/config"

// The names by which `sekali check` reads the daemon's settings.
type (
	configured = config.Resolved
	layer      = config.Layer
)

var resolveConfig, fileLayer, envLayer = config.Resolve, config.File, config.Env
