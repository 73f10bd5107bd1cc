package mirror

import "time"

const meterWindow = 15 * time.Second

type sample struct {
	at         time.Time
	bytes, lag int64
}

// meter estimates the rate of copying, and the time left, from the samples of the last seconds.
type meter struct{ samples []sample }

// update adds a sample. The time left follows from how fast the lag has shrunk since its peak, so it allows for what
// the source's producers add. It is -1 if the lag does not shrink.
func (m *meter) update(now sample) (bytesPerSecond, secondsLeft float64) {
	for len(m.samples) > 1 && now.at.Sub(m.samples[0].at) > meterWindow {
		m.samples = m.samples[1:]
	}
	m.samples = append(m.samples, now)

	first := m.samples[0]
	if took := now.at.Sub(first.at).Seconds(); took > 0 {
		bytesPerSecond = float64(now.bytes-first.bytes) / took
	}

	peak := now
	for _, s := range m.samples {
		if s.lag > peak.lag {
			peak = s
		}
	}
	switch now.lag {
	case 0:
		return bytesPerSecond, 0
	case peak.lag:
		return bytesPerSecond, -1
	}
	return bytesPerSecond, now.at.Sub(peak.at).Seconds() * float64(now.lag) / float64(peak.lag-now.lag)
}
