package cluster

import (
	"context"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster/peer"
)

// controllerTick is how often the controller looks at its timers.
const controllerTick = time.Second

// probePauseMax holds however patient the timers are, since whatever expires waits for the next probe.
const probePauseMax = time.Second

// Heartbeat takes a heartbeat from another node.
func (a *Agent) Heartbeat(from int32, h *peer.Heartbeat) {
	a.mu.Lock()
	now := a.now()
	a.detector.receive(now, a.Epoch(), from, h)
	a.updateInForce(now)
	a.mu.Unlock()

	a.positions.heard(from)
	a.wakeMember.send()
}

// Broke says that the link to a node broke. If its process is known to have ended, the others are told at once.
func (a *Agent) Broke(node int32, gone bool) {
	if !gone {
		return
	}

	a.mu.Lock()
	a.detector.gone(a.now(), node)
	a.mu.Unlock()
	a.wakeBeat.send()
	a.wakeMember.send()
}

// beat sends the heartbeats, and is the timer of the other goroutines.
func (a *Agent) beat() {
	timer := a.cfg.Clock.AfterFunc(a.cfg.Timers.Heartbeat, a.wakeBeat.send)
	defer timer.Stop()

	var ticked time.Duration
	for {
		a.mu.Lock()
		now, v := a.now(), a.view()
		d := a.detector
		d.observe(now, v)
		a.watchOwnDisk(now, v)
		beats, peers := d.heartbeats(now, a.Epoch(), v), d.peers
		a.updateCurrent(now, v)
		a.updateInForce(now)
		for i := range beats {
			a.inForce.report(now, &beats[i])
		}
		a.mu.Unlock()

		for i := range beats {
			a.cfg.Net.Send(peers[i].id, &beats[i])
		}

		a.wakeMember.send()
		if now-ticked >= controllerTick {
			ticked = now
			a.wakeController.send()
			a.wakeRebuilder.send()
		}

		select {
		case <-a.wakeBeat:
			timer.Reset(a.cfg.Timers.Heartbeat)
		case <-a.ctx.Done():
			return
		}
	}
}

// updateCurrent sets what Current and Outdated report, once the node is ready. It needs a.mu.
func (a *Agent) updateCurrent(now time.Duration, v *View) {
	select {
	case <-a.ready:
		a.current.Store(a.ctx.Err() == nil && now-a.detector.reached < 2*a.cfg.Timers.MetaSilence)

		a.doubts++
		if !a.detector.outdated(now, v) {
			a.doubts = 0
		}

		is := a.doubts >= outdatedBeats || a.Hung()
		if a.ctx.Err() == nil && a.outdated.Swap(is) != is && a.cfg.OutdatedChanged != nil {
			a.cfg.OutdatedChanged(is)
		}
	default:
	}
}

// Probe brings the next probe of the metadata store forward. It does not block.
func (a *Agent) Probe() { a.wakeProbe.send() }

// probe finds out whether the metadata store responds and the view follows it.
func (a *Agent) probe() {
	lag := a.detector.metaLag()
	defer context.AfterFunc(a.ctx, a.Probe)() // the end of the agent cuts the pause below short

	for {
		caughtUp := func() {}
		if a.cfg.Probing != nil {
			caughtUp = a.cfg.Probing()
		}

		began := a.now()
		ctx, cancel := clock.WithTimeout(a.ctx, a.cfg.Clock, lag)
		rev, err := a.cfg.Meta.Barrier(ctx)
		if err == nil {
			err = a.await(ctx, func(v *View) bool { return v.rev >= rev })
		}
		cancel()

		pause := lag / 16
		if err == nil {
			a.mu.Lock()
			a.detector.reach(a.now())
			a.updateCurrent(a.now(), a.view())
			a.inForce.probed = reachedAt{rev, began}
			a.updateInForce(a.now())
			a.mu.Unlock()
			a.wakeMember.send()
			caughtUp()
			pause = min(lag/4, probePauseMax)
		}

		clock.SleepUnless(a.cfg.Clock, pause, a.wakeProbe)
		if a.ctx.Err() != nil {
			return
		}
	}
}
