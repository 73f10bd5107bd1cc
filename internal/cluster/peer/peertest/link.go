package peertest

import (
	"cmp"
	"math"
	"slices"
	"time"
)

const never = time.Duration(math.MaxInt64)

// link is the connection between two node ids.
type link struct {
	ids     [2]int32 // the lower first
	ends    [2]*Node // nil while it is down
	breakAt time.Duration
	dialAt  time.Duration
}

// route is one direction between two node ids.
type route struct {
	cut    bool
	delay  time.Duration
	frames []flight // of the link
	beats  []flight
}

type flight struct {
	due      time.Duration
	from, to *Node
	frame    []byte
}

func (w *Network) route(from, to int32) *route {
	r := w.routes[[2]int32{from, to}]
	if r == nil {
		r = new(route)
		w.routes[[2]int32{from, to}] = r
	}
	return r
}

// addLinks keeps the links sorted, so that equal scripts give equal runs.
func (w *Network) addLinks(id int32) {
	for other := range w.nodes {
		w.links = append(w.links, &link{ids: [2]int32{min(id, other), max(id, other)}, breakAt: never})
	}
	slices.SortFunc(w.links, func(a, b *link) int {
		return cmp.Or(cmp.Compare(a.ids[0], b.ids[0]), cmp.Compare(a.ids[1], b.ids[1]))
	})
}

func (w *Network) link(a, b int32) *link {
	for _, l := range w.links {
		if l.ids == [2]int32{min(a, b), max(a, b)} {
			return l
		}
	}
	return nil
}

// settle does what is due on every link and arms the timer for the rest.
func (w *Network) settle() {
	if w.closed {
		return
	}
	now, next := w.clock.Mono(), never
	for _, l := range w.links {
		next = min(next, w.settleLink(l, now),
			w.deliver(w.route(l.ids[0], l.ids[1]), now), w.deliver(w.route(l.ids[1], l.ids[0]), now))
	}
	if next >= w.wakeAt {
		return
	}
	w.wakeAt = next
	if w.timer != nil {
		w.timer.Reset(next - now)
		return
	}
	w.timer = w.clock.AfterFunc(next-now, func() { w.change(func() { w.wakeAt = never }) })
}

// settleLink breaks or establishes l, and returns when it must be looked at again.
func (w *Network) settleLink(l *link, now time.Duration) time.Duration {
	a, b := w.nodes[l.ids[0]], w.nodes[l.ids[1]]
	open := !w.route(a.id, b.id).cut && !w.route(b.id, a.id).cut
	if open {
		w.noticeGone(a, b)
		w.noticeGone(b, a)
	}
	passes := open && a.listening() && b.listening()
	if l.ends[0] != nil {
		if passes && l.ends == [2]*Node{a, b} {
			l.breakAt = never
			return never
		}
		if l.breakAt = min(l.breakAt, now+Silence); now < l.breakAt && !passes {
			return l.breakAt
		}
		w.breakLink(l)
	}
	if !passes {
		return never
	}
	if now < l.dialAt {
		return l.dialAt
	}
	l.ends = [2]*Node{a, b}
	a.known[b.id], b.known[a.id] = b, a
	a.post(b.id, event{what: up})
	b.post(a.id, event{what: up})
	return never
}

// noticeGone lets n, which has reached the machine of other, find that the process it knew there has ended.
func (w *Network) noticeGone(n, other *Node) {
	old := n.known[other.id]
	if old == nil || n.state != running || other.state == off || old == other && other.state == running {
		return
	}
	w.breakLink(w.link(n.id, other.id))
	delete(n.known, other.id)
	n.post(other.id, event{what: gone})
}

func (w *Network) breakLink(l *link) {
	a, b := l.ends[0], l.ends[1]
	if a == nil {
		return
	}
	l.ends, l.breakAt, l.dialAt = [2]*Node{}, never, w.clock.Mono()+Redial
	w.route(a.id, b.id).frames, w.route(b.id, a.id).frames = nil, nil
	a.post(b.id, event{what: broke})
	b.post(a.id, event{what: broke})
}

// deliver passes on what has arrived, and returns when the next one does.
func (w *Network) deliver(r *route, now time.Duration) time.Duration {
	if r.cut {
		r.beats = nil
		return never
	}
	for len(r.beats) > 0 && r.beats[0].due <= now {
		f := r.beats[0]
		if r.beats = r.beats[1:]; f.from.state == running && f.to.listening() {
			w.noticeGone(f.to, f.from)
			f.to.known[f.from.id] = f.from
			f.to.post(f.from.id, event{frame: f.frame})
		}
	}
	for len(r.frames) > 0 && r.frames[0].due <= now {
		f := r.frames[0]
		r.frames = r.frames[1:]
		f.to.post(f.from.id, event{frame: f.frame})
	}
	next := never
	if len(r.beats) > 0 {
		next = r.beats[0].due
	}
	if len(r.frames) > 0 {
		next = min(next, r.frames[0].due)
	}
	return next
}
