package broker

import (
	"bytes"
	"fmt"
	"strings"

	"sekali/internal/access/audit"
	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
	"sekali/internal/broker/settings"
	"sekali/internal/vfs"
)

// openAudit starts the audit log, if the configuration asks for one.
func (s *Server) openAudit() (err error) {
	if path := s.cfg.AuditFile(); path != "" {
		if path != vfs.StandardOutput {
			path = s.cfg.Path(path)
		}
		s.audit, err = audit.Open(audit.Config{To: &vfs.LineFile{Path: path}, Cluster: s.clusterID, Node: s.nodeID,
			Clock: s.clk, Log: s.log})
		if err != nil {
			return fmt.Errorf("broker: sekali.audit.file: %w", err)
		}
	}
	s.metrics.WatchAudit(s.audit)
	return nil
}

// processActor is the program that runs the node.
var processActor = audit.Actor{Principal: api.OwnerPrincipal, Via: audit.ViaProcess}

// Actor implements api.Caller.
func (c *conn) Actor() audit.Actor {
	by := audit.Actor{Host: c.ip, Via: audit.ViaKafka, Listener: settings.ListenerName(c.lis.cfg.Name)}
	if id := c.ident.Load(); id != nil {
		by.Principal, by.Mechanism = id.Name, id.mechanism
	}
	if c.lis.inProcess {
		if by.Principal == api.OwnerPrincipal {
			return processActor
		}
		by.Via, by.Listener = audit.ViaHTTP, c.httpListener
	}
	return by
}

// logFailedLogin tells both logs that the SASL exchange has failed with this message. It names the user only if there
// is such a user: any other name may be a password in the wrong field.
func (c *conn) logFailedLogin(message []byte, reason string) {
	var name string
	switch c.login.mechanism {
	case auth.Plain:
		if parts := bytes.SplitN(message, []byte{0}, 3); len(parts) == 3 {
			name = string(parts[1])
		}
	case auth.ScramSHA256, auth.ScramSHA512:
		name = strings.TrimPrefix(c.login.exchange.Principal(), auth.UserPrefix)
	}

	by := c.Actor()
	if _, exists := c.s.auth.User(name); exists {
		by.Principal = auth.UserPrefix + name
	}
	c.s.audit.LoginFailed(by, c.login.mechanism, reason)
	c.s.complaints.WarnOnce("login failed, connection closed", "remote", c.ip, "listener", c.lis.cfg.Name,
		"mechanism", c.login.mechanism, "principal", by.Principal, "err", reason)
}
