package metrics

import (
	"iter"
	"time"
)

// Certificate is the key store or the trust store that a listener uses.
type Certificate struct {
	Listener, Store string
	Expiry          time.Time
}

// WatchCertificates shows from now on when the TLS files in force expire.
func (m *Metrics) WatchCertificates(all iter.Seq[Certificate]) {
	m.reg.Watch(sampler(func(s samples) {
		for c := range all {
			s.gauge("sekali_tls_certificate_expiry_timestamp_seconds",
				"When the first certificate of a listener's `keystore` expires, or the last certificate of its "+
					"`truststore`.",
				c.Expiry.Unix(), "listener", c.Listener, "store", c.Store)
		}
	}))
}
