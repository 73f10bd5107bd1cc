package settings

import "testing"

func TestAScrubRateOfZeroTurnsTheScrubOff(t *testing.T) {
	const name = "sekali.tier.scrub.bytes.per.second"
	var c Config
	err := c.Set(name, "0")
	if c.Fill(); err != nil || c.Tier().ScrubRate > 0 || c.Get(name) != "0" {
		t.Errorf("the rate is %d, and shown as %s: %v", c.Tier().ScrubRate, c.Get(name), err)
	}
}
