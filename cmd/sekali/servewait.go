package main

import (
	"context"
	"log/slog"

	"sekali/internal/broker"
	"sekali/internal/cli/config"
	"sekali/internal/web/admin"
)

// startReport tells probes and the service manager what a cluster node waits for before it opens its server.
type startReport struct {
	log    *slog.Logger
	port   *admin.Server // nil: none is configured
	reason string        // as last reported
}

// openStartReport opens the admin port.
func openStartReport(conf *config.Resolved) (*startReport, error) {
	r := &startReport{log: conf.Log}
	if conf.Admin == "" {
		return r, nil
	}

	var err error
	r.port, err = admin.Open(conf.Admin, nil)
	return r, err
}

// report is bootstrap.Config.Waiting. An empty reason ends the wait.
func (r *startReport) report(reason string) {
	if reason == r.reason {
		return
	}
	r.reason = reason

	if r.port != nil {
		r.port.Waiting(reason)
	}
	notifySystemd(r.log, "STATUS="+reason)
}

// handOver leaves the open port to the server, so that no probe falls between two listeners.
func (r *startReport) handOver(to *broker.Cluster) {
	r.report("")
	if r.port != nil {
		to.AdminPort = r.port
	}
}

// close ends the port at once, unless the server has done so.
func (r *startReport) close() {
	if r.port == nil {
		return
	}
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	_ = r.port.Close(ended) // only a probe can have been cut off
}
