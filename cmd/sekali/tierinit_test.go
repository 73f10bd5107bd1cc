package main

import (
	"errors"
	"strings"
	"testing"
)

func TestRestoredTierKnowsItsBackupAndNeedsItsBucket(t *testing.T) {
	s := newTieredSite(t)
	x := s.begin()
	s.offline(exitOK, s.url, "backup", s.in("data"), "--to-tier")
	x.d.stop(t)
	s.offline(exitOK, s.url, "restore", s.url, s.in("new"))
	for _, dir := range []string{"data", "new"} {
		x = s.serve(dir, -1)
		until(t, func() error {
			if _, out, errs := x.run("tier", "status", "--json"); !strings.Contains(out, `"time_ms"`) {
				return errors.New(out + errs)
			}
			return nil
		})
		x.d.stop(t)
	}
	words := []string{"cluster", "init", "--data", s.in("new"), "--peer", initPeer}
	s.offline(exitFailed, "sekali.tier.url", words...)
	s.offline(exitOK, "is now node", append(words, s.setURL())...)
}
