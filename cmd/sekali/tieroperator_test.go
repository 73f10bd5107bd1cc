package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"sekali/internal/cli/consume"
	"sekali/internal/cli/recordio"

	"github.com/twmb/franz-go/pkg/kgo"
)

func (s *tieredSite) awaitStatus(x *tools, want int, says string) {
	s.Helper()
	until(s.T, func() error {
		if code, out, errs := x.run("tier", "status"); code != want || !strings.Contains(out, says) {
			return fmt.Errorf("status %d, want %d and %q: %s%s", code, want, says, out, errs)
		}
		return nil
	})
}

func TestTierStatusOfAnIdleNodeFollowsTheBucket(t *testing.T) {
	s := newTieredSite(t)
	foreign := s.in("bucket/claims/0000000900-0123456789abcdef")
	ok(t, os.MkdirAll(s.in("bucket/claims"), 0o700))
	ok(t, os.WriteFile(foreign, nil, 0o600))
	x := s.serve("data", -1)
	s.awaitStatus(x, exitFailed, "claimed by another cluster")
	ok(t, os.Remove(foreign))
	s.awaitStatus(x, exitOK, "unclaimed")
	if written := s.glob("bucket/*/*"); len(written) > 0 {
		t.Errorf("a node without tiered topics wrote %v", written)
	}
	x.must("tier", "claim", "--execute")
	until(t, func() error { // the first sweep would notice the new owner too
		if len(s.glob("bucket/claims/0000000001-*")) > 0 {
			return os.ErrExist
		}
		return nil
	})
	s.awaitStatus(x, exitOK, "held")
	ok(t, os.WriteFile(foreign, nil, 0o600))
	s.awaitStatus(x, exitFailed, "claimed by another cluster")
	x.d.stop(t)
}

func TestTierCopiersTakeKafkasOldDefault(t *testing.T) {
	const name = "remote.log.manager.copier.thread.pool.size"
	s := newTieredSite(t)
	s.offline(exitOK, name+"=10", "serve", "--print-config", "--set", name+"=-1")
}

func TestRestorePrintsTheWayToTheBucket(t *testing.T) {
	c := restoreCmd{Bucket: bucketFlags{Config: "my file", Set: []string{
		"sekali.tier.endpoint=http://127.0.0.1:1", "sekali.tier.url=s3://b/given", "ssl.key.password=secret"}}}
	const first = " --config 'my file' --set remote.log.storage.system.enable=true" +
		" --set sekali.tier.endpoint=http://127.0.0.1:1 --set sekali.tier.url="
	for url, want := range map[string]string{"": "s3://b/given", "s3://b/found": "s3://b/found"} {
		if got := c.tierFlags(url); got != first+want {
			t.Errorf("with %q: %s", url, got)
		}
	}
}

func consumeWaitsForTheBucket(t *testing.T, s *tieredSite) {
	object := s.glob("bucket/segments/*/0/*.log")[0]
	ok(t, os.Rename(object, s.in("away")))
	x := s.serve("short", -1)
	until(t, func() error { // a loaded machine may use up the timeout before the first read
		code, _, errs := x.run("consume", "bank", "--exit-at-end", "--timeout", "400ms")
		if code != exitFailed || !strings.Contains(errs, "offset 0 from its disk or bucket after 400ms") {
			return fmt.Errorf("status %d: %s", code, errs)
		}
		return nil
	})

	from, err := consume.ParsePosition("start", time.Now())
	ok(t, err)
	c := consume.Config{Topics: []string{"bank"}, Partitions: []int32{0}, From: from, AtEnd: true, Timeout: time.Minute,
		Dial:   func(o ...kgo.Opt) (*kgo.Client, error) { return kgo.NewClient(append(o, kgo.SeedBrokers(x.d.addr))...) },
		Notice: func(string) { ok(t, os.Rename(s.in("away"), object)) }}
	cl, err := c.Dial()
	ok(t, err)
	defer cl.Close()
	var out strings.Builder
	ok(t, consume.Run(t.Context(), cl, c, recordio.NewWriter(&out, recordio.Output{})))
	if got := strings.Fields(out.String()); len(got) != 40 || got[0] != "0" || got[39] != "39" {
		t.Errorf("consumed %v", got)
	}
	x.d.stop(t)
}
