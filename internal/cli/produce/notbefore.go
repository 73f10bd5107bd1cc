package produce

import (
	"sekali/internal/cli/recordio"
	"sekali/internal/share"
)

// checkNotBefore returns why a queue could not deliver a record at the time that it names. The broker stores any.
func (p *producer) checkNotBefore(r *recordio.Record, now int64) error {
	for _, h := range r.Headers {
		if h.Key != share.NotBeforeHeader {
			continue
		}
		timestamp := now
		if r.Timed && r.Timestamp >= 0 {
			timestamp = r.Timestamp
		}
		if err := p.delays.CheckNotBefore(h.Value, timestamp, now); err != nil {
			return &recordio.LineError{Line: r.Line, Err: err}
		}
	}
	return nil
}
