package broker

import (
	"crypto/tls"
	"errors"
	"fmt"
	"iter"
	"time"

	"sekali/internal/base/tlsconf"
	"sekali/internal/broker/settings"
	"sekali/internal/metrics"
)

// datedTLS is one reading of a listener's files. It is immutable.
type datedTLS struct {
	conf   *tls.Config
	stores [2]datedStore
}

type datedStore struct {
	kind, source string // kind is "keystore" or "truststore"
	tlsconf.Validity
}

func (f *tlsFiles) dated(conf *tls.Config, key, trust []byte) *datedTLS {
	return &datedTLS{conf, [2]datedStore{
		{"keystore", f.keySource(), tlsconf.ChainValidity(key)},
		{"truststore", f.trustSource(), tlsconf.TrustValidity(trust)},
	}}
}

// check returns why the files are not valid at a wall time or, if they are to replace old, why they must not.
func (d *datedTLS) check(wall int64, old *datedTLS) (err error) {
	now := time.UnixMilli(wall)
	for i, s := range d.stores {
		cause := s.Check(now)
		if old != nil {
			cause = s.MayReplace(old.stores[i].Validity, now)
		}
		if cause != nil {
			err = errors.Join(err, fmt.Errorf("broker: %s: %w", s.source, cause))
		}
	}
	return err
}

// adoptHeld puts the files that were read last into force, unless their dates speak against it; under mu.
func (s *tlsSource) adoptHeld() error {
	if old := s.now.Load(); old != nil {
		if err := s.held.check(s.clk.Wall(), old); err != nil {
			return err
		}
	}
	s.now.Store(s.held)
	s.held = nil
	return nil
}

// reportDates logs, once for each reading, that the files in force are not valid.
func (s *tlsSource) reportDates() {
	d := s.now.Load()
	if err := d.check(s.clk.Wall(), nil); err == nil {
		s.reported.Store(nil)
	} else if s.reported.Swap(d) != d {
		s.log.Error("a TLS certificate in force is not valid, so handshakes that verify it fail", "err", err,
			"help", "renew it, remove it if it is an old root, or check the clock; the file is read again without a restart")
	}
}

// certificates yields the stores of all listeners. It looks for renewed files, which an idle listener does not.
func (s *Server) certificates() iter.Seq[metrics.Certificate] {
	listeners := s.cfg.AllListeners()
	return func(yield func(metrics.Certificate) bool) {
		seen := map[string]bool{}
		for i, l := range listeners {
			name := settings.ListenerName(l.Name)
			if s.securities[i].tls == nil || seen[name] {
				continue
			}
			seen[name] = true
			source := s.securities[i].tls.inUse()
			source.config() // reads the files again if they have changed
			for _, store := range source.now.Load().stores {
				if at, ok := store.Expiry(); ok && !yield(metrics.Certificate{Listener: name, Store: store.kind, Expiry: at}) {
					return
				}
			}
		}
	}
}
