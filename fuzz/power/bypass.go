//go:build linux

package main

import "sekali/internal/storage/wal/bypasstest"

// bypassPatience is how many further cuts a campaign may make to meet the bypass. Over a third meet each of its states.
const bypassPatience = 50

// bypassCuts counts the cuts that have met a forced bypass of the write-ahead log.
type bypassCuts struct {
	during int
	after  int // the daemon had gone back to the ring
}

// look reads the state in which a cut has ended the daemon.
func (n *bypassCuts) look(d *daemon) error {
	lines, err := d.logLines()
	if err != nil {
		return err
	}

	state := bypasstest.Unused
	for _, said := range lines {
		if said.Msg == "forced bypass" {
			state = said.Bypass
		}
	}

	switch state {
	case bypasstest.Bypassing:
		n.during++
	case bypasstest.Returned:
		n.after++
	}
	return nil
}

// missesBypass reports whether the campaign forces the bypass, and has not yet had a cut during one and after one.
func (c *campaign) missesBypass() bool {
	return c.forcesBypass && min(c.bypass.during, c.bypass.after) == 0
}

// wantsCut reports whether the campaign has to go on.
func (c *campaign) wantsCut() bool {
	return c.done < c.cuts || (c.missesBypass() && c.done < c.cuts+bypassPatience)
}
