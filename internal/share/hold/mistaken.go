package hold

import (
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/share/grouphold"
)

// suspectEvery is how often a suspect is looked at. Each deleted queue is one, since its settings stay.
const suspectEvery = time.Minute

// mistakenHolds finds the consumer groups that were given a queue's hold, which does nothing for them. The node that
// takes the request cannot: only a group's coordinator knows its kind, and the group may not exist yet.
type mistakenHolds struct {
	suspects map[string]*suspect
}

type suspect struct {
	due    time.Duration
	warned atomic.Bool
}

// warn logs each such group of this node once. It waits for no answer.
func (m *mistakenHolds) warn(c ListConfig) {
	if c.NoQueues == nil {
		return
	}

	before, now := m.suspects, c.Clock.Mono()
	m.suspects = map[string]*suspect{}

	for _, id := range c.NoQueues() {
		s := before[id]
		if s == nil {
			s = &suspect{due: now}
		}
		m.suspects[id] = s
		if now < s.due || s.warned.Load() {
			continue
		}

		s.due = now + suspectEvery
		c.Reads(id, func(topics []string, _ *kerr.Error) {
			if len(topics) > 0 && !s.warned.Swap(true) {
				c.Log.Warn("retention does not wait for a consumer group", "group", id, "help", grouphold.WrongSetting)
			}
		})
	}
}
