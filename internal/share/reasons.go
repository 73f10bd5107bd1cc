package share

// reasonsMax bounds the reasons of a partition.
const reasonsMax = 4096

// reasons say why workers have given records back, by offset. They are only shown to an operator, so they are not
// stored: each acknowledgement would write them all again.
type reasons map[int64]reason

type reason struct {
	count int16 // of the delivery
	text  string
}

// note keeps the reason for some deliveries. If there is no room, an arbitrary one goes.
func (rs *reasons) note(s Span, text string) {
	if text == "" {
		return
	}
	if *rs == nil {
		*rs = reasons{}
	}

	for offset := s.First; offset <= s.Last; offset++ {
		for other := range *rs {
			if len(*rs) < reasonsMax {
				break
			}
			delete(*rs, other)
		}
		(*rs)[offset] = reason{s.Count, text}
	}
}

// forget is for records that are delivered again.
func (rs *reasons) forget(s Span) {
	for offset := s.First; offset <= s.Last && len(*rs) > 0; offset++ {
		delete(*rs, offset)
	}

	if len(*rs) == 0 { // a map does not shrink
		*rs = nil
	}
}

// of returns the reason for one delivery, or "".
func (rs reasons) of(offset int64, count int16) string {
	if r := rs[offset]; r.count == count {
		return r.text
	}
	return ""
}

// CacheWeight is about how many bytes the keys and the reasons take. Weight leaves them out: DropCache frees them.
func (p *Partition) CacheWeight() int { return p.order.weight() + ReasonMax*len(p.reasons) }

// DropCache forgets the keys and the reasons of a settled state, as a load does. The next fetch reads the keys again.
func (p *Partition) DropCache() {
	p.unlearn()
	p.DropReasons()
}

// DropReasons forgets why workers have given records back.
func (p *Partition) DropReasons() { p.reasons = nil }
