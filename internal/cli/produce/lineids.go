package produce

import (
	"cmp"
	"sync"
)

// topicIDHeader returns the TopicIDHeader of recordio.Input. Any goroutine may call the result.
func (p *producer) topicIDHeader() func() string {
	header, known := cmp.Or(p.limits.idHeader, idHeaderDefault), p.limits.known
	ignoresIDs := known && !p.limits.dedups
	if p.leaders == nil || ignoresIDs {
		return nil
	}

	return sync.OnceValue(func() string {
		if !known {
			p.Notice("the settings of " + p.Topic + " cannot be read: the ids go into the header " + header +
				", and duplicates are dropped only if the topic expects its message ids there")
		}
		return header
	})
}
